// How much of every replica's memory and snapshots the sessions may take.

extension Configuration {
    /// Each opening of a session carries the limits of its replica into the order. All replicas apply them from there on.
    public struct Sessions: Sendable, Equatable {
        /// Sessions that may be open at a time, up to 1,048,576. One more is refused with ``TriremeError/Code/tooManySessions``.
        public var maximum: Int = 65_536
        /// Most bytes of a reply that is kept for retries. The retry of a command with a larger one gets ``TriremeError/Code/replyDropped``.
        public var replyBytes: Int = 65_536
        /// What the kept replies of all sessions may take, up to 1,024; one session gets a quarter at most. Further replies are not kept.
        public var keptMebibytes: Int = 64

        /// Starts with the default limits.
        public init() {}
    }
}
