// Sends a routing client's requests after their keys, when a typed service has moved those to another shard. The client's thread.
import CTriremeAPI
import Trireme
import TriremeClient

/// A shard that has lost ranges takes no new requests until it has answered the earlier ones, so those of one key keep their order.
final class MovedRequests {
    /// Each with the shard that has its key, or once had it.
    private var waiting: Fifo<(request: MovedRequest, shard: Int)> = Fifo()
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

    init(_ settings: RemoteSettings, _ epoll: Epoll) { (self.settings, self.epoll) = (settings, epoll) }

    var count: Int { waiting.count }
    var isIdle: Bool { draining.isEmpty && lostShard == nil }
    var knowsMoves: Bool { !places.runs.isEmpty }
    func hasMoved(range: Int) -> Bool { places[range] != nil }
    /// Until all shards are drained, a route may still lead to one that was removed.
    func holdsBack(_ shard: Int, in map: ShardMap) -> Bool {
        draining.contains(shard) || shard == lostShard || map.wasRemoved(shard)
            || draining.contains(where: map.wasRemoved)
    }

    func learn(_ map: ShardMap) { places.pass(removedIn: map) }
    func noteRemoval(of shard: Int, _ ends: ShardEnds) { if !ends.map.wasRemoved(shard) { lostShard = shard } }

    func add(_ request: MovedRequest, from shard: Int) {
        waiting.append((request, request.run?.shard ?? shard))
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
        while !waiting.isEmpty, completions.room > 0 {
            let (request, shard) = waiting[0]
            do throws(TriremeError) {
                guard let place = try place(of: request, after: shard, in: ends) else { return false }
                try (ends.end(at: place, for: .requests) as? RemoteEnd)?.resubmit(request)
            } catch {
                guard error.code != .overloaded else { return false }
                completions.append(.refused(error), tag: request.tag, position: nil, copies: false)
            }
            waiting.popFirst()
        }
        var isDrained = true
        for (place, shard) in ends.map.shards.enumerated() where draining.contains(shard.id) {
            guard let end = ends.made(at: place, for: .requests) as? RemoteEnd, end.outstandingInOrder > 0 else {
                continue
            }
            end.giveUpIfDown()
            isDrained = false
        }
        guard waiting.isEmpty, isDrained else { return false }
        learn(ends.map)
        ends.adopt(ends.map.applying(places))
        (draining, adopted, awaitsRemovalUntil) = ([], places, nil)
        return true
    }

    /// `nil` while the map is asked for.
    private func place(of request: MovedRequest, after named: Int, in ends: ShardEnds) throws(TriremeError) -> Int? {
        if ends.map[named] == nil, !ends.map.wasRemoved(named), try !fetchMap(for: ends) { return nil }
        // The shard's own hosts may know of its removal before the one that is asked.
        while request.run == nil, !ends.map.wasRemoved(named) {
            guard try fetchMap(for: ends) else { return nil }
            let until = awaitsRemovalUntil ?? .now + .seconds(2)
            awaitsRemovalUntil = until
            guard ends.map.wasRemoved(named) || .now < until else { throw .removed(shard: named) }
        }
        var shard = named
        if ends.map.wasRemoved(named) {
            // A notice does not say which of its ranges has the key.
            guard let range = request.range else { throw .removed(shard: named) }
            if places[range]?.shard == named { learn(ends.map) }
            // The request takes the same hops as the earlier ones that the shard has sent on. A shortcut could pass them.
            shard = ends.map.heir(of: named, range: range) ?? places[range]?.shard ?? ends.map.shard(ofRange: range)
        }
        guard let place = ends.map.shards.firstIndex(where: { $0.id == shard }) else {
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
        ends.extend(to: map)
        ends.adopt(ends.map.applying(adopted))
        learn(map)
        return true
    }

    /// Gives back the tags of a client that closes.
    func close() -> [KeptCompletion] {
        var remains: [KeptCompletion] = []
        while let (request, shard) = waiting.popFirst() {
            remains.append(
                KeptCompletion(
                    .refused(request.run.map { TriremeError(.notice(.moved($0))) } ?? .removed(shard: shard)),
                    tag: request.tag))
        }
        return remains
    }
}

extension ShardMap {
    /// The first remaining shard on the way that a range has taken from a removed one.
    fileprivate func heir(of shard: Int, range: Int) -> Int? {
        var holder: Int? = shard
        for _ in 0...removed.count {
            guard let gone = removed.first(where: { $0.id == holder }) else { return holder }
            holder = gone.runs.first { $0.ranges.contains(range) }?.shard
        }
        return nil
    }
}
