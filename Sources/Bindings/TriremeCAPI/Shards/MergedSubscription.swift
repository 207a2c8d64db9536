// One subscription of a routing client: the feeds of some shards, in one order. The client's thread.
import CTriremeAPI
import Trireme
import TriremeClient

final class MergedSubscription {
    private struct Lane {
        let place: Int
        /// Where the shard's feed goes on.
        var start: FeedStart
        /// Of its subscription at the shard's client; `nil` while it pauses, and after it has failed.
        var tag: UInt64?
        var bytes: Int = 0
        var asked: UInt64?
        var failure: KeptCompletion?
        /// That is why it has failed.
        var isRemoved: Bool = false
    }
    /// A shard's feed pauses while so much of it waits, and goes on below a quarter of that. Its replica keeps the rest.
    private static var laneBytes: Int { 4 << 20 }

    let tag: UInt64
    /// After the entries that were handed out.
    private(set) var cursor: ShardCursor
    private let kind: FeedKind
    /// Of a feed of all shards: how many places of the map it has seen.
    private var knownPlaces: Int?
    private var knownRemovals: Int
    private let ends: ShardEnds
    /// Gives tags that no other merge of this client has.
    private let nextTag: () -> UInt64
    private var merge: FeedMerge<KeptCompletion>
    /// By shard.
    private var lanes: [Int: Lane] = [:]
    /// It comes in the place of all further entries.
    private(set) var outcome: KeptCompletion?

    init(_ request: Subscription, _ ends: ShardEnds, nextTag: @escaping () -> UInt64) throws(TriremeError) {
        guard request.start.position == nil else {
            throw .argument("a position names one shard, and this client routes by key: give the subscription a cursor")
        }
        let shards = (request.shards ?? ends.map.shards.map(\.id)).filter { !ends.map.wasRemoved($0) }
        if shards.isEmpty, let gone = request.shards?.first { throw .removed(shard: gone) }
        var start = request.cursor ?? ShardCursor()
        try start.pass(removedIn: ends.map, of: request.kind, among: request.shards, otherStart: request.start)
        knownRemovals = ends.map.removed.count
        knownPlaces = request.shards == nil ? ends.map.shards.count : nil
        (tag, kind, cursor) = (request.tag, request.kind, start)
        (self.ends, self.nextTag, merge) = (ends, nextTag, FeedMerge(shards: shards))
        for shard in shards {
            guard let place = ends.map.shards.firstIndex(where: { $0.id == shard }) else {
                throw ends.map.unknown(shard)
            }
            let wasAway =
                request.shards == nil && request.start.kind == .newest
                && request.cursor?.predates(ends.map.shards[place], in: ends.map) == true
            lanes[shard] = Lane(
                place: place, start: cursor.positions[shard].map(FeedStart.after) ?? (wasAway ? .first : request.start))
        }
        do throws(TriremeError) {
            for shard in lanes.keys { try follow(shard) }
        } catch {
            end()
            throw error
        }
    }

    func end(_ last: KeptCompletion? = nil) {
        for shard in lanes.keys { pause(shard) }
        outcome = outcome ?? last ?? KeptCompletion(.reply(UnsafeRawBufferPointer(start: nil, count: 0)), tag: tag)
    }

    /// Takes what one poll of a shard's client has given. Completions with other tags are not this subscription's.
    func take(_ polled: [KeptCompletion], from shard: Int, _ end: any ShardEnd) {
        guard var lane = lanes[shard], let inner = lane.tag else { return }
        for var kept in polled where kept.completion.tag == inner {
            kept.completion.tag = tag
            guard kept.completion.kind == TRIREME_ENTRY else {
                kept.bytes = Array("shard \(shard): ".utf8) + kept.bytes
                (lane.failure, lane.tag, lane.isRemoved) = (end.isLeaving ? nil : kept, nil, end.isOfRemovedShard)
                lane.start =
                    lane.start.position == nil ? cursor.positions[shard].map(FeedStart.after) ?? lane.start : lane.start
                break
            }
            // The cursor must name a shard whose entries still wait, or a restart would begin somewhere else.
            if [.oldestKept, .newest].contains(lane.start.kind), cursor.positions[shard] == nil {
                cursor.positions[shard] = kept.completion.position.verbatim.justBefore
            }
            (lane.start, lane.bytes) = (.after(kept.completion.position.verbatim), lane.bytes + kept.footprint)
            merge.take(kept, time: kept.completion.time_us, from: shard)
        }
        lanes[shard] = lane
        if let progress = end.progress(of: inner) {
            merge.pass(progress.passed, in: shard)
            cursor.positions[shard] = cursor.positions[shard] ?? progress.origin
        }
        // A feed whose replica has left this host goes on at another one.
        if lane.bytes >= Self.laneBytes { pause(shard) } else { release(0, of: shard) }
    }

