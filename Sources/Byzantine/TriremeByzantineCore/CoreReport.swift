// What a core shows of itself, for its host's status and log.

package struct CoreReport: Sendable {
    package struct Member: Sendable {
        /// `nil` while nothing has come.
        package let silentMicroseconds: UInt64?
        package let decidedSlot: UInt64
        /// Of the service, as it has told last; 0 while nothing has come.
        package let newestVersion: UInt64
        package let hasBase: Bool
        package let isRecovering: Bool
        /// It is so far from this member's that neither votes for the other's proposals.
        package let hasOtherClock: Bool
        /// It has signed another state for the slot of this member's newest snapshot.
        package let hasOtherState: Bool
        package let hasOtherFounding: Bool
        package let invalidMessages: UInt64
        package let lie: Lie?

        package var isHeard: Bool { silentMicroseconds ?? .max < 1_000_000 }
    }

    package let view: UInt64
    package let leader: Int
    package let isRecovering: Bool
    package let isFetchingSnapshot: Bool
    package let isStateSound: Bool
    package let hasUndecidedBatches: Bool
    /// The oldest undecided batch of this member, while too few others say that they hold it.
    package let unsentBatch: LaneMark?
    package let decidedSlot: UInt64
    package let executed: Block
    package let stableSlot: UInt64
    /// Of the core's clock, which pauses while the member's thread does.
    package let now: UInt64
    package let timeout: UInt64
    /// To a quorum. It grows while pings get no answer.
    package let roundTrip: UInt64
    package let untimelySlot: UInt64
    package let divergences: UInt64
    package let fetchedSnapshots: UInt64
    package let members: [Member]

    init(
        _ agreement: Agreement, _ checkpoints: Checkpoints, _ ground: Agreement.Ground, _ timer: ViewTimer,
        terms: ClusterTerms,
        me: Int
    ) {
        let (state, peers, own) = (agreement.state, ground.peers, checkpoints.ownClaim?.claim)
        hasUndecidedBatches = ground.lanes[me].undecidedCount > 0
        unsentBatch = ground.lanes[me].oldestUndecided.flatMap { peers.hold($0, of: me) ? nil : $0 }
        (view, leader, isRecovering, decidedSlot) = (
            state.view, agreement.leader, state.isRecovering, state.decided.slot
        )
        (isFetchingSnapshot, isStateSound) = (checkpoints.isFetching, checkpoints.isStateSound)
        (executed, stableSlot) = (checkpoints.executed, checkpoints.stored.slot)
        (now, timeout, roundTrip) = (timer.now, timer.timeout, timer.roundTrip)
        untimelySlot = agreement.untimelySlot
        (divergences, fetchedSnapshots) = (checkpoints.divergences, checkpoints.fetchedSnapshots)
        members = (0..<terms.members).map { member in
            let isRecovering = member == me ? state.isRecovering : peers[member]?.isRecovering == true
            return Member(
                silentMicroseconds: member == me ? 0 : peers.heardAt(member).map { timer.now - $0 },
                decidedSlot: member == me ? state.decided.slot : peers[member]?.decidedSlot ?? 0,
                newestVersion: peers[member]?.newestVersion ?? 0,
                hasBase: member == me ? state.tip != nil : peers[member]?.hasBase ?? false,
                isRecovering: isRecovering,
                hasOtherClock: peers.hasOtherClock(member, wallClock: ground.wallClock),
                hasOtherState: peers[member]?.checkpoint.map { $0.claim.place == own?.place && $0.claim != own }
                    ?? false,
                hasOtherFounding: !state.isRecovering && !isRecovering
                    && peers[member].map(checkpoints.hasOtherFounding) == true,
                invalidMessages: peers.invalidMessages(of: member), lie: peers.lie(of: member))
        }
    }
}
