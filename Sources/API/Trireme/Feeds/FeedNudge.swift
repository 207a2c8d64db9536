// Moves the order's time on in a shard that has no commands, for consumers that merge it with others.
import Synchronization

/// All callers share one empty batch in flight, so there is no rate to choose.
final class FeedNudge: Sendable {
    /// The longest sleep for a clock that is behind.
    private static var pause: Duration { .milliseconds(100) }
    /// A shorter sleep would take longer than a commit.
    private static var leastSleepMicroseconds: UInt64 { 1_000 }

    private let inFlight: Mutex<Task<TriremeError?, Never>?> = Mutex(nil)

    func advance(_ replica: Replica, beyond time: UInt64) async throws(TriremeError) {
        while replica.host.feeds.board.passedTime <= time, !Task.isCancelled {
            // No batch gets beyond the time before this shard's clocks do.
            if let now = replica.agreedTime, time > now &+ Self.leastSleepMicroseconds {
                try? await Task.sleep(for: min(.microseconds(time - now), Self.pause))
            }
            if let error = await shared(at: replica).value { throw error }
        }
    }

    private func shared(at replica: Replica) -> Task<TriremeError?, Never> {
        inFlight.withLock { task in
            let running =
                task
                ?? Task {
                    defer { inFlight.withLock { $0 = nil } }
                    do throws(TriremeError) {
                        try await replica.orderNothing(timeout: .seconds(1))
                        return nil
                    } catch {
                        return error
                    }
                }
            task = running
            return running
        }
    }
}
