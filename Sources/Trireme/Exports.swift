// A service imports Trireme alone, and may write `Trireme.Configuration`.
@_exported import TriremeConfiguration
