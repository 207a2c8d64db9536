// Whoever uses the core needs its members, quorums and sentences too.
@_exported import TriremeBasics
