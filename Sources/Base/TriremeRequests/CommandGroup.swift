// Many commands of a task that waits for all their outcomes. Any thread.
import Dispatch
import Synchronization
import TriremeBasics
import TriremeConfiguration

/// Whoever ends it first resumes the task: the last outcome, a cancellation or a timeout. No task is resumed under its lock.
package final class CommandGroup: Sendable {
    /// Takes commands of one length, and returns how many. An empty command comes alone.
    package typealias Submit = (UnsafeRawBufferPointer, _ each: Int, Deadline?) throws(TriremeError) -> Int

    private struct State {
        var outcomes: GroupOutcomes = GroupOutcomes()
        /// Commands that the client has taken or refused.
        var offered: Int = 0
        /// Those that it has taken, and that have no outcome.
        var inFlight: RangeSet<Int> = RangeSet()
        var isOver: Bool = false
        var timesOutAt: UInt64 = .max
        var waiter: UnsafeContinuation<Void, Never>?
    }

    private static let late: Sentence = "no reply came within the timeout"
    private static let timers: DispatchQueue = DispatchQueue(label: "trireme-timeouts")

    private let commands: ByteList
    private let deadline: Deadline?
    private let state: Mutex<State> = Mutex(State())

    package init(_ commands: ByteList, deadline: Deadline?) { (self.commands, self.deadline) = (commands, deadline) }

    /// - Parameter start: hands the group to a ``GroupQueue``.
    package func outcomes(timeout: Duration?, start: (CommandGroup) -> Void) async -> GroupOutcomes {
        if commands.count == 0 || timeout.map({ $0 <= .zero }) == true { abandon(Self.late) }
        if let timeout { state.withLock { $0.timesOutAt = monotonicNanoseconds() + timeout.wholeNanoseconds } }
        let timer = timeout.map(startTimer)
        defer { timer?.cancel() }
        await withTaskCancellationHandler {
            await withUnsafeContinuation { waiter in
                let isOver = state.withLock { state in
                    if !state.isOver { state.waiter = waiter }
                    return state.isOver
                }
                if isOver { waiter.resume() } else { start(self) }
            }
        } onCancel: {
            abandon("\(.cancelled)")
        }
        var outcomes = state.withLock { exchange(&$0.outcomes, with: GroupOutcomes()) }
        outcomes.failures.sort { $0.index < $1.index }
        return outcomes
    }

    /// A sleeping task would not do: a cancelled one keeps its memory until its time is up, and a busy pool of tasks runs it late.
    private func startTimer(_ timeout: Duration) -> any DispatchSourceTimer {
        let timer = DispatchSource.makeTimerSource(queue: Self.timers)
        timer.setEventHandler { [weak self] in self?.abandon(Self.late) }
        timer.schedule(deadline: .now() + .nanoseconds(Int(clamping: timeout.wholeNanoseconds)))
        timer.activate()
        return timer
    }

    /// Fails the commands that no client has taken.
    package func refuse(_ error: TriremeError) { change { refuseRest(error, in: &$0) } }

    /// Fails all commands if none has left and the timeout comes before this time. Returns how many it has failed.
    func refuse(ifDueBefore time: UInt64) -> Int {
        var count: Int = 0
        change { state in
            guard state.offered == 0, state.timesOutAt < time else { return }
            count = commands.count
            refuseRest(.commandWouldBeLate, in: &state)
        }
        return count
    }

    var isOver: Bool { state.withLock { $0.isOver } }

    /// Submits commands until the client is overloaded. Returns whether none is left.
    ///
    /// - Parameter taken: gets the indexes of those whose outcomes will come.
    func offer(to submit: Submit, taken: (Range<Int>) -> Void) -> Bool {
        var isDone = true
        change { state in
            var begun = state.offered
            func noteTaken(before end: Int) {
                guard begun < end else { return }
                state.inFlight.insert(contentsOf: begun..<end)
                taken(begun..<end)
            }
            defer { noteTaken(before: state.offered) }
            commands.bytes.withUnsafeBytes { bytes in
                while case let first = state.offered, first < commands.count, isDone {
                    do throws(TriremeError) {
                        let run = UnsafeRawBufferPointer(rebasing: bytes[commands.run(from: first)])
                        state.offered += try submit(run, commands.range(of: first).count, deadline)
                    } catch {
                        isDone = error.code != .overloaded
                        guard isDone else { return }
                        state.outcomes.failures.append((first, error))
                        noteTaken(before: first)
                        (state.offered, begun) = (first + 1, first + 1)
                    }
                }
            }
        }
        return isDone
    }

    /// Adds the outcomes of the commands in flight before an index.
    func add(_ replies: ByteList, _ failures: [GroupOutcomes.Failure], at position: CommandPosition?, before end: Int) {
        change { state in
            state.outcomes.replies.append(replies)
            state.outcomes.failures += failures
            if let position { state.outcomes.position = max(position, state.outcomes.position ?? position) }
            state.inFlight.remove(contentsOf: 0..<end)
        }
    }

    private func abandon(_ reason: Sentence) {
        change { state in
            let unknown = TriremeError(
                .outcomeUnknown, reason + ": the command may have been executed, or may be later")
            state.outcomes.failures += exchange(&state.inFlight, with: RangeSet()).ranges.joined().map { ($0, unknown) }
            refuseRest(TriremeError(.notSubmitted, reason + ": the command was not executed"), in: &state)
        }
    }

    private func refuseRest(_ error: TriremeError, in state: inout State) {
        state.outcomes.failures += (exchange(&state.offered, with: commands.count)..<commands.count).map { ($0, error) }
    }

    /// Does nothing once each command has its outcome.
    private func change(_ body: (inout State) -> Void) {
        let waiter = state.withLock { state -> UnsafeContinuation<Void, Never>? in
            guard !state.isOver else { return nil }
            body(&state)
            state.isOver = state.offered == commands.count && state.inFlight.isEmpty
            return state.isOver ? state.waiter.take() : nil
        }
        waiter?.resume()
    }
}
