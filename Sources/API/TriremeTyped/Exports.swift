// These have public types that belong to typed services, such as ServiceSchema and RangeChange.
@_exported import TriremeSchema
@_exported import TriremeTransactions
