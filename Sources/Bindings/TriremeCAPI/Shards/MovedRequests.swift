// Sends a routing client's requests after their keys, when a typed service has moved those to another shard. The client's thread.
import CTriremeAPI
import Trireme
import TriremeClient

/// A shard that has lost ranges takes no new requests until it has answered the earlier ones, so those of one key keep their order.
final class MovedRequests {
    private var waiting: Fifo<MovedRequest> = Fifo()
    private var draining: Set<Int> = []
    private var places: RangePlaces = RangePlaces()
    /// Asks for the map again, since keys have moved to a shard that it lacks.
    private var lookup: (client: RemoteClient, since: ContinuousClock.Instant)?
    private let settings: RemoteSettings
    private let epoll: Epoll

    init(_ settings: RemoteSettings, _ epoll: Epoll) { (self.settings, self.epoll) = (settings, epoll) }

    var count: Int { waiting.count }
    var isIdle: Bool { draining.isEmpty }
    var knowsMoves: Bool { !places.runs.isEmpty }
    func hasMoved(range: Int) -> Bool { places[range] != nil }
    func holdsBack(_ shard: Int) -> Bool { draining.contains(shard) }

    func add(_ request: MovedRequest, from shard: Int) {
        waiting.append(request)
        draining.insert(shard)
        places.merge([request.run])
    }

    /// Sends what waits, as far as there is room. Returns whether new requests may go again.
    func advance(_ ends: ShardEnds, into completions: inout Completions) -> Bool {
        while !waiting.isEmpty, completions.room > 0 {
            let request = waiting[0]
            do throws(TriremeError) {
                guard let place = try place(of: request.run.shard, in: ends) else { return false }
                try (ends.end(at: place, for: .requests) as? RemoteEnd)?.resubmit(request)
            } catch {
                guard error.code != .overloaded else { return false }
                completions.append(.refused(error), tag: request.tag, position: nil, copies: false)
            }
            waiting.popFirst()
        }
        let isDrained = ends.map.shards.indices.allSatisfy {
            !draining.contains(ends.map.shards[$0].id) || ends.made(at: $0, for: .requests)?.outstanding == 0
        }
        guard waiting.isEmpty, isDrained else { return false }
        ends.adopt(ends.map.applying(places))
        draining = []
        return true
    }

    /// `nil` while the map is asked for.
    private func place(of shard: Int, in ends: ShardEnds) throws(TriremeError) -> Int? {
        if let place = ends.map.shards.firstIndex(where: { $0.id == shard }) { return place }
        if lookup == nil {
            let client = try RemoteClient(settings, wantsMap: true)
            try epoll.add(client.descriptor)
            lookup = (client, .now)
        }
        guard let (client, since) = lookup.take() else { return nil }
        guard try client.connects(within: .zero), let map = client.map else {
            if let timeout = settings.timeout, .now - since >= timeout { throw client.timedOut(after: timeout) }
            lookup = (client, since)
            return nil
        }
        ends.extend(to: map)
        guard let place = ends.map.shards.firstIndex(where: { $0.id == shard }) else {
            throw TriremeError(
                .invalidConfiguration,
                "keys have moved to shard \(shard), which the host that was asked does not know: let every host reload the cluster's present configuration"
            )
        }
        return place
    }

    /// Gives back the tags of a client that closes.
    func close() -> [KeptCompletion] {
        var remains: [KeptCompletion] = []
        while let request = waiting.popFirst() {
            remains.append(KeptCompletion(.refused(TriremeError(.notice(.moved(request.run)))), tag: request.tag))
        }
        return remains
    }
}
