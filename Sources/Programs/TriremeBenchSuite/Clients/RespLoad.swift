// One thread's SETs and GETs for a cluster that serves Redis clients, with or without shards.
import CTrireme
import CTriremeSockets
import Glibc
import TriremeBench
import TriremeClient
import TriremeClientProtocol
import TriremeTerminal

/// The cluster may hold somebody's data. So all keys have one prefix, and they expire.
final class RespLoad {
    private static let prefix: String = "trireme-bench:"
    private static let keys: Int = 100_000
    private static let digits: Int = 5
    /// An open loop holds commands back beyond so many in flight. Their wait counts as latency.
    private static let inFlightMaximum: Int = 65_536
    private static let retryNanoseconds: UInt64 = 100_000_000

    private struct Node {
        let endpoint: Endpoint
        var links: [RespLink] = []
        var sent: Int = 0
        /// After a failure it gets no commands until a probe is answered.
        var isDown: Bool = false
    }

    private let order: LoadOrder
    private let page: BenchPage
    private let offset: Double
    private let onError: (String) -> Void
    private let makeTLS: (Endpoint) -> TLSSession?
    private let ranges: [Int] = (0..<keys).map { KeyRange.of(name(of: $0)) }
    private var (set, get): ([UInt8], [UInt8])
    /// Where the key's last digit is, in both.
    private let keyEnd: Int
    private var nodes: [Node]
    /// The node of each range; empty for a cluster without shards.
    private var owners: [Int] = []
    private var mapDueAt: UInt64? = 0
    private var (load, issued, inFlight): (UInt64, UInt64, Int) = (0, 0, 0)
    private var random: UInt64 = .random(in: 1 ... .max)

    init(
        _ order: LoadOrder, _ settings: RemoteSettings, page: BenchPage, offset: Double,
        onError: @escaping (String) -> Void
    ) throws {
        (self.order, self.page, self.offset, self.onError) = (order, page, offset, onError)
        (nodes, makeTLS) = (try settings.checkedAddresses().map { Node(endpoint: $0) }, try settings.tlsSessions())
        set = RespLink.encode(["SET", Self.name(of: 0), String(repeating: "x", count: order.commandBytes), "EX", "600"])
        get = RespLink.encode(["GET", Self.name(of: 0)])
        keyEnd = get.count - 3
    }

    private static func name(of key: Int) -> String { prefix + "\(keys + key)".suffix(digits) }

    func run() throws {
        while page.phase != .stop {
            let now = trm_monotonic_nanoseconds()
            if let mapDueAt, now >= mapDueAt { try askForMap() }
            let pause = try issue(now: now)
            if inFlight == 0, page.phase == .drain { page.drained = page.load &+ 1 }
            for link in nodes.flatMap(\.links) {
                do { try link.flush(now: now) } catch { try drop(link, error) }
            }
            let links = nodes.flatMap(\.links)
            var polls = links.map(\.interest)
            trm_sockets_wait(&polls, UInt32(polls.count), pause)
            for (link, poll) in zip(links, polls) where poll.revents != 0 {
                do { try link.receive { try take($1, for: $0, from: link, now: $2) } } catch { try drop(link, error) }
            }
        }
    }

    // MARK: Sending

    /// Returns how long the thread may sleep.
    private func issue(now: UInt64) throws -> UInt64 {
        let pause: UInt64 = 1_000_000
        guard page.phase == .warmUp || page.phase == .measure else { return pause }
        if exchange(&load, with: page.load) != load { issued = 0 }
        let interval = page.commandsPerSecond > 0 ? 1e9 / page.commandsPerSecond : 0
        // In a closed loop each node has a window of its own, so that one which hangs does not stop the load on the others.
        var room = nodes.map { node in
            interval > 0
                ? Int.max : order.pipeline * order.connections - node.links.reduce(0) { $0 + $1.unanswered.count }
        }
        var misses = 0
        while inFlight < Self.inFlightMaximum, misses < 4 * nodes.count {
            let due = page.intended(issued, every: interval, offset: offset)
            guard due <= now else { return min(pause, due - now) }
            random = random &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            let isRead = Int(random >> 16 & 0xFFFF) % 100 < order.readPercent
            let request = RespLink.Request(
                kind: isRead ? .get : .set, key: Int(random >> 32) % Self.keys, since: interval > 0 ? due : now)
            guard let node = node(for: request.key, passing: misses) else { break }
            guard room[node] > 0 else {
                misses += 1
                continue
            }
            (room[node], misses) = (room[node] - 1, 0)
            (issued, inFlight) = (issued + 1, inFlight + 1)
            try send(request, to: node)
        }
        return pause
    }

