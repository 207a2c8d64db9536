// One command or read of a task that waits for its reply.
import Synchronization
import TriremeRuntime

/// Whoever ends it first resumes the task: the reply, a cancellation, a timeout, or the end of the replica.
final class Submission: @unchecked Sendable {
    typealias Reply = (reply: [UInt8], position: CommandPosition)
    typealias Answer = UnsafeContinuation<Result<Reply, TriremeError>, Never>
    private enum Stage {
        static let new: UInt8 = 0
        /// No replica has it yet: nobody executes it.
        static let waitsForRoom: UInt8 = 1
        static let isUnderWay: UInt8 = 2
        static let over: UInt8 = 3
    }
    private let stage = Atomic(Stage.new)
    /// Written before the first stage ends.
    @exclusivity(unchecked) private var answer: Answer?
    let command: [UInt8]
    let envelope: Envelope
    /// Of a read.
    let strength: ReadStrength?
    /// When its task waits no longer, on the monotonic clock.
    let deadline: UInt64
    let whenFull: WhenFull
    /// Its neighbour in a ``SubmissionInbox``.
    @exclusivity(unchecked) var link: UInt = 0

    init(_ command: [UInt8], _ envelope: Envelope, strength: ReadStrength?, deadline: UInt64, whenFull: WhenFull) {
        self.whenFull = whenFull
        self.strength = strength
        self.command = command
        self.envelope = envelope
        self.deadline = deadline
    }

    /// Names the task. A task that was cancelled before is resumed at once.
    func begin(_ answer: Answer) -> Bool {
        self.answer = answer
        let isNew = move(from: Stage.new, to: Stage.waitsForRoom)
        if !isNew { answer.resume(returning: .failure(strength == nil ? .cancelled : .readCancelled)) }
        return isNew
    }
    /// Called before the client gets the command, so that nobody calls it unexecuted who ends it from here on. False when it is over.
    func depart() -> Bool { move(from: Stage.waitsForRoom, to: Stage.isUnderWay) }
    /// The client had no room.
    func comeBack() { _ = move(from: Stage.isUnderWay, to: Stage.waitsForRoom) }
    private func move(from: UInt8, to: UInt8) -> Bool {
        stage.compareExchange(expected: from, desired: to, ordering: .acquiringAndReleasing).exchanged
    }

    var isOver: Bool { stage.load(ordering: .relaxed) == Stage.over }

    func end(_ result: Result<Reply, TriremeError>) {
        guard stage.exchange(Stage.over, ordering: .acquiringAndReleasing) != Stage.over else { return }
        answer?.resume(returning: result)
    }
    func cancel() {
        strength == nil
            ? end(underWay: .cancelledUnderWay, waiting: .cancelled)
            : end(underWay: .readCancelled, waiting: .readCancelled)
    }
    func timeOut() {
        strength == nil ? end(underWay: .lateUnderWay, waiting: .late) : end(underWay: .readLate, waiting: .readLate)
    }
    /// Ends it for a reason that is not the command's own.
    private func end(underWay: TriremeError, waiting: TriremeError) {
        switch stage.exchange(Stage.over, ordering: .acquiringAndReleasing) {
        case Stage.isUnderWay: answer?.resume(returning: .failure(underWay))
        case Stage.waitsForRoom: answer?.resume(returning: .failure(waiting))
        default: break
        }
    }
}

/// Submissions in order. Those that are over go in time, so that there are never more than twice as many as wait, and some.
struct Submissions {
    private var elements: [Submission?] = []
    private var head = 0
    private var limit = 1_024

    var isEmpty: Bool { head == elements.count }
    var first: Submission? { isEmpty ? nil : elements[head] }

    mutating func append(_ submission: Submission) {
        if elements.count >= limit {
            removeAll { $0.isOver }
            limit = max(1_024, elements.count * 2)
        }
        elements.append(submission)
    }
    mutating func removeFirst() {
        elements[head] = nil
        head += 1
        if isEmpty { removeAll { _ in true } }
    }
    mutating func removeAll(where isDone: (Submission) -> Bool) {
        elements.removeAll { $0.map(isDone) ?? true }
        head = 0
    }
}
