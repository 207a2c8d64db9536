// Sends a routing client's requests after their keys, when a typed service has moved those to another shard. The client's thread.
import CTriremeAPI
import Trireme
import TriremeClient

/// A shard that has lost ranges takes no new requests until it has answered the earlier ones, so those of one key keep their order.
final class MovedRequests {
    private typealias Queue = MovedQueue<MovedRequest>

    private var waiting: Queue = Queue()
    private var fetchedAt: ContinuousClock.Instant = .now
    private var draining: Set<Int> = []
    private var places: RangePlaces = RangePlaces()
    /// The places that route new requests. They change only when all shards are drained.
    private var adopted: RangePlaces = RangePlaces()
    /// Asks for the map again, since keys have moved to a shard that it lacks.
    private var lookup: (client: RemoteClient, since: ContinuousClock.Instant, isSecond: Bool)?
    /// It was removed, and the map does not say so yet.
    private var lostShard: Int?
    /// Until then, a map that lacks a removal is asked for again.
    private var awaitsRemovalUntil: ContinuousClock.Instant?
    private let settings: RemoteSettings
    private let epoll: Epoll
    private let mayMove: Bool

    init(_ settings: RemoteSettings, _ epoll: Epoll) {
        (self.settings, self.epoll, mayMove) = (settings, epoll, settings.schema?.hasMoves == true)
    }

    var count: Int { waiting.count }
    var isIdle: Bool { draining.isEmpty && lostShard == nil }

    /// A replica that lags may not have a moved key yet ◆. And a position of another shard may be from after a move that is not known here.
    func needsLinearizableRead(of key: trireme_bytes, _ asked: ReadStrength, in ends: ShardEnds) -> Bool {
        let position: CommandPosition? = mayMove ? asked.position : nil
        guard !places.runs.isEmpty || position != nil else { return false }
        let range: Int = KeyRange.of(UnsafeRawBufferPointer(start: key.data, count: key.length))
        return places[range] != nil
            || position.map { $0.cluster != ends.map[ends.map.shard(ofRange: range)]?.cluster } == true
    }

    /// Until all shards are drained, a route may still lead to one that was removed.
    func holdsBack(_ shard: Int, in map: ShardMap) -> Bool {
        draining.contains(shard) || shard == lostShard || map.wasRemoved(shard)
    }

    func learn(_ map: ShardMap) { places.pass(removedIn: map) }
    func noteRemoval(of shard: Int, _ ends: ShardEnds) { if !ends.map.wasRemoved(shard) { lostShard = shard } }

    func add(_ request: MovedRequest, from shard: Int) {
        waiting.append(request, request.run.map { .to($0.shard) } ?? .backFrom(shard))
        draining.insert(shard)
        if let run = request.run { places.merge([run]) }
    }

    /// For a client with subscriptions, which have to find added shards. Returns whether the map is new enough to keep the merged order.
    func refreshMap(for ends: ShardEnds) -> Bool {
        if .now >= fetchedAt + .seconds(1), (try? fetchMap(for: ends)) != false { fetchedAt = .now }
        return .now < fetchedAt + .seconds(2)
    }

    /// Nobody would read its answer, so the client's descriptor would stay readable.
    func dropUnwantedLookup() { if isIdle { lookup = nil } }

    /// Sends what waits, as far as there is room. Returns whether new requests may go again.
    func advance(_ ends: ShardEnds, into completions: inout Completions) -> Bool {
        if lostShard != nil {
            guard (try? fetchMap(for: ends)) != false else { return false }
            lostShard = nil
        }
        while let (request, way) = waiting.first, completions.room > 0 {
            do throws(TriremeError) {
                switch try step(of: request, way, in: ends) {
                case .wait: return false
                case .passed: continue
                case .send(let shard):
                    try (ends.end(at: place(of: shard, in: ends.map), for: .requests) as? RemoteEnd)?.resubmit(request)
                }
            } catch {
                guard error.code != .overloaded else { return false }
                completions.append(.refused(error), tag: request.tag, position: nil, copies: false)
            }
            waiting.popFirst()
        }
        var isDrained: Bool { draining.count { Self.awaitsAnswers(of: $0, in: ends) } == 0 }
        guard isDrained, waiting.count == 0 else { return false }
        learn(ends.map)
        let next = ends.map.applying(places)
        drainShards(passedBy: next, in: ends)
        guard isDrained else { return false }
        ends.adopt(next)
        (draining, adopted, awaitsRemovalUntil) = ([], places, nil)
        return true
    }

