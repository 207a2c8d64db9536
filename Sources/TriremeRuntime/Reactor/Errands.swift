// What other threads ask of a replica and then wait for. The reactor pursues it a hundred times a second.
import Synchronization
import TriremeCore
import TriremeStorage

/// A change of the members, from the request to its end. It ends by itself, whether or not anybody still waits.
public final class SeatErrand: Sendable {
    public enum Outcome: Sendable {
        case done
        /// Nothing was proposed, so it never happens.
        case withdrawn
        /// Somebody else has changed that member first.
        case overtaken
        /// It was proposed, and may still be decided.
        case unknown
    }
    private struct State {
        var begun: (at: UInt64, proposals: UInt64)?
        var askAt: UInt64 = 0
        var isWithdrawn = false
        var outcome: Outcome?
        /// Where the order stood when it ended.
        var end: (epoch: UInt32, commitIndex: UInt64) = (0, 0)
    }
    private static let leastNanoseconds: UInt64 = 10_000_000_000
    private static let repeatNanoseconds: UInt64 = 1_000_000_000
    public let change: SeatChange
    public let expected: Seat
    private let state = Mutex(State())

    /// - Parameter expected: the member's seat when the change was checked.
    public init(_ change: SeatChange, expected: Seat) {
        self.change = change
        self.expected = expected
    }

    public var outcome: Outcome? { state.withLock { $0.outcome } }
    /// ``outcome`` then tells whether that was in time.
    public func withdraw() { state.withLock { $0.isWithdrawn = true } }

    /// Whether its proposal may still be decided: the order has not passed the slots that it could have.
    public func mayStillTakeEffect(_ report: ReplicaReport) -> Bool {
        state.withLock {
            $0.outcome == .unknown && report.epoch == $0.end.epoch
                && report.commitIndex <= $0.end.commitIndex + UInt64(Limits.undecidedSlots)
        }
    }

    /// Returns what the core has to be told.
    public func pursue(_ core: borrowing ReplicaCore, now: UInt64) -> Event? {
        let (seat, proposals) = (core.epochs.current.seats[change.member.index], core.epochs.wishProposals)
        let place = (core.epochs.current.epoch, core.learner.commitIndex)
        let timeout = max(Self.leastNanoseconds, 3 * core.timeouts.election)
        let isOver: Bool? = state.withLock { state in
            guard state.outcome == nil else { return nil }
            let begun = state.begun ?? (now, proposals)
            (state.begun, state.end) = (begun, place)
            if seat != expected {
                let hasAddress = change.address == 0 || seat.address == change.address
                state.outcome = hasAddress && (change.keepsData || seat.since != expected.since) ? .done : .overtaken
            } else if state.isWithdrawn || now - begun.at > timeout {
                state.outcome = proposals == begun.proposals ? .withdrawn : .unknown
            } else if now >= state.askAt {
                state.askAt = now + Self.repeatNanoseconds
            } else {
                return nil
            }
            return state.outcome != nil
        }
        return isOver.map { $0 ? .withdrawChange : .change(change) }
    }
}

/// Waits until the replica has executed everything that was acknowledged before.
public final class BarrierErrand: Sendable {
    private struct State {
        var barrier: ReadBarrier?
        var progress: (mark: UInt64, at: UInt64) = (0, 0)
        var outcome: ReadBarrier.State?
    }
    private static let leastNanoseconds: UInt64 = 5_000_000_000
    private let state = Mutex(State())

    public init() {}

    /// Where it has ended: `passed`, or what it waited for in vain.
    public var outcome: ReadBarrier.State? { state.withLock { $0.outcome } }

    /// - Parameter fetchedBytes: of a snapshot that is on its way. A replica that catches up has no timeout.
    func pursue(_ core: borrowing ReplicaCore, fetchedBytes: UInt64, now: UInt64) {
        var next = state.withLock { $0 }
        var barrier = next.barrier ?? ReadBarrier(core)
        let reached = barrier.review(core)
        let mark = reached == .behind ? core.executor.slot &+ fetchedBytes : 0
        if next.barrier == nil || mark != next.progress.mark { next.progress = (mark, now) }
        if reached == .passed || now - next.progress.at > max(Self.leastNanoseconds, 3 * core.timeouts.election) {
            next.outcome = reached
        }
        next.barrier = barrier
        state.withLock { $0 = next }
    }
}

/// Gets the present state of a replica without a disk.
public final class ImageErrand: Sendable {
    private struct State {
        var slot: UInt64?
        var workedAt: UInt64?
        var image: MemorySnapshot?
        var isGivenUp = false
        var formerFailures: UInt64?
        var failure: String?
    }
    private static let timeoutNanoseconds: UInt64 = 10_000_000_000
    private let state = Mutex(State())

    public init() {}

    public var image: MemorySnapshot? { state.withLock { $0.image } }

    /// Why the state machine wrote none.
    public var failure: String? { state.withLock { $0.failure } }
    /// No snapshot could begin, or one has failed.
    public var isGivenUp: Bool { state.withLock { $0.isGivenUp } }

    func note(isWriting: Bool, failures: SnapshotFailures.Report, now: UInt64) {
        state.withLock { state in
            state.formerFailures = state.formerFailures ?? failures.count
            if state.formerFailures != failures.count { state.failure = failures.sentence }
            if isWriting || state.workedAt == nil { state.workedAt = now }
            state.isGivenUp = state.failure != nil || now - state.workedAt! > Self.timeoutNanoseconds
        }
    }
    /// The slot that was executed when the reactor first looked.
    func slot(executed: UInt64) -> UInt64 {
        state.withLock { state in
            state.slot = state.slot ?? executed
            return state.slot!
        }
    }
    func finish(_ image: MemorySnapshot) { state.withLock { $0.image = image } }
}

struct Errands {
    var seat: SeatErrand?
    /// For each member, the last change whose outcome was unknown.
    var unresolved: [Int: SeatErrand] = [:]
    var barriers: [BarrierErrand] = []
    var images: [ImageErrand] = []

    mutating func dropFinished() {
        if let ended = seat, let outcome = ended.outcome {
            if outcome == .unknown { unresolved[ended.change.member.index] = ended }
            seat = nil
        }
        barriers.removeAll { $0.outcome != nil }
        images.removeAll { $0.image != nil || $0.isGivenUp }
    }
}
