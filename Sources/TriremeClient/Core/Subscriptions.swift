// A client's subscriptions, and where each one goes on at another replica. Pure.
import TriremeProtocol

struct Subscriptions {
    private struct Subscription {
        let tag: UInt64
        let feed: FeedKind
        var start: FeedStart
        var isSent: Bool = false
    }

    /// By the id in the protocol. No id is used twice, so late entries of one that has ended find nothing.
    private var all: [UInt64: Subscription] = [:]
    private var nextID: UInt64 = 0
    private var toCancel: [UInt64] = []
    private var hasUnsent: Bool = false

    var count: Int { all.count }

    mutating func add(_ feed: FeedKind, from start: FeedStart, tag: UInt64) throws(TriremeError) {
        guard all.count < ClientProtocol.subscriptionsMaximum else {
            throw TriremeError(
                .invalidArgument,
                "the client has \(all.count) subscriptions, which is the most: end one, or take another client")
        }
        guard !all.values.contains(where: { $0.tag == tag }) else {
            throw TriremeError(.invalidArgument, "another subscription has the tag \(tag): give each one its own")
        }
        all[nextID] = Subscription(tag: tag, feed: feed, start: start)
        (nextID, hasUnsent) = (nextID + 1, true)
    }

    /// Returns whether there was one with this tag.
    mutating func cancel(tag: UInt64) -> Bool {
        guard let (id, subscription) = all.first(where: { $0.value.tag == tag }) else { return false }
        all[id] = nil
        if subscription.isSent { toCancel.append(id) }
        return true
    }
    var tags: [UInt64] { all.sorted { $0.key < $1.key }.map(\.value.tag) }

    /// The subscription has everything up to this position. Returns its tag.
    mutating func advance(_ id: UInt64, to position: FeedPosition) -> UInt64? {
        guard let place = all.index(forKey: id) else { return nil }
        all.values[place].start = .after(position)
        return all.values[place].tag
    }
    /// The replica has ended it. Returns its tag.
    mutating func remove(_ id: UInt64) -> UInt64? { all.removeValue(forKey: id)?.tag }

    mutating func write(to output: StreamBuffer) {
        for id in exchange(&toCancel, with: []) { ClientMessage.unsubscribe(id: id).write(to: output) }
        guard exchange(&hasUnsent, with: false) else { return }
        for (id, subscription) in all.sorted(by: { $0.key < $1.key }) where !subscription.isSent {
            ClientMessage.subscribe(id: id, subscription.feed, subscription.start).write(to: output)
            all[id]?.isSent = true
        }
    }

    mutating func disconnect() {
        for id in all.keys { all[id]?.isSent = false }
        (toCancel, hasUnsent) = ([], true)
    }
}
