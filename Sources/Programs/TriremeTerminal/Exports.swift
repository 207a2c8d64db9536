// Whoever prints also formats numbers.
@_exported import TriremeText
