// The fallbacks that make a replica slower while their cause lasts (docs/operating/slow-modes.md).

/// The raw value is the mode's bit in the counter `slowModes`.
public enum SlowMode: UInt64, CaseIterable, Sendable {
    /// The writes keep to the pace of a snapshot, or partial batches wait to be filled.
    case smallLog = 1
    case noOffload = 2
    case smallMTU = 4
    /// Members in another subnet get copies by unicast.
    case unroutedMulticast = 8
}
