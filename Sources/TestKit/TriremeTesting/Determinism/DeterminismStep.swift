// What `checkDeterminism` executes.
import Trireme

/// One step of what `checkDeterminism` executes. Commands with no wait between them have one timestamp, and may share a batch.
public enum DeterminismStep<Command> {
    /// A command, of a session with any number above 0, or of none.
    case command(Command, session: UInt64? = nil)
    /// Time passes, and the timers fire that become due.
    case wait(Duration)
    /// The state machine is told that a session has ended.
    case endSession(UInt64, reason: SessionEnd = .closed)

    func map<Other>(_ transform: (Command) -> Other) -> DeterminismStep<Other> {
        switch self {
        case .command(let command, let session): .command(transform(command), session: session)
        case .wait(let duration): .wait(duration)
        case .endSession(let session, let reason): .endSession(session, reason: reason)
        }
    }
}
extension DeterminismStep: Sendable where Command: Sendable {}

typealias Step = DeterminismStep<[UInt8]>

extension Step {
    var command: (bytes: [UInt8], session: UInt64)? {
        if case .command(let bytes, let session) = self { (bytes, session ?? 0) } else { nil }
    }
    func describe(_ wording: Wording) -> String {
        switch self {
        case .command(let bytes, let session):
            "the command \(wording.command(bytes))" + (session.map { " of session \($0)" } ?? "")
        case .wait(let duration): "the wait of \(duration)"
        case .endSession(let session, _): "the end of session \(session)"
        }
    }
}

/// What one step has led to. Each `nil` is something that this execution could not see.
struct StepResult: Equatable {
    var reply: [UInt8]?
    var events: [[UInt8]] = []
    /// Known after the last command of a batch.
    var state: State?
    /// What the state machine did wrong, whatever the other executions have.
    var mistake: String?

    struct State: Equatable {
        var digest: UInt64
        var nextTimer: UInt64
    }

    /// How this differs from the first execution's, in one clause.
    func difference(from first: StepResult, _ wording: Wording) -> String? {
        func contrast(_ what: String, _ a: String, _ b: String) -> String { "\(what) \(b), and at first \(a)" }
        if let mistake { return mistake }
        if let a = first.reply, let b = reply, a != b {
            return contrast("the reply is", wording.reply(a), wording.reply(b))
        }
        if events != first.events {
            return contrast("the events are", wording.events(first.events), wording.events(events))
        }
        guard let a = first.state, let b = state, a != b else { return nil }
        guard a.nextTimer != b.nextTimer else {
            return contrast("the digest after it is", "\(a.digest)", "\(b.digest)")
        }
        let (x, y) = (a.nextTimer == .max ? "none" : "\(a.nextTimer)", b.nextTimer == .max ? "none" : "\(b.nextTimer)")
        return contrast("the next timer after it is", x, y)
    }
}
