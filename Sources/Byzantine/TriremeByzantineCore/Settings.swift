// What a core is told once. Times are microseconds.

/// What all members must have alike. Every signature covers it, so members with other terms cannot work together.
package struct ClusterTerms: Equatable, Sendable {
    /// A chain of undecided blocks has at most so many batches of one lane.
    package static let laneWindow: UInt64 = 16
    /// A member holds no block that is further ahead of its last decision.
    package static let slotWindow: UInt64 = 32
    /// It prepares a new block only so far ahead. Else a leader could decide slots faster than a member that it leaves out learns them.
    static let prepareWindow: UInt64 = 4
    /// By so much a proposal's time may differ from a member's clock.
    package static let clockTolerance: UInt64 = 1_000_000

    /// Whether another member's clock fits a message that came between these two readings of the own one.
    static func isNear(_ clock: UInt64, from earliest: UInt64, to latest: UInt64) -> Bool {
        clock <= latest + clockTolerance && min(earliest, latest) <= clock + clockTolerance
    }

    package var members: Int
    /// Of the cluster's ID and the members' public keys.
    package var identity: Hash
    /// Of all the service's types, as they were at the founding.
    package var types: Hash
    /// Most bytes of a batch's commands, and the bytes of a snapshot's piece.
    package var batchBytes: Int
    /// Most bytes that are executed between two snapshots.
    package var snapshotIntervalBytes: Int

    package init(members: Int, identity: Hash, types: Hash, batchBytes: Int, snapshotIntervalBytes: Int) {
        precondition(members == 4 || members == 7, "the rule for recovery counts on at most two liars")
        (self.members, self.identity, self.types) = (members, identity, types)
        (self.batchBytes, self.snapshotIntervalBytes) = (batchBytes, snapshotIntervalBytes)
    }

    /// How many members may do anything.
    package var faults: Int { (members - 1) / 3 }
    /// Any two quorums share an honest member ◆.
    package var quorum: Int { 2 * faults + 1 }
    package func leader(of view: UInt64) -> Int { Int(view % UInt64(members)) }

    /// Most bytes of one block with its batches.
    var blockBytes: Int {
        HeldBlock.overheadBytes + members * Int(Self.laneWindow) * (batchBytes + Batch.overheadBytes)
    }
    /// A member that catches up asks for so many bytes of history at once. That is as many frames as a request for pieces takes.
    var runBytes: Int { min(snapshotIntervalBytes, 2_000_000) }

    package var words: [UInt64] {
        [members, batchBytes, snapshotIntervalBytes].map { UInt64(truncatingIfNeeded: $0) } + identity.words
            + types.words
    }
}

/// What may differ between members.
package struct MemberSettings: Sendable {
    package let me: Int
    /// The versions of the service that this program has.
    package var versions: ClosedRange<UInt64> = 1...1
    /// How long a batch may stay undecided before the member complains. Distance raises it, and each change of view doubles it for a while.
    package var timeout: UInt64 = 150_000
    package var timeoutMaximum: UInt64 = 30_000_000
    package var heartbeat: UInt64 = 20_000
    /// Own undecided batches at most. Half a lane's window leaves room for a member that learns of decisions late.
    package var windowBatches: Int = Int(ClusterTerms.laneWindow / 2)
    /// Random. It makes this start's batches unlike those of any other, even of one that has the same generation.
    package var salt: UInt64 = 0
    /// Of those types that members must have alike. The log has it, so that a later start may have other queries.
    package var sharedTypes: Hash = .zero
    /// Whether a batch's commands keep the decoder's limits. It must depend on nothing but the bytes.
    package var admits: @Sendable (_ payload: [UInt8]) -> Bool = { _ in true }

    package init(me: Int) { self.me = me }
}
