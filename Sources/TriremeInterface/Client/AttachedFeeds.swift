// The subscriptions of an attached client. A task reads each feed, and queues its entries for the client's thread.
import CTriremeInterface
import Synchronization
import Trireme
import TriremeProtocol

final class AttachedFeeds: Sendable {
    private struct State {
        var queue: [KeptCompletion] = []
        /// The entries before it are taken.
        var head: Int = 0
        var queuedBytes: Int = 0
        /// By tag. A task that finds another number than its own has been ended.
        var running: [UInt64: (number: UInt64, task: Task<Void, Never>)] = [:]
        var started: UInt64 = 0
        /// Subscriptions whose outcome was not taken.
        var outstanding: Int = 0
        var waiting: [CheckedContinuation<Void, Never>] = []

        var isFull: Bool { queuedBytes >= 1 << 20 }
        mutating func append(_ kept: KeptCompletion) {
            queue.append(kept)
            queuedBytes += kept.bytes.count + 128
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
        let (tag, feed) = (subscription.tag, feed(subscription))
        let isNew = state.withLock { state in
            guard state.running[tag] == nil else { return false }
            state.started += 1
            state.outstanding += 1
            let number = state.started
            state.running[tag] = (number, Task.detached { await self.follow(feed, tag: tag, number: number) })
            return true
        }
        guard isNew else { throw .argument("a subscription has the tag \(tag) already; choose another one") }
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

    private func feed(_ subscription: Subscription) -> Feed<[UInt8]> {
        func feed(after position: FeedPosition?) -> Feed<[UInt8]> {
            subscription.kind == .events ? replica.events(after: position) : replica.commands(after: position)
        }
        return switch subscription.start.kind {
        case .first, .after: feed(after: subscription.start.position)
        case .oldestKept: feed(after: nil).fromOldestKept()
        case .newest:
            replica.feedBounds(of: subscription.kind).map { feed(after: $0.newest) }
                ?? feed(after: nil).fromOldestKept()
        }
    }

    private func follow(_ feed: Feed<[UInt8]>, tag: UInt64, number: UInt64) async {
        do {
            for try await entry in feed {
                let isFull = state.withLock { state in
                    if state.running[tag]?.number == number {
                        state.append(KeptCompletion(entry, entry.value, tag: tag))
                    }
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
        let (task, resumed): (Task<Void, Never>?, [CheckedContinuation<Void, Never>]) = state.withLock { state in
            guard let found = state.running[tag], number ?? found.number == found.number else { return (nil, []) }
            state.running[tag] = nil
            state.append(kept)
            return (found.task, exchange(&state.waiting, with: []))
        }
        task?.cancel()
        for continuation in resumed { continuation.resume() }
        bell.ring()
    }
}
