// The subscriptions of one connection: a task reads each feed, and the listener's thread sends what they have read.
import Synchronization
import Trireme
import TriremeClientProtocol

/// The tasks share one buffer. An entry stays in the replica's memory until that has room, so a client that does not read costs one entry.
final class FeedSender: Sendable {
    private struct State: @unchecked Sendable {
        let messages: StreamBuffer = StreamBuffer()
        /// The feeds that have ended after their entries in `messages`.
        var ends: [(id: UInt64, error: TriremeError)] = []
        var waiters: [CheckedContinuation<Void, Never>] = []
        var tasks: [UInt64: (task: Task<Void, Never>, request: TimeRequest)] = [:]
    }
    /// An entry's bytes, which stay in place until the feed reads on.
    private struct InPlace: @unchecked Sendable { let bytes: UnsafeRawBufferPointer }

    private static let bytesMaximum: Int = 128 << 10

    private let state: Mutex<State> = Mutex(State())
    private let onNews: @Sendable () -> Void

    /// - Parameter onNews: called when there is something to take where nothing was.
    init(onNews: @escaping @Sendable () -> Void) { self.onNews = onNews }

    // MARK: The listener's thread

    var byteCount: Int { state.withLock { $0.messages.count } }

    /// - Returns: for a start at the newest or the oldest entry, the position after which that is.
    func subscribe(id: UInt64, to kind: FeedKind, from start: FeedStart, of replica: Replica) throws(Malformed)
        -> FeedPosition?
    {
        guard state.withLock({ $0.tasks[id] == nil && $0.tasks.count < ClientProtocol.subscriptionsMaximum }) else {
            throw Malformed(
                "a connection has \(ClientProtocol.subscriptionsMaximum) subscriptions at most, each with an id of its own"
            )
        }
        let (feed, origin) = replica.feed(kind, from: start) { bytes, _, _ in InPlace(bytes: bytes) }
        let request = TimeRequest(to: replica)
        let task = Task { await self.follow(feed, id: id, request) }
        state.withLock { $0.tasks[id] = (task, request) }
        return origin
    }

    /// It does nothing for a subscription that has ended.
    func ask(id: UInt64, beyond time: UInt64) { state.withLock { $0.tasks[id] }?.request.ask(beyond: time) }

    func unsubscribe(id: UInt64) {
        let ended = state.withLock { $0.tasks.removeValue(forKey: id) }
        ended?.task.cancel()
        ended?.request.cancel()
        resumeAll()
    }
    func unsubscribeAll() { for id in state.withLock({ Array($0.tasks.keys) }) { unsubscribe(id: id) } }

    /// Moves the entries to a connection's output. Returns the feeds that have ended.
    func drain(into output: StreamBuffer) -> [(id: UInt64, error: TriremeError)] {
        defer { resumeAll() }
        return state.withLock { state in
            output.append(state.messages.bytes)
            state.messages.removeFirst(state.messages.count)
            state.messages.shrink(tolerated: 4 * Self.bytesMaximum)
            return exchange(&state.ends, with: [])
        }
    }

    private func resumeAll() { for waiter in state.withLock({ exchange(&$0.waiters, with: []) }) { waiter.resume() } }

    // MARK: The tasks

    private func follow(_ feed: Feed<InPlace>, id: UInt64, _ request: TimeRequest) async {
        var entries = feed.makeAsyncIterator()
        do {
            while let (entry, passed) = try await request.next(of: &entries) {
                // One task writes both, so a mark follows all entries before its time ◆.
                while let entry, !Task.isCancelled, !write(Self.message(entry, id: id)) { await waitForRoom() }
                while let passed, !Task.isCancelled, !write(.passed(id: id, time: passed)) { await waitForRoom() }
                while let time = writeReady(of: &entries.pass, id: id) {
                    let passed: UInt64? = request.answer(at: time)
                    while let passed, !Task.isCancelled, !write(.passed(id: id, time: passed)) { await waitForRoom() }
                }
            }
        } catch {
            state.withLock { $0.ends.append((id, error)) }
            onNews()
        }
    }

    private static func message(_ entry: FeedEntry<InPlace>, id: UInt64) -> ReplicaMessage {
        let entry = FeedEntry(
            position: entry.position, timestamp: entry.timestamp, session: entry.session, version: entry.version,
            value: entry.value.bytes)
        return .entry(id: id, entry)
    }

    /// Returns whether there was room.
    private func write(_ message: ReplicaMessage) -> Bool {
        let before = state.withLock { state in
            let before = state.messages.count
            if before < Self.bytesMaximum { message.write(to: state.messages) }
            return before
        }
        if before == 0 { onNews() }
        return before < Self.bytesMaximum
    }

    /// Writes entries that need no waiting, under one lock. Returns the last one's time; `nil` if there was none, or no room.
    private func writeReady(of pass: inout FeedPass, id: UInt64) -> UInt64? {
        var time: UInt64?
        let wasEmpty: Bool = state.withLock { state in
            let (messages, before): (StreamBuffer, Int) = (state.messages, state.messages.count)
            // In parts, so that other feeds and the listener's thread get their turns.
            let end: Int = min(before + Self.bytesMaximum / 2, Self.bytesMaximum)
            guard before < end else { return false }
            pass.visitReady { entry in
                EntryMessage.write(entry, id: id, to: messages)
                time = entry.timestamp
                return messages.count < end
            }
            return before == 0
        }
        if wasEmpty, time != nil { onNews() }
        return time
    }

    private func waitForRoom() async {
        await withCheckedContinuation { waiter in
            let waits = state.withLock { state in
                let waits = state.messages.count >= Self.bytesMaximum && !Task.isCancelled
                if waits { state.waiters.append(waiter) }
                return waits
            }
            if !waits { waiter.resume() }
        }
    }
}
