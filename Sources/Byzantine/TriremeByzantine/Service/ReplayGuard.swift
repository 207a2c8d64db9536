// Leaves the state's digests in a member's log, and holds a replay against them (docs/internals/byzantine-protocol.md). The reactor's thread.
import CTrireme
import TriremeRuntime
import TriremeStorage

/// Only snapshots are signed. Without this, a changed program would rewrite what was acknowledged after the last one.
struct ReplayGuard {
    private static let intervalNanoseconds: UInt64 = 100_000_000

    private var proof: ReplayProof
    private var schedule: DigestSchedule = DigestSchedule()
    private var dueAt: UInt64 = 0
    private var unlogged: StateMark?
    private var hasRetracted: Bool = false

    /// - Parameter proof: with the log's marks.
    init(_ proof: ReplayProof = ReplayProof()) { self.proof = proof }

    var isProving: Bool { proof.lastSlot != nil }

    /// The state is a snapshot's now.
    mutating func restart(slot: UInt64, time: UInt64) {
        schedule.restart(at: time)
        proof.waive(through: slot)
        hasRetracted = false
    }

    /// A quorum has signed another state. So the marks are wrong, and must not refuse a restart that corrects the state.
    mutating func retract() {
        proof.waive(through: .max)
        if !exchange(&hasRetracted, with: true) { unlogged = .void }
    }

    /// - Parameter time: the order's, at that slot.
    /// - Throws: where this slot ends the replay, and the state is not the one that clients saw.
    mutating func endSlot(_ slot: UInt64, time: UInt64, digest: () -> UInt64) throws(TriremeError) {
        let isCheckpoint: Bool =
            time >= schedule.nextSecondAt
            && schedule.takeCheckpoint(slot: slot, time: time, now: trm_monotonic_nanoseconds())
        guard isCheckpoint || slot == proof.lastSlot else { return }
        let mark: StateMark = mark(slot, isCheckpoint: isCheckpoint, digest)
        do { try proof.check(mark) } catch { throw TriremeError(.stateMachine, error.sentence.worded(.swift)) }
        if !isProving { unlogged = mark }
    }

    /// Execution has nothing to do after this slot.
    mutating func rest(after slot: UInt64, digest: () -> UInt64) {
        let now: UInt64 = trm_monotonic_nanoseconds()
        // Behind a slow disk, each mark would be replaced before its slot is durable.
        guard now >= dueAt, !isProving, unlogged == nil else { return }
        dueAt = now + Self.intervalNanoseconds
        if schedule.takeExtra(slot: slot, now: now) { unlogged = mark(slot, isCheckpoint: false, digest) }
    }

    /// The member stops after this slot.
    mutating func end(after slot: UInt64, digest: () -> UInt64) {
        if !isProving, schedule.wantsLast(slot: slot) { unlogged = mark(slot, isCheckpoint: false, digest) }
    }

    var hasMark: Bool { unlogged != nil }
    /// A mark follows the note that its slot is decided. So a start reaches it, and is refused before it serves anybody.
    mutating func takeMark(durableSlot: UInt64) -> StateMark? {
        unlogged?.slot ?? .max <= durableSlot ? unlogged.take() : nil
    }

    private mutating func mark(_ slot: UInt64, isCheckpoint: Bool, _ digest: () -> UInt64) -> StateMark {
        let start: UInt64 = trm_monotonic_nanoseconds()
        defer { schedule.note(cost: trm_monotonic_nanoseconds() - start, isCheckpoint: isCheckpoint) }
        return StateMark(slot: slot, digest: digest(), events: 0, eventsAfter: 0)
    }
}