    /// Hands out entries until it has to wait or has ended. Returns how many.
    func deliver(limit: Int, into completions: inout Completions) -> Int {
        followAddedShards()
        var count = 0
        while count < limit, outcome == nil {
            switch merge.next() {
            case .deliver(let shard, let kept):
                completions.append(kept)
                (cursor.positions[shard], count) = (kept.completion.position.verbatim, count + 1)
                release(kept.footprint, of: shard)
            case .wait(let shards, let time):
                if shards.contains(where: dropIfRemoved) { continue }
                for shard in shards { wait(for: shard, beyond: time) }
                return count
            }
        }
        return count
    }

    private func followAddedShards() {
        // A shard may have come and gone since the last map.
        for gone in ends.map.removed.dropFirst(exchange(&knownRemovals, with: ends.map.removed.count))
        where knownPlaces != nil && ends.map[gone.id] == nil {
            pass(removed: gone.id, from: .first)
        }
        while outcome == nil, let place = knownPlaces, place < ends.map.shards.count {
            let shard = ends.map.shards[place].id
            (knownPlaces, lanes[shard]) = (
                place + 1, Lane(place: place, start: cursor.positions[shard].map(FeedStart.after) ?? .first)
            )
            merge.add(shard: shard)
            release(0, of: shard)
        }
    }

    /// The shard has no entry waiting. The merge goes on without it, unless the consumer has missed some ◆.
    private func dropIfRemoved(_ shard: Int) -> Bool {
        guard let lane = lanes[shard], lane.isRemoved, ends.map.wasRemoved(shard) else { return false }
        pass(removed: shard, from: lane.start)
        lanes[shard] = nil
        merge.pass(.max, in: shard)
        if lanes.isEmpty { end(lane.failure) }
        return true
    }

    private func pass(removed shard: Int, from start: FeedStart) {
        do { try cursor.pass(removedIn: ends.map, of: kind, among: [shard], otherStart: start) } catch {
            end(KeptCompletion(.refused(error), tag: tag))
        }
    }

    private func release(_ bytes: Int, of shard: Int) {
        lanes[shard]?.bytes -= bytes
        guard let lane = lanes[shard], lane.tag == nil, lane.failure == nil, lane.bytes < Self.laneBytes / 4 else {
            return
        }
        do { try follow(shard) } catch {
            lanes[shard]?.failure = KeptCompletion(.refused(error), tag: tag)
            lanes[shard]?.isRemoved = error.isShardRemoval
        }
    }

    private func wait(for shard: Int, beyond time: UInt64?) {
        guard let lane = lanes[shard], !lane.isRemoved else { return }
        // A shard that has failed never passes the time, and is never left out.
        if let failure = lane.failure { return end(failure) }
        guard let time, let inner = lane.tag, lane.asked != time else { return }
        lanes[shard]?.asked = time
        (try? ends.end(at: lane.place, for: .feeds))?.ask(tag: inner, beyond: time)
    }

    private func follow(_ shard: Int) throws(TriremeError) {
        guard var lane = lanes[shard] else { return }
        let inner = nextTag()
        let end = try ends.end(at: lane.place, for: .feeds)
        try end.subscribe(Subscription(kind: kind, start: lane.start, tag: inner))
        // ◆ If the replica leaves before its first entry, the feed must not begin later at the next one.
        cursor.positions[shard] = cursor.positions[shard] ?? end.progress(of: inner)?.origin
        (lane.tag, lane.asked) = (inner, nil)
        lanes[shard] = lane
    }
    private func pause(_ shard: Int) {
        guard let inner = lanes[shard]?.tag.take(), let place = lanes[shard]?.place else { return }
        (try? ends.end(at: place, for: .feeds))?.unsubscribe(tag: inner)
    }
}
