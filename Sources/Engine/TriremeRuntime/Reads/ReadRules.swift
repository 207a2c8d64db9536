// When a read may run, and when it is refused (PROTOCOL §11). Pure.

/// What decides about the waiting reads at one moment.
package struct ReadRules {
    package var now: UInt64 = 0
    /// The last round that has passed.
    package var passedRound: UInt64 = 0
    /// The last own batch that execution has reached, and the last one that a snapshot has skipped.
    package var reachedBatch: UInt64 = 0
    package var skippedBatch: UInt64 = 0
    /// The last slot whose commands were all executed, or handed to the threads that execute.
    package var executedSlot: UInt64 = 0
    /// False while a snapshot is lost or being restored: the state is then behind ``executedSlot``.
    package var isStateWhole = true
    /// Whether the replica has executed again what it knew as decided before it started. One that has lost its data knows that from the others.
    package var hasRecovered = true
    /// Whether an empty batch can be sealed, and is likely to be decided.
    package var mayUseLog = true

    /// How long a local read waits for a new slot's time. After that it runs with the old time.
    package static var localWaitNanoseconds: UInt64 { 100_000_000 }

    package init() {}

    /// What is known of one read.
    package struct Read {
        package var mode: ReadMode
        /// The first round, and the first own batch, that began after it arrived.
        package var round: UInt64
        package var batch: UInt64
        package var arrivedAt: UInt64 = 0
        /// Its client's earlier commands are not executed yet.
        package var hasCommandsBefore = false
        /// It has run, and its answer needs a later time than the order had.
        package var isOutdated = false

        package init(_ mode: ReadMode, round: UInt64, batch: UInt64) {
            self.mode = mode
            self.round = round
            self.batch = batch
        }
    }

    package enum Verdict: Equatable {
        /// Its answer counts, whatever its time.
        case run
        /// Its answer counts unless it has expired by now.
        case runTentatively
        case awaitRound, awaitBatch, awaitState, awaitCommands
        case refuse(CommandOutcome.Refusal)
    }

    @inline(__always)
    package func verdict(_ read: Read) -> Verdict {
        // The client's later commands may be in the state now ◆.
        if read.batch <= skippedBatch { return .refuse(.unread(.catchingUp)) }
        guard isStateWhole else { return .awaitState }
        if read.mode.followsCommands, read.hasCommandsBefore { return .awaitCommands }
        // A batch that was sealed after the read is ordered after all that was acknowledged before it ◆.
        let isOrdered = read.batch <= reachedBatch
        let isConfirmed = isOrdered || read.round <= passedRound
        if read.mode.isLinearizable {
            if isOrdered { return .run }
            return read.isOutdated ? .awaitBatch : isConfirmed ? .runTentatively : .awaitRound
        }
        // A local read may be stale, but it must not show the empty state with which a replica starts.
        if read.mode.slot == 0, !hasRecovered, passedRound == 0, reachedBatch == 0 { return .awaitRound }
        // A position that a client holds was decided before its read arrived.
        guard read.mode.slot <= executedSlot else { return isConfirmed ? .refuse(.unknownPosition) : .awaitRound }
        if isOrdered || !mayUseLog { return .run }
        guard read.isOutdated else { return .runTentatively }
        return now - read.arrivedAt < Self.localWaitNanoseconds ? .awaitBatch : .run
    }
}
