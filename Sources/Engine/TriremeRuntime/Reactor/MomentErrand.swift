// One shard's part in a backup of all shards at one moment (PROTOCOL §8, backups). Another thread asks for each stage, and the reactor pursues it.
import Glibc
import Synchronization
import TriremeCore
import TriremeStorage
import TriremeTransport

/// It pauses the shard's writes, finds the slot at which they have stopped, and later proves that no further slot was acknowledged.
/// It ends by itself, whether or not anybody still waits.
package final class MomentErrand: Sendable {
    private enum Stage: Comparable {
        /// The replica writes or serves another snapshot.
        case busy
        case ready
        /// The members seal nothing, and the batches in flight are being decided.
        case draining
        case quiet
        case confirming
        /// The pause lasts until the snapshot has begun.
        case confirmed
        case captured
        case ended
    }
    private struct Wish {
        var stage: Stage = .ready
        var isRenewed: Bool = true
    }
    private struct Progress {
        var stage: Stage = .busy
        var stageBeganAt: UInt64 = 0
        var askedAt: UInt64 = 0
        var pauseEndsAt: UInt64 = 0
        var slot: UInt64 = 0
        /// How many snapshots the replica had written when the errand began.
        var formerSnapshots: UInt64?
        var barrier: ReadBarrier?
        var isPausing: Bool = false

        mutating func enter(_ next: Stage, now: UInt64) { (stage, stageBeganAt, barrier) = (next, now, nil) }
    }
    /// A backup that has died postpones the replica's own snapshots for so long. A copy may wait far longer for its turn.
    private static let leaseNanoseconds: (beforeSnapshot: UInt64, afterwards: UInt64) = (
        60_000_000_000, 600_000_000_000
    )
    /// A shard without writes can become quiet, and prove that, after its pause has run out.
    private static let stageNanoseconds: UInt64 = 3_000_000_000

    private let wish: Mutex<Wish> = Mutex(Wish())
    private let progress: Mutex<Progress> = Mutex(Progress())

    package init() {}

    // MARK: The backup's thread

    /// Whether waiting longer would not help a snapshot to begin during the pause. The replica postpones its own ones meanwhile.
    package var isReady: Bool {
        wish.withLock { $0.isRenewed = true }
        return progress.withLock { $0.stage != .busy }
    }
    /// Pauses the writes, and blocks. Returns the last slot; `nil` where the shard has not become quiet.
    package func pause() -> UInt64? { reach(.quiet) }
    /// Blocks. Returns whether the slot from ``pause()`` still covers everything that was acknowledged before this call.
    package func confirm() -> Bool { reach(.confirmed) != nil }
    package func end() { wish.withLock { $0.stage = .ended } }

    private func reach(_ stage: Stage) -> UInt64? {
        wish.withLock { $0 = Wish(stage: max($0.stage, stage)) }
        // The stage's own timeout runs on the reactor's thread, which may be stuck.
        let end = ContinuousClock.now + .nanoseconds(2 * Self.stageNanoseconds)
        while .now < end {
            let (reached, slot) = progress.withLock { ($0.stage, $0.slot) }
            if reached >= stage { return reached == .ended ? nil : slot }
            usleep(500)
        }
        return nil
    }

    // MARK: The reactor's thread

    var hasEnded: Bool { progress.withLock { $0.stage == .ended } }

    /// Returns whether the errand is in a hurry, since clients may be waiting.
    func pursue<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ engine: inout Engine<Device, Wire>, now: UInt64
    ) -> Bool {
        let wanted = wish.withLock { wish in
            defer { wish.isRenewed = false }
            return wish
        }
        var next = progress.withLock { $0 }
        if wanted.isRenewed { next.askedAt = now }
        let lease = next.stage == .captured ? Self.leaseNanoseconds.afterwards : Self.leaseNanoseconds.beforeSnapshot
        let awaitsBarrier = next.stage == .draining || next.stage == .confirming
        if wanted.stage == .ended || now - next.askedAt > lease
            || awaitsBarrier && now - next.stageBeganAt > Self.stageNanoseconds
        {
            next.enter(.ended, now: now)
        }
        Self.advance(&next, toward: wanted.stage, engine, now: now)

        let isHurried = (Stage.draining ... .confirmed).contains(next.stage)
        let wasPausing = exchange(&next.isPausing, with: isHurried && now < next.pauseEndsAt)
        if next.isPausing || wasPausing { Self.send(next.isPausing ? .lease : .end, &engine, now: now) }
        if next.barrier != nil { engine.core.note(.wantsEchoes) }
        progress.withLock { $0 = next }
        return next.isPausing || next.barrier != nil
    }

    private static func advance<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ next: inout Progress, toward wanted: Stage, _ engine: borrowing Engine<Device, Wire>, now: UInt64
    ) {
        switch next.stage {
        case .busy, .ready:
            let (written, former) = (engine.tally.counters.snapshots, next.formerSnapshots)
            next.formerSnapshots = former ?? written
            let isIdle =
                engine.mayTakeSnapshot && !engine.snapshotDemand.isServingFormer
            // Where snapshots follow each other without a break, only the pause itself makes one.
            let isReady = isIdle || written >= (former ?? written) + 2
            next.enter(wanted >= .quiet ? .draining : isReady ? .ready : .busy, now: now)
            next.pauseEndsAt = now + engine.gate.brake.pause.limit
        case .draining:
            if next.barrier == nil { (next.barrier, next.slot) = (ReadBarrier(engine.core), engine.core.executor.slot) }
            guard next.barrier?.review(engine.core) == .passed else { return }
            if engine.wholeSlot == next.slot, hasDrained(engine, after: now - next.stageBeganAt, now: now) {
                next.enter(.quiet, now: now)
            } else {
                (next.barrier, next.slot) = (ReadBarrier(engine.core), engine.core.executor.slot)
            }
        case .quiet:
            guard wanted >= .confirmed else { return }
            // ◆ The barrier begins only now, when all shards have named their slots.
            next.enter(.confirming, now: now)
            next.barrier = ReadBarrier(engine.core)
        case .confirming:
            guard next.barrier?.review(engine.core) == .passed else { return }
            next.enter(engine.wholeSlot == next.slot ? .confirmed : .ended, now: now)
        case .confirmed, .captured:
            let newest = max(engine.log.currentSnapshot?.name.slot ?? 0, engine.snapshots.taker.inFlight?.slot ?? 0)
            if next.stage == .confirmed, newest >= next.slot {
                next.enter(.captured, now: now)
            } else if newest > next.slot {
                next.enter(.ended, now: now)
            }
        case .ended: break
        }
    }

    /// Whether further slots are unlikely. A wrong guess only costs the backup another attempt.
    private static func hasDrained<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ engine: borrowing Engine<Device, Wire>, after waited: UInt64, now: UInt64
    ) -> Bool {
        // A dead member's batch may stay undecided for good.
        guard waited < engine.gate.brake.pause.limit / 2 else { return true }
        guard now < engine.gate.brake.pause.endsAt, engine.core.learner.commitIndex == engine.core.executor.slot else {
            return false
        }
        for member in engine.core.membership.all {
            let committed = engine.core.learner.committed[member.index]
            guard engine.core.lanes.undecided(member, committed: committed) == 0 else { return false }
            // The member seals until the request reaches it, and its last batch then has the same way back.
            if member != engine.settings.core.me, engine.isHeard(member),
                waited < engine.core.timeouts.roundTrip(to: member)
            {
                return false
            }
        }
        return true
    }

    private static func send<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ request: PauseRequest, _ engine: inout Engine<Device, Wire>, now: UInt64
    ) {
        engine.gate.take(request, now: now)
        for other in engine.core.membership.others {
            engine.network.send(.catchUpPace, to: other) { request.encode(into: &$0) }
        }
    }
}
