// A merging subscriber's request to be told when one feed has passed a time. Any thread.
import Synchronization

/// While a request is open, one task makes the replica's order go beyond its time.
package final class TimeRequest: Sendable {
    private struct State {
        var time: UInt64?
        var task: Task<Void, Never>?
        var refusal: TriremeError?
    }
    private static let pause: Duration = .milliseconds(50)

    private let replica: Replica
    private let refusals: [TriremeError.Code]
    private let state: Mutex<State> = Mutex(State())

    /// - Parameter refusals: the errors of an empty batch with which the feed ends. After all others the request tries again.
    package init(to replica: Replica, failingOn refusals: [TriremeError.Code] = []) {
        (self.replica, self.refusals) = (replica, refusals)
    }

    /// It replaces an open request, since a merge may learn of an earlier entry.
    package func ask(beyond time: UInt64) {
        let former: Task<Void, Never>? = state.withLock { state in
            guard exchange(&state.time, with: time) != time else { return nil }
            guard state.task == nil else { return state.task }
            begin(&state)
            return nil
        }
        former?.cancel()
    }

    /// The next task begins when this one has ended, so tasks do not pile up behind a client that asks fast.
    private func begin(_ state: inout State) {
        guard let time = state.time, !replica.hasEnded else {
            state.task = nil
            return
        }
        state.task = Task {
            await self.advance(beyond: time)
            self.state.withLock { self.begin(&$0) }
        }
    }

    /// The feed's next entry, or the answer to the request, or both; `nil` when the task is cancelled.
    ///
    /// The answer is a time that the feed has passed. It holds after the entry.
    ///
    /// - Parameter waits: `false` to return at the end of the feed.
    package func next<Value>(of feed: inout Feed<Value>.AsyncIterator, waits: Bool = true) async throws(TriremeError)
        -> (entry: FeedEntry<Value>?, passed: UInt64?)?
    {
        let entry = try await feed.next(isolation: nil) { [self] passed in
            !waits || state.withLock { passed > $0.time ?? .max || $0.refusal != nil }
        }
        guard !Task.isCancelled else { return nil }
        if entry == nil, let refusal = state.withLock({ $0.refusal }) { throw refusal }
        return (entry, answer(at: entry?.timestamp ?? feed.passedTime))
    }

    /// The feed has passed this time. Returns it if that ends the request.
    package func answer(at passed: UInt64) -> UInt64? {
        state.withLock { state in
            guard passed > state.time ?? .max else { return nil }
            state.time = nil
            return passed
        }
    }

    package func cancel() {
        state.withLock { state in
            state.time = nil
            return state.task
        }?.cancel()
    }

    /// It goes on until the request is answered, since a snapshot that is installed meanwhile takes the passed time back.
    private func advance(beyond time: UInt64) async {
        while !Task.isCancelled, !replica.hasEnded, state.withLock({ $0.time == time }) {
            do { try await replica.advanceFeeds(beyond: time) } catch {
                // As any feed does, it waits while the shard cannot order. If the replica has ended, the feed says so.
                if refusals.contains(error.code) { state.withLock { $0.refusal = error } }
            }
            replica.wakeFeeds()
            try? await Task.sleep(for: Self.pause)
        }
    }
}
