// The clients behind one routing client, and which of them have news. The client's thread.
import CTriremeAPI
import CTriremeSockets
import DequeModule
import Glibc
import Trireme
import TriremeClient
import TriremeClientProtocol

/// A client of one shard.
protocol ShardEnd: ClientEnd {
    /// Asks to be told when a subscription has passed a time. The answer makes the descriptor readable.
    func ask(tag: UInt64, beyond time: UInt64)
    /// It holds for the entries that were not polled yet; `nil` once the subscription has ended.
    func progress(of tag: UInt64) -> FeedProgress?
    /// Whether it can take no more requests, and has given back all tags.
    var isUsedUp: Bool { get }
    var isOfRemovedShard: Bool { get }
    /// Its replica is about to go, so it only waits for its last replies.
    var isLeaving: Bool { get }
}

extension ShardEnd {
    var isOfRemovedShard: Bool { false }
    var isLeaving: Bool { false }
}

/// One descriptor for many.
final class Epoll {
    let descriptor: Int32

    init() throws(TriremeError) { descriptor = try checked(epoll_create1(Int32(EPOLL_CLOEXEC))) }
    deinit { close(descriptor) }

    /// Closing a member removes it.
    func add(_ member: Int32, id: UInt64 = .max) throws(TriremeError) {
        var event = epoll_event(events: EPOLLIN.rawValue, data: epoll_data_t(u64: id))
        _ = try checked(epoll_ctl(descriptor, EPOLL_CTL_ADD, member, &event))
    }
    func wait(atMost limit: Duration) { trm_socket_wait(-1, false, descriptor, limit.wholeNanoseconds) }
}

/// A shard has one client for its requests and one for its subscriptions, each from its first use on. So the caller's tags pass through
/// unchanged, and cannot be taken for those of a merge.
final class ShardEnds {
    typealias Make = (ShardMap.Entry, _ in: ShardMap, Use) throws(TriremeError) -> any ShardEnd
    enum Use: Int { case requests, feeds }
    private struct Slot {
        var end: (any ShardEnd)?
        var isDue: Bool = false
        var isUnflushed: Bool = false
    }

    @exclusivity(unchecked) private(set) var map: ShardMap
    private let epoll: Epoll
    private let make: Make
    /// Two for each place in the map.
    @exclusivity(unchecked) private var slots: [Slot]
    @exclusivity(unchecked) private var unflushed: [Int] = []
    /// By `Use`: the slots that may have news, the longest waiting first.
    private var due: [Deque<Int>] = [Deque(), Deque()]
    private var events: [epoll_event]
    /// The caller may read the bytes of their last completions until the next poll.
    private var replaced: [any ShardEnd] = []

    init(_ map: ShardMap, _ epoll: Epoll, make: @escaping Make) {
        (self.map, self.epoll, self.make) = (map, epoll, make)
        slots = Array(repeating: Slot(), count: 2 * map.shards.count)
        events = Array(repeating: epoll_event(), count: 2 * map.shards.count + 1)
    }

    /// Takes a map with the same shards and other ranges.
    func adopt(_ moved: ShardMap) { map = moved }
    /// Takes a map with added or removed shards. A removed one keeps its place, without ranges.
    func extend(to next: ShardMap) {
        let gone = map.shards.filter { next.wasRemoved($0.id) }.map {
            ShardMap.Entry(id: $0.id, cluster: $0.cluster, ranges: [], addresses: $0.addresses)
        }
        let entries = (next.shards + gone).sorted { $0.id < $1.id }
        guard next.follows(map), entries.starts(with: map.shards, by: { $0.cluster == $1.cluster }),
            let larger = try? ShardMap(cluster: next.cluster, shards: entries, removed: next.removed)
        else { return }
        let added = 2 * (larger.shards.count - map.shards.count)
        slots += Array(repeating: Slot(), count: added)
        events += Array(repeating: epoll_event(), count: added)
        map = larger
    }

    var hasDue: Bool { due.contains { !$0.isEmpty } }
    func made(for use: Use) -> [any ShardEnd] { map.shards.indices.compactMap { made(at: $0, for: use) } }
    func made(at place: Int, for use: Use) -> (any ShardEnd)? { slots[2 * place + use.rawValue].end }

    /// The next ``flush()`` sends what the caller gives it.
    func end(at place: Int, for use: Use) throws(TriremeError) -> any ShardEnd {
        let slot = 2 &* place &+ use.rawValue
        if !exchange(&slots[slot].isUnflushed, with: true) { unflushed.append(slot) }
        if let end = slots[slot].end, !end.isUsedUp {
            guard use == .requests, end.isLeaving else { return end }
            throw TriremeError(
                .overloaded,
                "the shard is leaving this host, and earlier requests are answered first: poll, and try again")
        }
        let end = try make(map.shards[place], map, use)
        try epoll.add(end.descriptor, id: UInt64(slot))
        if let former = exchange(&slots[slot].end, with: end) { replaced.append(former) }
        return end
    }

    func abandonRead(tag: UInt64) { for slot in slots { slot.end?.abandonRead(tag: tag) } }

    func flush() {
        for slot in unflushed {
            slots[slot].isUnflushed = false
            slots[slot].end?.flush()
        }
        unflushed.removeAll(keepingCapacity: true)
    }

    func beginPoll() { if !replaced.isEmpty { replaced = [] } }

    /// Notes the clients whose descriptors are readable.
    func look() {
        let count = epoll_wait(epoll.descriptor, &events, Int32(events.count), 0)
        for event in events[..<max(0, Int(count))] where event.data.u64 < slots.count { noteDue(Int(event.data.u64)) }
    }
    private func noteDue(_ slot: Int) { if !exchange(&slots[slot].isDue, with: true) { due[slot % 2].append(slot) } }

    /// Calls `body` for clients with news, and once at most for each, since a second poll would end the bytes of the first.
    ///
    /// - Parameter body: gets the shard's place. It returns whether the client may have more.
    /// - Returns: whether there was one.
    @discardableResult func serve(_ use: Use, untilFull: Bool = false, _ body: (Int, any ShardEnd) -> Bool) -> Bool {
        let count = due[use.rawValue].count
        for _ in 0..<count {
            guard let slot = due[use.rawValue].popFirst(), let end = slots[slot].end else { continue }
            slots[slot].isDue = false
            guard body(slot / 2, end) else { continue }
            noteDue(slot)
            if untilFull { break }
        }
        return count > 0
    }
}
