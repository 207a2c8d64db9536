// A remote client imports TriremeClient alone.
@_exported import TriremeConfiguration
@_exported import TriremeRegisters
@_exported import TriremeRequests
@_exported import TriremeStateMachine
@_exported import TriremeTyped
@_exported import TriremeWire
