// Lets enveloped batches and large commands into the own lane (PROTOCOL §16). The reactor's thread.
import TriremeCore

/// What a replica knows of the agreed time, which turns its clients' timeouts into deadlines.
public enum AgreedTime: Equatable, Sendable {
    case known(UInt64)
    case unknown(Standstill)
}

struct EnvelopeGate {
    enum Step {
        case seal(Submission)
        /// A piece that is not the last. The client's submission comes again.
        case sealPiece(Submission)
        case wait
        case refuse(CommandOutcome.Refusal)
    }
    /// How long a submission waits for the agreed time.
    private static var waitNanoseconds: UInt64 { 2_000_000_000 }

    private var time: AgreedTime = .unknown(.noQuorum)
    private var changedAt: UInt64 = 0
    /// The port whose large command is being sealed. A lane has one unfinished command at most ◆.
    private(set) var owner: Int?

    mutating func note(_ new: AgreedTime, now: UInt64) {
        if new != time { changedAt = now }
        time = new
    }

    /// Whether ``next(_:of:since:pool:now:)`` would seal something of a submission that has waited.
    func lets(_ submission: Submission, of port: Int, pool: BufferPool) -> Bool {
        guard owner == port || obstacle(to: submission) == nil else { return false }
        return submission.form != .piece || (owner ?? port) == port && pool.freeCount(.own) > 0
    }

    /// - Parameter since: when the submission began to wait.
    mutating func next(_ submission: Submission, of port: Int, since: UInt64, pool: BufferPool, now: UInt64) -> Step {
        if owner != port, let refusal = obstacle(to: submission) {
            return now - min(now, max(since, changedAt)) >= Self.waitNanoseconds ? .refuse(refusal) : .wait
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
        guard submission.hasLocalDeadlines, case .unknown(let reason) = time else { return nil }
        return .stalled(reason)
    }
    private func convertDeadlines(of submission: Submission, in payload: UnsafeMutableRawBufferPointer, now: UInt64) {
        guard submission.hasLocalDeadlines, case .known(let time) = time else { return }
        RunTable.convertLocalDeadlines(in: payload, now: now / 1_000, agreedTime: time)
    }
}
