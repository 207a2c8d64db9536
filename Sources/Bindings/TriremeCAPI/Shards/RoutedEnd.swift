// A client that sends each request to the shard of its key, and merges subscriptions. The client's thread.
import CTriremeAPI
import Synchronization
import Trireme
import TriremeClient
import TriremeClientProtocol

final class RoutedEnd: ClientEnd {
    private let epoll: Epoll
    private let bell: Bell
    private let make: ShardEnds.Make
    /// Of a remote client. The shards of an attached one are written in C, and never move.
    private let moved: MovedRequests?
    private var hostMap: (() -> ShardMap)?
    /// Until the map has come: the client that asks for it, and since when.
    private var lookup: (client: RemoteClient, since: ContinuousClock.Instant, timeout: Duration?)?
    @exclusivity(unchecked) private var shards: (ends: ShardEnds, merges: Merges)?
    private let isWoken: Atomic<Bool> = Atomic(false)
    /// A request was refused as `overloaded`, so whatever may have made room ends a poll's wait.
    @exclusivity(unchecked) private var wantsRoom: Bool = false

    /// - Parameter map: gives that of the client's host.
    init(following map: @escaping () -> ShardMap, make: @escaping ShardEnds.Make) throws(TriremeError) {
        hostMap = map
        (epoll, bell, self.make, moved) = (try Epoll(), try Bell(), make, nil)
        try epoll.add(bell.descriptor)
        adopt(map())
    }
    /// Asks the cluster for its map.
    init(_ settings: RemoteSettings) throws(TriremeError) {
        let epoll = try Epoll()
        let moved = MovedRequests(settings, epoll)
        (self.epoll, bell, self.moved) = (epoll, try Bell(), moved)
        make = { (shard, map, _) throws(TriremeError) in
            var own = settings.guided(by: map).ofShard(shard)
            own.claimsRanges = settings.schema != nil
            return try RemoteEnd(own) { moved.add($0, from: shard.id) }
        }
        let client = try RemoteClient(settings, wantsMap: true)
        for descriptor in [bell.descriptor, try client.descriptor] { try epoll.add(descriptor) }
        lookup = (client, .now, settings.timeout)
    }

    var waitsLocally: Bool { hostMap != nil }
    var descriptor: Int32 { epoll.descriptor }
    var outstanding: Int {
        guard let (ends, merges) = shards else { return 0 }
        return ends.made(for: .requests).reduce(merges.count + (moved?.count ?? 0)) { $0 + $1.outstanding }
    }
    var session: trireme_session {
        trireme_session(cluster: shards.map { trireme_cluster($0.ends.map.cluster) } ?? trireme_cluster(), number: 0)
    }

    // MARK: The map

    private func adopt(_ map: ShardMap) {
        let ends = ShardEnds(map, epoll, make: make)
        moved?.learn(map)
        (shards, lookup) = ((ends, Merges(ends)), nil)
    }

    func waitUntilConnected(timeout: Duration?) throws(TriremeError) {
        guard let client = lookup?.client else { return }
        try client.connect(timeout: timeout ?? RemoteEnd.forever)
        client.map.map(adopt)
    }

    /// Throws `overloaded` while the map has not come.
    @inline(__always) func known() throws(TriremeError) -> (ends: ShardEnds, merges: Merges) {
        if let shards { return shards }
        return try askForMap()
    }
    private func askForMap() throws(TriremeError) -> (ends: ShardEnds, merges: Merges) {
        if let (client, since, timeout) = lookup {
            if try client.connects(within: .zero) { client.map.map(adopt) }
            if shards == nil, let timeout, .now - since >= timeout {
                lookup?.since = .now
                throw client.timedOut(after: timeout)
            }
        }
        if let shards { return shards }
        wantsRoom = true
        throw TriremeError(.overloaded, "the client has not got the shard map yet: poll, and try again")
    }

    // MARK: Requests

