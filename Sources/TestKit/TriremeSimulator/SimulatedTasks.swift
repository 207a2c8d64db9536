// Runs Swift tasks on the simulator's thread, in the order in which they become ready, and with a clock that moves only when it is told to.
import TriremeCore
import TriremeTyped

/// One thread uses it, and runs all its tasks.
package final class SimulatedTasks: TaskWorld, @unchecked Sendable {
    /// Resumes its task once: with an answer, or with `nil` at its timeout or its cancellation.
    private final class Wait<Value: Sendable>: @unchecked Sendable {
        var caller: UnsafeContinuation<Value?, Never>?
        func end(with value: Value?) { caller.take()?.resume(returning: value) }
    }

    package private(set) var now: ContinuousClock.Instant = .now
    package var wallClock: UInt64 = 0
    private var dice: CoreRandom
    private var ready: [UnownedJob] = []
    private var alarms: [(due: ContinuousClock.Instant, ring: () -> Void)] = []

    package init(seed: UInt64) { dice = CoreRandom(seed: seed) }

    package func enqueue(_ job: consuming ExecutorJob) { ready.append(UnownedJob(job)) }
    package func random() -> UInt64 { dice.next() }

    package func sleep(for duration: Duration) async throws {
        let _: Bool? = await wait(atMost: duration) { _ in }
        try Task.checkCancellation()
    }

    /// - Parameter begin: gets the function that gives the answer.
    package func wait<Value: Sendable>(atMost timeout: Duration?, begin: (@escaping (Value) -> Void) -> Void) async
        -> Value?
    {
        guard !Task.isCancelled else { return nil }
        let wait = Wait<Value>()
        return await withTaskCancellationHandler {
            await withUnsafeContinuation { caller in
                wait.caller = caller
                if let timeout { alarms.append((now + timeout, { wait.end(with: nil) })) }
                begin { wait.end(with: $0) }
            }
        } onCancel: {
            wait.end(with: nil)
        }
    }

    /// Returns when all tasks wait.
    package func run() { while !ready.isEmpty { ready.removeFirst().runSynchronously(on: asUnownedTaskExecutor()) } }

    /// The time jumps, as it does for a process that was paused.
    package func pass(_ duration: Duration) {
        now += duration
        let due = alarms.filter { $0.due <= now }
        alarms.removeAll { $0.due <= now }
        for alarm in due { alarm.ring() }
    }

    /// How long it is until the next sleep or timeout ends.
    package var nextAlarm: Duration? { alarms.lazy.map(\.due).min().map { $0 - now } }

    /// Lets every wait time out, until no task is left. Their links have to fail by then.
    package func runToEnd() {
        run()
        while !alarms.isEmpty {
            pass(.seconds(60))
            run()
        }
    }
}
