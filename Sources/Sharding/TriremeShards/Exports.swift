// A service with shards imports TriremeShards alone.
@_exported import Trireme
@_exported import TriremeClient
