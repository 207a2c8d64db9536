// What a state machine is told when it is called without a command.

/// A place between two batches of the order. It is the same at every replica.
public struct Moment: Sendable, Equatable {
    /// The agreed time in microseconds since 1970, as ``CommandBatch/timestamp``.
    public let timestamp: UInt64
    /// The slot of the batch before or after which this is.
    public let slot: UInt64
    /// How many commands of that slot come before the batch.
    public let index: UInt32
    /// The version of the state machine that is in force, as ``CommandBatch/version``.
    public let version: Int

    /// A replica makes its own. This one is for testing a state machine without a cluster.
    public init(timestamp: UInt64, slot: UInt64 = 1, index: UInt32 = 0, version: Int = 1) {
        self.index = index
        self.timestamp = timestamp
        self.slot = slot
        self.version = version
    }
}

/// Why a session has ended.
public enum SessionEnd: Sendable, Equatable {
    /// Its client has closed it.
    case closed
    /// Nothing came from its client for its idle timeout.
    case expired
}
