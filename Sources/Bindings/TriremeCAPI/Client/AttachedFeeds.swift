// The subscriptions of an attached client. A task reads each feed, and queues its entries for the client's thread.
import CTriremeAPI
import Synchronization
import Trireme
import TriremeClient
import TriremeClientProtocol
import TriremeServer

final class AttachedFeeds: Sendable {
    private struct Running {
        let number: UInt64
        let task: Task<Void, Never>
        let request: TimeRequest
        var progress: FeedProgress
        /// A time mark, and how many completions had been queued before it.
        var mark: (time: UInt64, after: Int) = (0, 0)
    }
    private struct State {
        var queue: [KeptCompletion] = []
        /// The entries before it are taken.
        var head: Int = 0
        var queuedBytes: Int = 0
        /// By tag. A task that finds another number than its own has been ended.
        var running: [UInt64: Running] = [:]
        /// All completions that were ever queued.
        var queued: Int = 0
        var started: UInt64 = 0
        /// Subscriptions whose outcome was not taken.
        var outstanding: Int = 0
        var waiting: [CheckedContinuation<Void, Never>] = []

        var isFull: Bool { queuedBytes >= 1 << 20 }
        mutating func append(_ kept: KeptCompletion) {
            queue.append(kept)
            (queuedBytes, queued) = (queuedBytes + kept.footprint, queued + 1)
        }
    }
    private let state: Mutex<State> = Mutex(State())
    private let replica: Replica
    private let bell: Bell

    init(of replica: Replica, bell: Bell) {
        self.replica = replica
        self.bell = bell
    }

    var outstanding: Int { state.withLock { $0.outstanding } }

    func subscribe(_ subscription: Subscription) throws(TriremeError) {
        let (tag, kind, request) = (subscription.tag, subscription.kind, TimeRequest(to: replica))
        let (feed, origin) = replica.feed(kind, from: subscription.start) { bytes, _, _ in Array(bytes) }
        let isNew = state.withLock { state in
            guard state.running[tag] == nil else { return false }
            state.started += 1
            state.outstanding += 1
            let number = state.started
            state.running[tag] = Running(
                number: number, task: Task.detached { await self.follow(feed, request, tag: tag, number: number) },
                request: request, progress: FeedProgress(origin: origin))
            return true
        }
        guard isNew else { throw .argument("a subscription has the tag \(tag) already; choose another one") }
    }

    func ask(tag: UInt64, beyond time: UInt64) { state.withLock { $0.running[tag] }?.request.ask(beyond: time) }
    func progress(of tag: UInt64) -> FeedProgress? {
        state.withLock { state in
            guard let mark = state.running[tag]?.mark else { return nil }
            // A mark counts once the entries before it are taken.
            let taken = state.queued - (state.queue.count - state.head)
            if taken >= mark.after { state.running[tag]?.progress.passed = mark.time }
            return state.running[tag]?.progress
        }
    }

    func unsubscribe(tag: UInt64) { end(tag, number: nil, .reply(UnsafeRawBufferPointer(start: nil, count: 0))) }
    func unsubscribeAll() { for tag in state.withLock({ Array($0.running.keys) }) { unsubscribe(tag: tag) } }

    func take(limit: Int, _ body: (KeptCompletion) -> Void) {
        let resumed: [CheckedContinuation<Void, Never>] = state.withLock { state in
            let taken = state.queue[state.head...].prefix(limit)
            for kept in taken {
                body(kept)
                if kept.completion.kind != TRIREME_ENTRY { state.outstanding -= 1 }
            }
            state.head = taken.endIndex
            guard state.head == state.queue.count else { return [] }
            (state.queue, state.head, state.queuedBytes) = ([], 0, 0)
            return exchange(&state.waiting, with: [])
        }
        for continuation in resumed { continuation.resume() }
    }

    private func follow(_ feed: Feed<[UInt8]>, _ request: TimeRequest, tag: UInt64, number: UInt64) async {
        var entries = feed.makeAsyncIterator()
        do {
            while let (entry, passed) = try await request.next(of: &entries) {
                let isFull = state.withLock { state in
                    guard state.running[tag]?.number == number else { return false }
                    if let entry { state.append(KeptCompletion(entry, entry.value, tag: tag)) }
                    if let mark = passed.map({ ($0, state.queued) }) { state.running[tag]?.mark = mark }
                    return state.isFull
                }
                bell.ring()
                if isFull { await awaitRoom(tag: tag, number: number) }
            }
        } catch {
            end(tag, number: number, .refused(error))
        }
    }
    private func awaitRoom(tag: UInt64, number: UInt64) async {
        await withCheckedContinuation { continuation in
            let waits = state.withLock { state in
                guard state.isFull, state.running[tag]?.number == number else { return false }
                state.waiting.append(continuation)
                return true
            }
            if !waits { continuation.resume() }
        }
    }

    /// Queues a subscription's one outcome. Tasks that wait for room go on, so that this one's can end.
    private func end(_ tag: UInt64, number: UInt64?, _ outcome: Client.Outcome) {
        let kept = KeptCompletion(outcome, tag: tag)
        let (ended, resumed): (Running?, [CheckedContinuation<Void, Never>]) = state.withLock { state in
            guard let found = state.running[tag], number ?? found.number == found.number else { return (nil, []) }
            state.running[tag] = nil
            state.append(kept)
            return (found, exchange(&state.waiting, with: []))
        }
        ended?.task.cancel()
        ended?.request.cancel()
        for continuation in resumed { continuation.resume() }
        bell.ring()
    }
}
