// All subscriptions of a routing client. The client's thread.
import CTriremeAPI
import Trireme

final class Merges {
    private let ends: ShardEnds
    private let copier: PollCopier = PollCopier()
    /// Those whose outcome was not polled.
    private var running: [MergedSubscription] = []
    /// Of those whose outcome came with the last poll, since their last entries may have come with it.
    private var lastCursors: [UInt64: ShardCursor] = [:]
    private var tags: UInt64 = 0

    init(_ ends: ShardEnds) { self.ends = ends }

    var count: Int { running.count }

    func subscribe(_ request: Subscription) throws(TriremeError) {
        guard !running.contains(where: { $0.tag == request.tag && $0.outcome == nil }) else {
            throw .argument("a subscription has the tag \(request.tag) already; choose another one")
        }
        let subscription = try MergedSubscription(request, ends) { [unowned self] in
            tags += 1
            return tags
        }
        running.append(subscription)
    }
    func unsubscribe(tag: UInt64) { for subscription in running where subscription.tag == tag { subscription.end() } }

    /// Returns the outcomes of all.
    func close() -> [KeptCompletion] {
        for subscription in running {
            subscription.end()
            lastCursors[subscription.tag] = subscription.cursor
        }
        return exchange(&running, with: []).compactMap(\.outcome)
    }

    func cursor(tag: UInt64) -> ShardCursor? { lastCursors[tag] ?? running.first { $0.tag == tag }?.cursor }
    func beginPoll() { if !lastCursors.isEmpty { lastCursors = [:] } }

    /// Takes the news of the shards.
    func receive(noteRemoval: (_ shard: Int) -> Void) {
        ends.serve(.feeds) { place, end in
            let polled = copier.poll { end.poll(into: &$0, timeout: .zero) }
            if end.isOfRemovedShard { noteRemoval(ends.map.shards[place].id) }
            for subscription in running { subscription.take(polled, from: ends.map.shards[place].id, end) }
            return polled.count == PollCopier.capacity
        }
    }

    /// - Parameter entries: false hands out only the outcomes of those that have ended.
    func deliver(limit: Int, entries: Bool, into completions: inout Completions) {
        var (left, place) = (limit, 0)
        while left > 0, place < running.count {
            let subscription = running[place]
            if entries { left -= subscription.deliver(limit: left, into: &completions) }
            guard left > 0, let outcome = subscription.outcome else {
                place += 1
                continue
            }
            completions.append(outcome)
            lastCursors[subscription.tag] = subscription.cursor
            running.remove(at: place)
            left -= 1
        }
        // Those that got no room come first next time. An outcome stays before a new subscription with its tag.
        if left == 0, running.allSatisfy({ $0.outcome == nil }) {
            running = Array(running[place...] + running[..<place])
        }
    }
}