    /// Any node redirects a command whose owner is down, once the shard has another primary.
    private func node(for key: Int, passing misses: Int) -> Int? {
        let first = owners.isEmpty ? Int(issued) / order.pipeline + misses : owners[ranges[key]]
        return nodes.indices.lazy.map { [count = nodes.count] in ($0 + first) % count }.first { !nodes[$0].isDown }
    }

    private func send(_ request: RespLink.Request, to node: Int) throws {
        var rest = request.key
        for place in (keyEnd - Self.digits + 1...keyEnd).reversed() {
            (set[place], get[place], rest) = (UInt8(48 + rest % 10), UInt8(48 + rest % 10), rest / 10)
        }
        nodes[node].sent += 1
        try link(nodes[node].sent / order.pipeline % order.connections, of: node).send(
            request.kind == .get ? get : set, as: request)
    }

    private func link(_ place: Int, of node: Int) throws -> RespLink {
        while nodes[node].links.count <= place {
            let link = try RespLink(to: nodes[node].endpoint, tls: makeTLS(nodes[node].endpoint))
            if let secret = order.access.secret {
                link.send(RespLink.encode(["AUTH", order.access.user ?? "default", secret]), as: .init(kind: .login))
            }
            nodes[node].links.append(link)
        }
        return nodes[node].links[place]
    }

    /// The question is also the probe of a node that is down.
    private func askForMap() throws {
        mapDueAt = nil
        for node in nodes.indices where nodes[node].links.first?.unanswered.contains(where: { $0.kind == .map }) != true
        {
            try link(0, of: node).send(RespLink.encode(["CLUSTER", "SLOTS"]), as: .init(kind: .map))
        }
    }

    // MARK: Receiving

    private func take(_ reply: RespValue, for request: RespLink.Request, from link: RespLink, now: UInt64) throws {
        switch (request.kind, reply) {
        case (.login, .error(let text)): throw CLIError(text)
        case (.login, _): break
        case (.map, .error(let text)) where text.hasPrefix("NOAUTH"):
            throw CLIError("it needs a user: give --user and --secret-file")
        case (.map, _):
            nodes[place(of: link.endpoint)].isDown = false
            adopt(spans: reply.items.map(\.items))
            page.isReady = true
        case (_, .error(let text)):
            let words = text.split(separator: " ")
            guard words.count == 3, words[0] == "MOVED", request.redirections < 5,
                let colon = words[2].lastIndex(of: ":"),
                let node = place(host: String(words[2][..<colon]), port: String(words[2][colon...].dropFirst()))
            else { return fail(1, text) }
            var again = request
            again.redirections += 1
            mapDueAt = mapDueAt ?? now + Self.retryNanoseconds
            do { try send(again, to: node) } catch { fail(1, "\(error)") }
        default:
            inFlight -= 1
            page.latencies.record(nanoseconds: now - min(now, request.since), count: 1)
            page.noteReplies(1, at: now)
        }
    }

    private func adopt(spans: [[RespValue]]) {
        for span in spans where span.count > 2 && span[2].items.count > 1 {
            guard let first = Int(span[0].string), let last = Int(span[1].string), 0 <= first, first <= last,
                last < KeyRange.count,
                let node = place(host: span[2].items[0].string, port: span[2].items[1].string)
            else { continue }
            if owners.isEmpty { owners = Array(repeating: node, count: KeyRange.count) }
            for range in first...last { owners[range] = node }
        }
    }

    private func place(host: String, port: String) -> Int? {
        UInt16(port).flatMap { Endpoint(IPAddress.join(host, $0)) }.map(place)
    }
    private func place(of endpoint: Endpoint) -> Int {
        if let known = nodes.firstIndex(where: { $0.endpoint == endpoint }) { return known }
        nodes.append(Node(endpoint: endpoint))
        return nodes.count - 1
    }

    private func fail(_ count: Int, _ reason: String) {
        (inFlight, page.failed) = (inFlight - count, page.failed + UInt64(count))
        if count > 0 { onError(reason) }
    }

    /// Before the first reply any failure ends the run, since it is most likely a wrong option.
    private func drop(_ link: RespLink, _ error: any Error) throws(CLIError) {
        guard page.answered > 0 else { throw CLIError("\(link.endpoint): \(error)") }
        let node = place(of: link.endpoint)
        nodes[node].links.removeAll { $0 === link }
        nodes[node].isDown = true
        mapDueAt = mapDueAt ?? trm_monotonic_nanoseconds() + Self.retryNanoseconds
        fail(link.unanswered.count { $0.kind == .set || $0.kind == .get }, "\(link.endpoint): \(error)")
    }
}
