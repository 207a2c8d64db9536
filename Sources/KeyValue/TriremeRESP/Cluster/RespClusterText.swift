// The replies with which Redis Cluster describes itself. Pure.
import Trireme

struct RespClusterText {
    let views: [RespShardView]
    /// They lack ranges that are in a shard which this host does not know. Libraries then say so, and skip no keys silently.
    let owners: [ShardMap.Entry]
    let own: RespClusterNode
    let network: Int

    private func ranges(_ view: RespShardView) -> [ClosedRange<Int>] {
        owners.first { $0.id == view.shard.id }?.ranges ?? []
    }

    var hasAllRanges: Bool { views.flatMap(ranges).reduce(0) { $0 + $1.count } == KeyRange.count }

    /// CLUSTER SLOTS. A shard keeps a primary even if none of its nodes answers: libraries refuse all keys when a slot is missing.
    func slots(_ reply: inout RespReply) {
        let spans = views.filter { !$0.nodes.isEmpty }.flatMap { view in ranges(view).map { ($0, view) } }
        reply.array(spans.count)
        for (span, view) in spans.sorted(by: { $0.0.lowerBound < $1.0.lowerBound }) {
            let nodes = view.listed.filter { $0.isPrimary || $0.node.health != .silent }.map(\.node.address)
            reply.array(2 + nodes.count)
            reply.integer(span.lowerBound)
            reply.integer(span.upperBound)
            for node in nodes {
                reply.array(4)
                reply.bulk(node.name(in: network))
                reply.integer(node.port)
                reply.bulk(node.id)
                reply.map(0)
            }
        }
    }

    /// CLUSTER SHARDS.
    func shards(_ reply: inout RespReply, hasTLS: Bool) {
        reply.array(views.count)
        for view in views {
            reply.map(2)
            reply.bulk("slots")
            reply.array(2 * ranges(view).count)
            for span in ranges(view) { for end in [span.lowerBound, span.upperBound] { reply.integer(end) } }
            reply.bulk("nodes")
            reply.array(view.nodes.count)
            for (node, isPrimary) in view.listed {
                reply.map(7)
                for word in ["id", node.address.id, hasTLS ? "tls-port" : "port"] { reply.bulk(word) }
                reply.integer(node.address.port)
                for word in ["ip", node.address.name(in: network), "endpoint", node.address.name(in: network)] {
                    reply.bulk(word)
                }
                for word in ["role", isPrimary ? "master" : "replica", "replication-offset"] { reply.bulk(word) }
                reply.integer(0)
                reply.bulk("health")
                reply.bulk(node.health == .silent ? "fail" : node.health == .notReady ? "loading" : "online")
            }
        }
    }

    /// CLUSTER NODES. There is no cluster bus, so its port is 0. Each shard has a configuration epoch of its own, as tools expect.
    var nodes: String {
        let ownID = own.id
        return views.enumerated().flatMap { place, view in
            let spans = ranges(view).map {
                $0.count == 1 ? " \($0.lowerBound)" : " \($0.lowerBound)-\($0.upperBound)"
            }
            let listed = view.listed
            return listed.map { node, isPrimary in
                let (address, isSilent) = (node.address, node.health == .silent)
                let flags = [
                    address.id == ownID ? "myself" : nil, isPrimary ? "master" : "slave", isSilent ? "fail" : nil,
                ]
                return
                    "\(address.id) \(address.name(in: network)):\(address.port)@0 \(flags.compactMap(\.self).joined(separator: ",")) "
                    + "\(isPrimary ? "-" : listed[0].node.address.id) 0 0 \(place + 1) "
                    + "\(isSilent ? "disconnected" : "connected")\(isPrimary ? spans.joined() : "")\n"
            }
        }.joined()
    }

    /// CLUSTER INFO.
    var information: String {
        let down = views.filter { $0.primary?.health != .ready && $0.primary?.health != .unknown }
        let assigned = owners.flatMap(\.ranges).reduce(0) { $0 + $1.count }
        let failed = down.flatMap(ranges).reduce(0) { $0 + $1.count }
        let numbers = [
            ("slots_assigned", assigned), ("slots_ok", assigned - failed), ("slots_pfail", 0),
            ("slots_fail", failed), ("known_nodes", views.reduce(0) { $0 + $1.nodes.count }),
            ("size", views.count { !ranges($0).isEmpty }), ("current_epoch", views.count),
            ("my_epoch", (views.firstIndex { $0.shard.id == own.shard } ?? 0) + 1),
        ]
        return "cluster_state:\(failed == 0 && assigned == KeyRange.count ? "ok" : "fail")\r\n"
            + numbers.map { "cluster_\($0):\($1)\r\n" }.joined()
    }
}

extension RespShardView {
    /// The primary first.
    fileprivate var listed: [(node: Node, isPrimary: Bool)] {
        guard let primary else { return [] }
        return [(primary, true)] + nodes.filter { $0.address.host != primary.address.host }.map { ($0, false) }
    }
}
