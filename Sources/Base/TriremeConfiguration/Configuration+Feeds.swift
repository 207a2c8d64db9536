// How much of the past a replica keeps for consumers.

/// What a feed gives.
public enum FeedKind: Hashable, Sendable, CaseIterable {
    /// What the state machine has emitted.
    case events
    /// The commands that the state machine has executed.
    case commands
}

extension Configuration {
    /// A replica keeps the newest events and commands in files, or in memory where it has no disk. Replicas of one cluster may differ.
    ///
    /// An entry counts with its length, rounded up to a multiple of 8, and 40 bytes more.
    public struct Feeds: Sendable, Equatable {
        /// The replica keeps at least so many bytes of the newest events. With 0 it keeps only what a hold asks for.
        public var eventBytes: Int = 16 << 20
        /// The same for commands.
        public var commandBytes: Int = 0
        /// The largest bound of a hold that is made at this replica. Every replica then keeps up to that much.
        public var holdBytes: Int = 256 << 20

        /// The defaults.
        public init() {}
    }
}
