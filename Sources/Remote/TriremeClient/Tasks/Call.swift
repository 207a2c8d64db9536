// One command or read of a task that waits for its reply.
import CTriremeMemory
import Synchronization
import TriremeClientProtocol
import TriremeCore

/// Whoever ends it first resumes the task: the outcome, a cancellation or a timeout.
///
/// It moves between two threads, so it is small, and holds a short reply without another allocation.
@usableFromInline final class Call: Sendable {
    typealias Reply = (reply: [UInt8], position: CommandPosition)
    @usableFromInline typealias Waiter = UnsafeContinuation<Void, Never>

    enum Outcome {
        case shortReply(CommandPosition, count: UInt8, bytes: (UInt64, UInt64, UInt64))
        case longReply(CommandPosition, [UInt8])
        indirect case failure(TriremeError)

        init(reply: UnsafeRawBufferPointer, at position: CommandPosition) {
            var bytes: (UInt64, UInt64, UInt64) = (0, 0, 0)
            guard reply.count <= MemoryLayout.size(ofValue: bytes) else {
                self = .longReply(position, Array(reply))
                return
            }
            withUnsafeMutableBytes(of: &bytes) { $0.copyMemory(from: reply) }
            self = .shortReply(position, count: UInt8(reply.count), bytes: bytes)
        }
    }

    /// What a plain command lacks.
    private final class Terms: Sendable {
        let deadline: Deadline?
        let strength: ReadStrength?
        let hold: HoldRequest?

        init(_ deadline: Deadline?, _ strength: ReadStrength?, _ hold: HoldRequest?) {
            (self.deadline, self.strength, self.hold) = (deadline, strength, hold)
        }
    }

    private struct State {
        var waiter: Waiter?
        var outcome: Outcome?
        var isSubmitted: Bool = false
    }

    @usableFromInline let bytes: [UInt8]
    private let terms: Terms?
    /// When its task waits no longer, on the monotonic clock.
    let timesOutAt: UInt64
    private let state: Mutex<State> = Mutex(State())
    /// Its bytes are a `RegisterCall`.
    let isOfRegister: Bool

    var deadline: Deadline? { terms?.deadline }
    /// Of a read.
    var strength: ReadStrength? { terms?.strength }
    /// In the place of a command.
    var hold: HoldRequest? { terms?.hold }

    init(
        _ bytes: [UInt8], deadline: Deadline?, strength: ReadStrength?, hold: HoldRequest? = nil,
        isOfRegister: Bool = false, timeout: Duration?
    ) {
        (self.bytes, self.isOfRegister) = (bytes, isOfRegister)
        terms = deadline == nil && strength == nil && hold == nil ? nil : Terms(deadline, strength, hold)
        timesOutAt = timeout.map { monotonicNanoseconds() + $0.wholeNanoseconds } ?? .max
    }

    @usableFromInline convenience init(command: [UInt8], deadline: Deadline?, timeout: Duration?) {
        self.init(command, deadline: deadline, strength: nil, timeout: timeout)
    }

    var isOver: Bool { state.withLock { $0.outcome != nil } }

    // MARK: The task

    func reply(from thread: ClientThread) async throws(TriremeError) -> Reply {
        await run(on: thread)
        return try reply()
    }

    @inlinable @inline(__always) nonisolated(nonsending) func run(on thread: ClientThread) async {
        await withTaskCancellationHandler {
            await withUnsafeContinuation { begin($0, on: thread) }
        } onCancel: {
            cancel()
        }
    }

    /// The call of a task that was cancelled before does not reach the thread.
    @usableFromInline func begin(_ waiter: Waiter, on thread: ClientThread) {
        let isOver: Bool = state.withLock { state in
            if state.outcome == nil { state.waiter = waiter }
            return state.outcome != nil
        }
        if isOver { waiter.resume() } else { thread.post(.call(self)) }
    }

    @usableFromInline func cancel() { abandon("\(.cancelled)", read: .notSubmitted) }

    /// Once it is over.
    @usableFromInline func withReply(_ body: (UnsafeRawBufferPointer) -> Void) throws(TriremeError) {
        guard case .shortReply(_, let count, let bytes) = state.withLock({ $0.outcome }) else {
            return try reply().reply.withUnsafeBytes(body)
        }
        withUnsafeBytes(of: bytes) { body(UnsafeRawBufferPointer(rebasing: $0[..<Int(count)])) }
    }

    @usableFromInline func reply() throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        switch state.withLock({ $0.outcome }) {
        case .shortReply(let position, let count, let bytes):
            (withUnsafeBytes(of: bytes) { Array($0[..<Int(count)]) }, position)
        case .longReply(let position, let bytes): (bytes, position)
        case .failure(let error): throw error
        case nil: preconditionFailure("a task was resumed before its call was over")
        }
    }

    // MARK: The client's thread

    /// Starts to load a short command from the cache of the core that has encoded it.
    func prefetchBytes() {
        let object = unsafeBitCast(bytes, to: UnsafeRawPointer.self)
        // The first line has the reference count, which this thread writes. Reading the array's count would wait for that line.
        trm_prefetch_line_to_write(object)
        for line in 1..<4 { trm_prefetch_line(object + 64 * line) }
    }

    /// Runs `submit` unless the call is over. Nobody can end it meanwhile, so `notSubmitted` is always true.
    func submit(_ submit: () throws(TriremeError) -> Void) throws(TriremeError) {
        try state.withLock { (state) throws(TriremeError) in
            guard state.outcome == nil else { return }
            try submit()
            state.isSubmitted = true
        }
    }

    func end(_ outcome: Outcome) { settle(outcome)?.resume() }
    func timeOut() { abandon("no reply came within the timeout", read: .unavailable) }

    /// Ends the call. The caller resumes its task.
    func settle(_ outcome: Outcome) -> Waiter? { settle { _ in outcome } }

    /// The tasks' memory is in another core's cache, so it is fetched some tasks ahead.
    static func resume(_ waiters: [Waiter]) {
        for index in waiters.indices {
            if index + 4 < waiters.count, case let task = unsafeBitCast(waiters[index + 4], to: UnsafeRawPointer.self) {
                for line in 0..<3 { trm_prefetch_line_to_write(task + 64 * line) }
            }
            waiters[index].resume()
        }
    }

    private func abandon(_ reason: Sentence, read: TriremeError.Code) {
        settle { isSubmitted in
            if strength != nil {
                return .failure(
                    TriremeError(read, reason + ": the read had no effect", cause: AbandonedRead(reason: reason)))
            }
            return .failure(
                isSubmitted
                    ? TriremeError(.outcomeUnknown, reason + ": the command may have been executed, or may be later")
                    : TriremeError(.notSubmitted, reason + ": the command was not sent"))
        }?.resume()
    }

    private func settle(_ outcome: (_ isSubmitted: Bool) -> Outcome) -> Waiter? {
        state.withLock { state in
            if state.outcome == nil { state.outcome = outcome(state.isSubmitted) }
            return state.waiter.take()
        }
    }
}
