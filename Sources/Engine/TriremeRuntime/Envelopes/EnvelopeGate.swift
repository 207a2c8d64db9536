// Lets enveloped batches and large commands into the own lane, once the cluster version has them (PROTOCOL §16). The reactor's thread.
import Synchronization
import TriremeCore

/// Whether the cluster takes envelopes and pieces.
public enum EnvelopeSupport: Equatable, Sendable {
    case available(agreedTime: UInt64)
    /// The cluster version has them, and this replica does not know the agreed time.
    case lacksTime(Standstill)
    /// The cluster version may be about to rise. The reason says why this replica cannot know.
    case pending(Standstill?)
    /// A member holds the cluster version back.
    case unavailable
}

extension EnvelopeSupport {
    init(core: borrowing ReplicaCore, hearsQuorum: @autoclosure () -> Bool) {
        if core.versions.level >= Versions.envelopeLevel {
            self = core.clock.time.map(Self.available) ?? .lacksTime(hearsQuorum() ? .undecided : .noQuorum)
            return
        }
        // A member tells of a higher level only once that one is in force.
        var isHeldBack = core.configuration.offers.level < Versions.envelopeLevel
        for member in core.membership.others where core.heardAt(member) > 0 {
            if core.status(of: member).pointee.knows.level < Versions.shortLevelMaximum { isHeldBack = true }
        }
        self = isHeldBack ? .unavailable : .pending(!hearsQuorum() ? .noQuorum : core.isStranded ? .catchingUp : nil)
    }
}

/// What the clients' threads know of that.
final class EnvelopeSignal: Sendable {
    enum State: UInt8, AtomicRepresentable { case unknown, refused, taken, takenWithUsers }
    private let word = Atomic(State.unknown)
    var state: State {
        get { word.load(ordering: .relaxed) }
        set { if newValue != state { word.store(newValue, ordering: .relaxed) } }
    }
}

struct EnvelopeGate {
    enum Step {
        case seal(Submission)
        /// A piece that is not the last. The client's submission comes again.
        case sealPiece(Submission)
        case wait
        case refuse(CommandOutcome.Refusal)
    }
    /// How long a submission waits for the cluster version or for the agreed time.
    private static var waitNanoseconds: UInt64 { 2_000_000_000 }

    private let signal: EnvelopeSignal
    private var support = EnvelopeSupport.pending(.noQuorum)
    private var changedAt: UInt64 = 0
    /// A submission has waited for the cluster version in vain, so later ones do not wait.
    private var hasWaitedInVain = false
    /// The port whose large command is being sealed. A lane has one unfinished command at most ◆.
    private(set) var owner: Int?
    /// Whether the cluster version has the names of users. Clients learn it with the next ``note(_:now:)``.
    var takesUsers: Bool = false

    init(_ signal: EnvelopeSignal) { self.signal = signal }

    mutating func note(_ new: EnvelopeSupport, now: UInt64) {
        if new != support { changedAt = now }
        support = new
        switch new {
        case .available, .lacksTime: signal.state = takesUsers ? .takenWithUsers : .taken
        case .pending: signal.state = hasWaitedInVain ? .refused : .unknown
        case .unavailable: signal.state = .refused
        }
    }

    /// Whether ``next(_:of:since:pool:now:)`` would seal something of a submission that has waited.
    func lets(_ submission: Submission, of port: Int, pool: BufferPool) -> Bool {
        guard owner == port || obstacle(to: submission) == nil else { return false }
        return submission.form != .piece || (owner ?? port) == port && pool.freeCount(.own) > 0
    }

    /// - Parameter since: when the submission began to wait.
    mutating func next(_ submission: Submission, of port: Int, since: UInt64, pool: BufferPool, now: UInt64) -> Step {
        if owner != port, let refusal = obstacle(to: submission) {
            let isOver = signal.state == .refused || now - min(now, max(since, changedAt)) >= Self.waitNanoseconds
            if isOver, support == .pending(nil) { hasWaitedInVain = true }
            return isOver ? .refuse(refusal) : .wait
        }
        let carrier = pool.payload(submission.buffer)
        guard submission.form == .piece else {
            convertDeadlines(of: submission, in: .init(start: carrier, count: submission.payloadBytes), now: now)
            return .seal(submission)
        }
        guard (owner ?? port) == port else { return .wait }
        let command = LargeCommand.carried(by: carrier)
        if owner == nil { convertDeadlines(of: submission, in: command.payload, now: now) }
        if command.endsWithNextPiece(in: pool) {
            discard(submission, of: port, pool: pool)
            return .seal(command.writeNextPiece(into: submission.buffer, of: pool))
        }
        owner = port
        guard let buffer = pool.take(.own) else { return .wait }
        pool.hold(buffer, .filling)
        return .sealPiece(command.writeNextPiece(into: buffer, of: pool))
    }

    /// Nothing more of a submission is sealed. Every replica drops the pieces that have left when the lane's next large command begins, or after a minute.
    mutating func discard(_ submission: Submission, of port: Int, pool: BufferPool) {
        guard submission.form == .piece else { return }
        LargeCommand.release(from: pool.payload(submission.buffer))
        if owner == port { owner = nil }
    }

    private func obstacle(to submission: Submission) -> CommandOutcome.Refusal? {
        switch support {
        case .available: nil
        case .lacksTime(let reason): submission.hasLocalDeadlines ? .stalled(reason) : nil
        case .pending(let reason?): .stalled(reason)
        case .pending(nil), .unavailable: .noEnvelopes
        }
    }
    private func convertDeadlines(of submission: Submission, in payload: UnsafeMutableRawBufferPointer, now: UInt64) {
        guard submission.hasLocalDeadlines, case .available(let time) = support else { return }
        RunTable.convertLocalDeadlines(in: payload, now: now / 1_000, agreedTime: time)
    }
}