    /// Gives each row of requests that share a shard to that shard's client.
    ///
    /// - Parameter body: gets the client, and the index after the row.
    @inline(__always)
    private func route(
        _ keys: UnsafeBufferPointer<trireme_bytes>, taken: inout Int,
        _ body: (any ShardEnd, _ until: Int, _ taken: inout Int) throws(TriremeError) -> Void
    ) throws(TriremeError) {
        let ends = try known().ends
        func place(_ index: Int) throws(TriremeError) -> Int {
            ends.map.place(ofRange: KeyRange.of(try bytes(keys[index].data, keys[index].length, of: "a key")))
        }
        var next: Int?
        while taken < keys.count {
            let row: Int
            if let next { row = next } else { row = try place(taken) }
            var until = taken
            // A wrong key ends the row, and is reported once the requests before it are taken.
            repeat {
                until += 1
                next = until < keys.count ? try? place(until) : nil
            } while next == row
            try noting { () throws(TriremeError) in try body(end(at: row, of: ends), until, &taken) }
        }
    }

    func submit(_ commands: SizedArray<trireme_command>, keys: UnsafeBufferPointer<trireme_bytes>, taken: inout Int)
        throws(TriremeError)
    {
        try route(keys, taken: &taken) { (end, until, taken) throws(TriremeError) in
            guard moved != nil, let end = end as? RemoteEnd else {
                return try end.submit(commands.prefix(until), taken: &taken)
            }
            try end.submit(commands.prefix(until), keys: keys, taken: &taken)
        }
    }

    func read(_ queries: SizedArray<trireme_query>, keys: UnsafeBufferPointer<trireme_bytes>, taken: inout Int)
        throws(TriremeError)
    {
        try route(keys, taken: &taken) { (end, until, taken) throws(TriremeError) in
            guard let moved, let end = end as? RemoteEnd else {
                return try end.read(queries.prefix(until), taken: &taken)
            }
            let ends: ShardEnds = try known().ends
            try end.read(queries.prefix(until), keys: keys, taken: &taken) {
                moved.needsLinearizableRead(of: keys[$0], $1, in: ends)
            }
        }
    }

    func read(_ queries: SizedArray<trireme_query>, shareOf shard: Int, taken: inout Int) throws(TriremeError) {
        let ends: ShardEnds = try known().ends
        guard let place = ends.map.shards.firstIndex(where: { $0.id == shard }) else { throw ends.map.unknown(shard) }
        try noting { () throws(TriremeError) in
            let end: any ShardEnd = try end(at: place, of: ends)
            guard let end = end as? RemoteEnd else { return try end.read(queries, taken: &taken) }
            try end.read(queries, keys: nil, readsShare: true, taken: &taken) { _, _ in false }
        }
    }

    @inline(__always)
    private func end(at place: Int, of ends: ShardEnds) throws(TriremeError) -> any ShardEnd {
        if let moved, !moved.isIdle, moved.holdsBack(ends.map.shards[place].id, in: ends.map) {
            throw TriremeError(
                .overloaded,
                "keys of this shard have moved, and earlier requests follow them first: poll, and try again")
        }
        return try ends.end(at: place, for: .requests)
    }

    @inline(__always)
    private func noting<Value>(_ body: () throws(TriremeError) -> Value) throws(TriremeError) -> Value {
        do { return try body() } catch {
            if error.code == .overloaded { wantsRoom = true }
            throw error
        }
    }

    /// Requests need no key where one shard has all ranges.
    private func withOnlyShard<Value>(_ body: (any ShardEnd) throws(TriremeError) -> Value) throws(TriremeError)
        -> Value
    {
        let ends = try known().ends
        let place = ends.map.place(ofRange: 0)
        guard ends.map.shards.count == 1 || ends.map.shards[place].ranges.first?.count == KeyRange.count else {
            throw .argument(
                "the cluster has \(ends.map.shards.count) shards, so each request needs a key: call trireme_submit_by_key or trireme_read_by_key, or pass key= in Python"
            )
        }
        return try noting { () throws(TriremeError) in try body(end(at: place, of: ends)) }
    }
    func submit(_ commands: SizedArray<trireme_command>, taken: inout Int) throws(TriremeError) {
        try withOnlyShard { (end) throws(TriremeError) in try end.submit(commands, taken: &taken) }
    }
    func submit(_ rest: UnsafeRawBufferPointer, like first: trireme_command, skipped: Int, deadline: Deadline?)
        throws(TriremeError) -> Int
    {
        try withOnlyShard { (end) throws(TriremeError) in
            try end.submit(rest, like: first, skipped: skipped, deadline: deadline)
        }
    }
    func read(_ queries: SizedArray<trireme_query>, taken: inout Int) throws(TriremeError) {
        try withOnlyShard { (end) throws(TriremeError) in try end.read(queries, taken: &taken) }
    }

