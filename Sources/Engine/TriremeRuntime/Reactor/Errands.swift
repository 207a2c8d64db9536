// What other threads ask of a replica and then wait for. The reactor pursues it a hundred times a second.
import Synchronization
import TriremeCore
import TriremeStorage

/// A change of the members, from the request to its end. It ends by itself, whether or not anybody still waits.
public final class MemberErrand: Sendable {
    public enum Change: Equatable, Sendable {
        /// With the member's seat when the change was checked.
        case seat(SeatChange, expected: Seat)
        case shape(ShapeChange)

        /// `nil` where only the quorums change.
        public var member: ReplicaID? {
            switch self {
            case .seat(let change, _): change.member
            case .shape(let change): change.action == .keep ? nil : change.member
            }
        }
    }
    public enum Outcome: Sendable {
        case done
        /// Nothing was proposed, so it never happens.
        case withdrawn
        /// Somebody else has changed that member, or the voters, first.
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
    public let change: Change
    private let state = Mutex(State())

    public init(_ change: Change) { self.change = change }

    public var outcome: Outcome? { state.withLock { $0.outcome } }
    /// ``outcome`` then tells whether that was in time.
    public func withdraw() { state.withLock { $0.isWithdrawn = true } }

    /// Whether a report is as new as the outcome.
    public func isShown(in report: ReplicaReport) -> Bool { state.withLock { report.epoch >= $0.end.epoch } }

    /// Whether its proposal may still be decided: the order has not passed the slots that it could have. A learner cannot know those.
    public func mayStillTakeEffect(_ report: ReplicaReport) -> Bool {
        state.withLock {
            $0.outcome == .unknown && report.epoch == $0.end.epoch
                && (report.commitIndex <= $0.end.commitIndex + UInt64(Limits.undecidedSlots)
                    || !report.members[report.me].isAcceptor)
        }
    }

    /// Returns what the core has to be told.
    public func pursue(_ core: borrowing ReplicaCore, now: UInt64) -> Event? {
        let (reached, proposals) = (progress(core), core.epochs.wishProposals)
        let place = (core.epochs.current.epoch, core.learner.commitIndex)
        let timeout = max(Self.leastNanoseconds, 3 * core.timeouts.election)
        let isOver: Bool? = state.withLock { state in
            guard state.outcome == nil else { return nil }
            let begun = state.begun ?? (now, proposals)
            (state.begun, state.end) = (begun, place)
            let (isLate, wasProposed) = (state.isWithdrawn || now - begun.at > timeout, proposals != begun.proposals)
            if case .ended(let outcome) = reached {
                state.outcome = outcome
            } else if reached == .leaving {
                guard isLate else { return nil }
                state.outcome = .done
            } else if reached == .outdated {
                state.outcome = wasProposed ? .unknown : .overtaken
            } else if isLate {
                state.outcome = wasProposed ? .unknown : .withdrawn
            } else if now >= state.askAt {
                state.askAt = now + Self.repeatNanoseconds
            } else {
                return nil
            }
            return state.outcome != nil
        }
        guard let isOver else { return nil }
        switch change {
        case _ where isOver: return .withdrawChange
        case .seat(let change, _): return .change(change)
        case .shape(let change): return .reshape(change)
        }
    }

    private enum Progress: Equatable {
        case open
        /// The member has lost its vote, and the sequencer vacates its seat next.
        case leaving
        /// The acceptors are not those for which the change was checked.
        case outdated
        case ended(Outcome)
    }
    private func progress(_ core: borrowing ReplicaCore) -> Progress {
        let members = core.epochs.current
        switch change {
        case .seat(let change, let expected):
            let seat = members.seats[change.member.index]
            guard seat != expected else { return .open }
            let hasAddress = change.address == 0 || seat.address == change.address
            return .ended(hasAddress && (change.keepsData || seat.since != expected.since) ? .done : .overtaken)
        case .shape(let change):
            let shape = members.shape(founders: core.configuration.members)
            guard change.holds(in: shape) else {
                return change.action == .add || shape.acceptors == change.acceptors ? .open : .outdated
            }
            if change.action == .assign, shape.leaving.contains(change.member) { return .leaving }
            let isOther = change.action == .add && members.seats[change.member.index].address != change.address
            return .ended(isOther ? .overtaken : .done)
        }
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
    var change: MemberErrand?
    /// For each member, and for the quorums, the last change whose outcome was unknown.
    var unresolved: [ReplicaID?: MemberErrand] = [:]
    var barriers: [BarrierErrand] = []
    var images: [ImageErrand] = []
    var moments: [MomentErrand] = []

    mutating func dropFinished() {
        if let ended = change, let outcome = ended.outcome {
            if outcome == .unknown { unresolved[ended.change.member] = ended }
            change = nil
        }
        barriers.removeAll { $0.outcome != nil }
        images.removeAll { $0.image != nil || $0.isGivenUp }
        moments.removeAll(where: \.hasEnded)
    }
}
