// A client's subscriptions, and where each one goes on at another replica. Pure.
import TriremeClientProtocol

/// What a merge has to know of a subscription beside its entries.
package struct FeedProgress: Equatable, Sendable {
    /// For a start at the newest or the oldest entry: the position after which that was.
    package var origin: FeedPosition?
    /// No entry that is still to come has an earlier time.
    package var passed: UInt64 = 0

    package init(origin: FeedPosition? = nil) { self.origin = origin }
}

struct Subscriptions {
    private struct Subscription {
        let tag: UInt64
        let feed: FeedKind
        var start: FeedStart
        var isSent: Bool = false
        var progress: FeedProgress = FeedProgress()
        /// The time that the subscription has to pass, and whether the present connection knows that.
        var awaited: (time: UInt64, isSent: Bool)?
        /// What it had passed before it had a position. Another replica may keep older entries, which must not follow that mark.
        var floor: UInt64 = 0
        /// Set while replicas say that its next entry is gone: which ones, how often, and the error of the one that keeps most.
        var search: (refusers: Set<Endpoint?>, refusals: Int, best: TriremeError)?

        mutating func advance(to position: FeedPosition, time: UInt64) -> UInt64? {
            (start, search) = (.after(position), nil)
            return time < floor ? nil : tag
        }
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

    mutating func begin(_ id: UInt64, after position: FeedPosition) {
        all[id]?.start = .after(position)
        all[id]?.progress.origin = position
    }
    /// The subscription has everything up to an entry. Returns its tag, if the caller is to get that entry.
    mutating func advance(_ id: UInt64, to position: FeedPosition, time: UInt64) -> UInt64? {
        // Most clients have one subscription, which needs no hashing.
        guard let place = all.count == 1 && all.keys.first == id ? all.startIndex : all.index(forKey: id) else {
            return nil
        }
        return all.values[place].advance(to: position, time: time)
    }

    func progress(tag: UInt64) -> FeedProgress? { all.values.first { $0.tag == tag }?.progress }
    mutating func ask(tag: UInt64, beyond time: UInt64) {
        guard let (id, known) = all.first(where: { $0.value.tag == tag }), known.progress.passed <= time,
            known.awaited?.time != time
        else { return }
        all[id]?.awaited = (time, false)
        hasUnsent = true
    }
    /// Returns whether the subscription runs.
    mutating func pass(_ id: UInt64, time: UInt64) -> Bool {
        guard var subscription = all[id] else { return false }
        subscription.progress.passed = max(subscription.progress.passed, time)
        if let awaited = subscription.awaited, time > awaited.time { subscription.awaited = nil }
        if [.oldestKept, .newest].contains(subscription.start.kind) {
            subscription.floor = subscription.progress.passed
        }
        all[id] = subscription
        return true
    }

    /// A replica has trimmed its next entry. Returns the error with which it ends; `nil` while one of so many replicas may have the entry.
    mutating func noteTrimmed(_ id: UInt64, _ error: TriremeError, by replica: Endpoint?, of replicas: Int)
        -> TriremeError?
    {
        guard all[id] != nil else { return error }
        var search = all[id]?.search ?? ([], 0, error)
        let slots = [error, search.best].map { ($0.cause as? TrimmedFeed)?.oldest.slot ?? .max }
        if slots[0] < slots[1] { search.best = error }
        search.refusers.insert(replica)
        search.refusals += 1
        all[id]?.search = search
        // A second round finds a replica that was not ready. One that is down must not keep the consumer waiting.
        return search.refusers.count < replicas && search.refusals < 2 * replicas ? nil : search.best
    }

    /// The replica has ended it. Returns its tag.
    mutating func remove(_ id: UInt64) -> UInt64? { all.removeValue(forKey: id)?.tag }

    mutating func write(to output: StreamBuffer) {
        for id in exchange(&toCancel, with: []) { ClientMessage.unsubscribe(id: id).write(to: output) }
        guard exchange(&hasUnsent, with: false) else { return }
        for (id, subscription) in all.sorted(by: { $0.key < $1.key }) {
            if !subscription.isSent {
                ClientMessage.subscribe(id: id, subscription.feed, subscription.start).write(to: output)
            }
            // A new connection knows nothing of the request.
            if let awaited = subscription.awaited, !awaited.isSent || !subscription.isSent {
                ClientMessage.awaitTime(id: id, time: awaited.time).write(to: output)
            }
            all[id]?.isSent = true
            all[id]?.awaited?.isSent = true
        }
    }

    mutating func disconnect() {
        for id in all.keys { all[id]?.isSent = false }
        (toCancel, hasUnsent) = ([], true)
    }
}
