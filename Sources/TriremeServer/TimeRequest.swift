// A merging subscriber's request to be told when one feed has passed a time. Any thread.
import Synchronization
import Trireme

/// While a request is open, one task makes the replica's order go beyond its time.
package final class TimeRequest: Sendable {
    private struct State {
        var time: UInt64?
        var task: Task<Void, Never>?
        var isAdvancing: Bool = false
    }
    private static let pause: Duration = .milliseconds(50)

    private let replica: Replica
    private let state: Mutex<State> = Mutex(State())

    package init(to replica: Replica) { self.replica = replica }

    /// Of two open requests the later time counts.
    package func ask(beyond time: UInt64) {
        state.withLock { state in
            state.time = max(state.time ?? 0, time)
            if !exchange(&state.isAdvancing, with: true) { state.task = Task { await self.advance() } }
        }
    }

    /// The feed's next entry, or the answer to the request, or both; `nil` when the task is cancelled.
    ///
    /// The answer is a time that the feed has passed. It holds after the entry.
    package func next<Value>(of feed: inout Feed<Value>.AsyncIterator) async throws(TriremeError)
        -> (entry: FeedEntry<Value>?, passed: UInt64?)?
    {
        let entry = try await feed.next(isolation: nil) { [self] passed in state.withLock { passed > $0.time ?? .max } }
        guard !Task.isCancelled else { return nil }
        let passed = entry?.timestamp ?? feed.passedTime
        return state.withLock { state in
            guard passed > state.time ?? .max else { return (entry, nil) }
            state.time = nil
            return (entry, passed)
        }
    }

    package func cancel() { state.withLock { $0.task.take() }?.cancel() }

    private func advance() async {
        var reached: UInt64?
        while !Task.isCancelled, !replica.hasEnded, let time = nextTime(after: reached) {
            do {
                try await replica.advanceFeeds(beyond: time)
                reached = time
                replica.wakeFeeds()
            } catch {
                // The replica may not know the cluster version yet. If it has stopped, the feed says so.
                try? await Task.sleep(for: Self.pause)
            }
        }
    }

    private func nextTime(after reached: UInt64?) -> UInt64? {
        state.withLock { state in
            state.isAdvancing = state.time != nil && state.time != reached
            return state.isAdvancing ? state.time : nil
        }
    }
}