    func subscribe(_ subscription: Subscription) throws(TriremeError) {
        if let map = hostMap?() { shards?.ends.extend(to: map) }
        try known().merges.subscribe(subscription)
    }
    func unsubscribe(tag: UInt64) {
        shards?.merges.unsubscribe(tag: tag)
        bell.ring()
    }
    func cursor(tag: UInt64) -> ShardCursor? { shards?.merges.cursor(tag: tag) }
    func abandonRead(tag: UInt64) { shards?.ends.abandonRead(tag: tag) }
    func flush() { shards?.ends.flush() }

    // MARK: Completions

    func poll(into completions: inout Completions, timeout: Duration?) {
        shards?.ends.beginPoll()
        shards?.merges.beginPoll()
        let deadline = ContinuousClock.now + (timeout ?? RemoteEnd.forever)
        var hasSlept = false
        while true {
            _ = bell.answer()
            let mayHaveRoom = lookup == nil ? take(into: &completions) : pollLookup() || hasSlept
            let endsWait = mayHaveRoom && exchange(&wantsRoom, with: false)
            let isWoken = isWoken.exchange(false, ordering: .sequentiallyConsistent)
            guard completions.count == 0, !endsWait, !isWoken, case let now = ContinuousClock.now, now < deadline else {
                return
            }
            epoll.wait(atMost: min(deadline - now, .seconds(1)))
            hasSlept = true
        }
    }

    /// Returns whether the map has come.
    private func pollLookup() -> Bool {
        lookup?.client.collect { _, _, _ in }
        lookup?.client.map.map(adopt)
        return lookup == nil
    }

    /// Returns whether a client of requests had news.
    private func take(into completions: inout Completions) -> Bool {
        guard let (ends, merges) = shards else { return false }
        ends.look()
        merges.receive { moved?.noteRemoval(of: $0, ends) }
        if merges.count > 0, let map = hostMap?(),
            map.removed.count != ends.map.removed.count || map.shards.last?.id ?? 0 > ends.map.shards.last?.id ?? 0
        {
            ends.extend(to: map)
        }
        let mayDeliver = merges.count == 0 || moved?.refreshMap(for: ends) != false
        // Entries get half of the room first, so that neither kind starves the other.
        merges.deliver(limit: (completions.room + 1) / 2, entries: mayDeliver, into: &completions)
        let hadNews =
            completions.room > 0
            && ends.serve(.requests, untilFull: true) { place, end in
                end.poll(into: &completions, timeout: .zero)
                if end.isOfRemovedShard { moved?.noteRemoval(of: ends.map.shards[place].id, ends) }
                return completions.room == 0
            }
        let hasFollowed = moved?.isIdle == false && moved?.advance(ends, into: &completions) == true
        merges.deliver(limit: completions.room, entries: mayDeliver, into: &completions)
        if merges.count == 0 { moved?.dropUnwantedLookup() }
        ends.flush()
        if ends.hasDue || completions.room == 0 { bell.ring() }
        return hadNews || hasFollowed
    }

    func wake() {
        isWoken.store(true, ordering: .sequentiallyConsistent)
        bell.ring()
    }

    func close(timeout: Duration?) -> [KeptCompletion] {
        lookup = nil
        guard let (ends, merges) = shards else { return [] }
        var remains = merges.close()
        let (deadline, copier) = (ContinuousClock.now + (timeout ?? RemoteEnd.forever), PollCopier())
        // All shards finish side by side, so that one that is down does not use up the others' time.
        while outstanding > 0, deadline > .now {
            _ = bell.answer()
            let polled = copier.poll { _ = take(into: &$0) }
            remains += polled
            if polled.isEmpty { epoll.wait(atMost: min(deadline - .now, .seconds(1))) }
        }
        for end in ends.made(for: .feeds) { _ = end.close(timeout: .zero) }
        for end in ends.made(for: .requests) { remains += end.close(timeout: max(.zero, deadline - .now)) }
        return remains + (moved?.close() ?? [])
    }
}
