// A service imports Trireme alone, and may write `Trireme.Configuration` or `Trireme.StateMachine`.
@_exported import TriremeConfiguration
@_exported import TriremeRequests
@_exported import TriremeStateMachine
@_exported import TriremeTyped
@_exported import TriremeWire
