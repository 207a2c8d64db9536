// A service imports TriremeByzantine alone.
@_exported import Trireme