    /// A new route is a shortcut. A request that takes it would pass an earlier one of its key that waits at another shard.
    private func drainShards(passedBy routes: ShardMap, in ends: ShardEnds) {
        for (place, shard) in ends.map.shards.enumerated() {
            let end = ends.made(at: place, for: .requests) as? RemoteEnd
            if end?.hasRequest(inRange: { routes.shard(ofRange: $0) != shard.id }) == true { draining.insert(shard.id) }
        }
    }

    /// A client that fails fast gives its requests up if the shard is down.
    private static func awaitsAnswers(of shard: Int, in ends: ShardEnds) -> Bool {
        guard let place = ends.map.shards.firstIndex(where: { $0.id == shard }),
            let end = ends.made(at: place, for: .requests) as? RemoteEnd, end.outstandingInOrder > 0
        else { return false }
        end.giveUpIfDown()
        return true
    }

    /// The first request also waits while the map is asked for.
    private func step(of request: MovedRequest, _ way: Queue.Way, in ends: ShardEnds) throws(TriremeError)
        -> Queue.Step
    {
        let named = way.shard
        if ends.map[named] == nil, !ends.map.wasRemoved(named), try !fetchMap(for: ends) { return .wait }
        // The shard's own hosts may know of its removal before the one that is asked.
        while case .backFrom = way, !ends.map.wasRemoved(named) {
            guard try fetchMap(for: ends) else { return .wait }
            let until = awaitsRemovalUntil ?? .now + .seconds(2)
            awaitsRemovalUntil = until
            guard ends.map.wasRemoved(named) || .now < until else { throw .removed(shard: named) }
        }
        let map = ends.map
        guard map.wasRemoved(named) else { return .send(to: named) }
        // A notice does not say which of its ranges has the key.
        guard let range = request.range else { throw .removed(shard: named) }
        if let last = places[range], map.wasRemoved(last.shard) { learn(map) }
        let owner = places[range]?.shard ?? map.shard(ofRange: range)
        guard map.heir(of: named, range: range) != nil || !map.wasRemoved(owner) else { throw .removed(shard: named) }
        return waiting.step(
            heir: { map.wasRemoved($0) ? map.heir(of: $0, range: range) ?? owner : nil },
            hasRequests: { Self.awaitsAnswers(of: $0, in: ends) })
    }

    private func place(of shard: Int, in map: ShardMap) throws(TriremeError) -> Int {
        guard let place = map.shards.firstIndex(where: { $0.id == shard }) else {
            throw TriremeError(
                .invalidConfiguration,
                "keys have moved to shard \(shard), which the host that was asked does not know yet: send the request again"
            )
        }
        return place
    }

    /// Returns whether the map has come.
    private func fetchMap(for ends: ShardEnds, again: Bool = false) throws(TriremeError) -> Bool {
        if lookup == nil {
            let client = try RemoteClient(settings.guided(by: ends.map), wantsMap: true)
            try epoll.add(client.descriptor)
            lookup = (client, .now, again)
        }
        guard let (client, since, isSecond) = lookup.take() else { return false }
        guard try client.connects(within: .zero), let map = client.map else {
            if let timeout = settings.timeout, .now - since >= timeout { throw client.timedOut(after: timeout) }
            lookup = (client, since, isSecond)
            return false
        }
        // The answer may have waited for a caller that was busy. One that always is must still get a map.
        if !isSecond, .now > since + .seconds(1) { return try fetchMap(for: ends, again: true) }
        // Requests may still wait there, and routes may still lead there.
        draining.formUnion(map.removed.map(\.id).filter { !ends.map.wasRemoved($0) })
        let former = ends.map
        ends.extend(to: map)
        ends.adopt(ends.map.applying(adopted))
        // New requests must not take a changed route before the earlier ones have arrived.
        let routes = ends.map
        for range in 0..<KeyRange.count where routes.shard(ofRange: range) != former.shard(ofRange: range) {
            draining.insert(routes.shard(ofRange: range))
        }
        learn(map)
        return true
    }

    /// Gives back the tags of a client that closes.
    func close() -> [KeptCompletion] {
        var remains: [KeptCompletion] = []
        while let (request, way) = waiting.popFirst() {
            remains.append(
                KeptCompletion(
                    .refused(request.run.map { TriremeError(.notice(.moved($0))) } ?? .removed(shard: way.shard)),
                    tag: request.tag))
        }
        return remains
    }
}

extension ShardMap {
    /// The shard that has got a range from a removed one; `nil` unless the range's way from there ends at a remaining shard.
    fileprivate func heir(of shard: Int, range: Int) -> Int? {
        func next(after holder: Int) -> Int? {
            removed.first { $0.id == holder }?.runs.first { $0.ranges.contains(range) }?.shard
        }
        let endsWell = sequence(first: shard, next: next).prefix(removed.count + 1).contains { !wasRemoved($0) }
        return endsWell ? next(after: shard) : nil
    }
}
