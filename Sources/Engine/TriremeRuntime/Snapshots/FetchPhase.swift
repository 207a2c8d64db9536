// How far ``SnapshotFetcher`` has come.

enum FetchPhase {
    case idle
    /// Asks one member after another for an offer.
    case asking
    /// Reads what an earlier attempt has left of the same snapshot.
    case resuming
    case pulling
    /// All blocks are here: header and superblock are being written. From here on execution waits.
    case naming
    /// The state machine takes the state.
    case restoring
}
