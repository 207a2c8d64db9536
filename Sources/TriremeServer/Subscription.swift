// One remote subscription: a task reads the feed, and the listener's thread sends what it has read.
import Synchronization
import Trireme
import TriremeProtocol

/// The task waits while the thread has not taken its entries, so a client that does not read costs little memory.
final class Subscription: Sendable {
    private struct State: @unchecked Sendable {
        let messages: StreamBuffer = StreamBuffer()
        var end: TriremeError?
        var waiter: CheckedContinuation<Void, Never>?
        var task: Task<Void, Never>?
    }

    private static let bytesMaximum: Int = 65_536

    private let id: UInt64
    private let state: Mutex<State> = Mutex(State())
    private let onNews: @Sendable () -> Void

    /// - Parameter onNews: called when there is something to take where nothing was.
    init(id: UInt64, _ kind: FeedKind, _ start: FeedStart, of replica: Replica, onNews: @escaping @Sendable () -> Void)
    {
        (self.id, self.onNews) = (id, onNews)
        let after = start.kind == .newest ? replica.feedBounds(of: kind)?.newest : start.position
        let feed = kind == .events ? replica.events(after: after) : replica.commands(after: after)
        // The client goes on after this position if the replica fails before the first entry.
        if let after, start.kind == .newest { _ = write(.subscribed(id: id, after: after)) }
        let isFromOldest = start.kind == .oldestKept || (start.kind == .newest && after == nil)
        let task = Task { await self.follow(isFromOldest ? feed.fromOldestKept() : feed) }
        state.withLock { $0.task = task }
    }

    private func follow(_ feed: Feed<[UInt8]>) async {
        do {
            for try await entry in feed {
                let hasRoom = entry.value.withUnsafeBytes {
                    write(
                        .entry(
                            id: id,
                            FeedEntry(
                                position: entry.position, timestamp: entry.timestamp, session: entry.session,
                                version: entry.version, value: $0)))
                }
                if !hasRoom { await waitForRoom() }
            }
        } catch {
            state.withLock { $0.end = error }
            onNews()
        }
    }

    /// Returns whether there is room for more.
    private func write(_ message: ReplicaMessage) -> Bool {
        let (wasEmpty, count) = state.withLock { state in
            let wasEmpty = state.messages.isEmpty
            message.write(to: state.messages)
            return (wasEmpty, state.messages.count)
        }
        if wasEmpty { onNews() }
        return count < Self.bytesMaximum
    }

    private func waitForRoom() async {
        await withCheckedContinuation { waiter in
            let waits = state.withLock { state in
                if !state.messages.isEmpty, !Task.isCancelled { state.waiter = waiter }
                return state.waiter != nil
            }
            if !waits { waiter.resume() }
        }
    }

    /// Moves the entries to a connection's output. Returns why the feed has ended, if it has.
    func drain(into output: StreamBuffer) -> TriremeError? {
        let (waiter, end) = state.withLock { state in
            output.append(state.messages.bytes)
            let wasLarge = state.messages.count > 4 * Self.bytesMaximum
            state.messages.removeFirst(state.messages.count)
            if wasLarge { state.messages.shrink() }
            return (state.waiter.take(), state.end)
        }
        waiter?.resume()
        return end
    }

    func cancel() {
        state.withLock { $0.task.take() }?.cancel()
        state.withLock { $0.waiter.take() }?.resume()
    }
}
