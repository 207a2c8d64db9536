// What one host knows of the Redis nodes of one shard: who they are, which of them answer, and which is the primary. Pure.
import NIOCore
import Trireme
import TriremeEncryption

/// Every member takes every command, so the primary is only the node to which clients are sent. Hosts of one site that see the same name the same one.
struct RespShardView: Sendable {
    /// How long a question waits for a probe on which the choice of the primary does not depend.
    private static var grace: TimeAmount { .milliseconds(100) }
    /// How old a result of the other nodes may be, while the primary is ready.
    private static var otherAge: TimeAmount { .seconds(1) }

    enum Health: Sendable {
        case unknown, ready, notReady, silent

        /// Lower is better. A node that was never probed gets its chance first.
        fileprivate var rank: Int { self == .silent ? 2 : self == .notReady ? 1 : 0 }
    }

    struct Node: Sendable {
        let address: RespNodeAddress
        let isInOwnSite: Bool
        fileprivate(set) var health: Health = .unknown
        /// When the probe began and ended that gave ``health``.
        fileprivate var checked: (start: NIODeadline, end: NIODeadline)?
        /// When the probe began that is in flight.
        fileprivate var probeStart: NIODeadline?

        fileprivate func isChecked(since time: NIODeadline) -> Bool { checked.map { $0.start >= time } ?? false }
    }

    private(set) var shard: Configuration.Shard
    /// Its place stays, since questions name places.
    var isRemoved: Bool = false { didSet { if isRemoved { nodes = [] } } }
    let cluster: ClusterID
    /// In the order of preference.
    private(set) var nodes: [Node] = []
    /// Of the list of members; 0: any list that a node tells is newer.
    private var epoch: Int
    private var hosts: [Int: Configuration.Member]
    private let ownHost: Int
    /// This host runs a node of the shard, whatever the others say.
    private var runsHere: Bool = false

    init(_ shard: Configuration.Shard, cluster: ClusterID, hosts: [Int: Configuration.Member], ownHost: Int) {
        (self.shard, self.cluster, self.hosts, self.ownHost, epoch) = (shard, cluster, hosts, ownHost, shard.epoch)
        list(shard.servingHosts)
    }

    /// The first node of the best health.
    var primary: Node? { nodes.min { $0.health.rank < $1.health.rank } }
    var primaryElsewhere: Node? { nodes.filter { $0.address.host != ownHost }.min { $0.health.rank < $1.health.rank } }

    // MARK: Members

    /// Takes the members and hosts of a newer view, and keeps what it knows of those that stay.
    mutating func follow(_ newer: RespShardView) {
        let isBehind = newer.epoch < epoch && newer.shard == shard
        let ids = isBehind ? nodes.map(\.address.host) : newer.shard.servingHosts
        (shard, hosts, epoch) = (newer.shard, newer.hosts, isBehind ? epoch : newer.epoch)
        nodes = nodes.filter { old in
            newNode(on: old.address.host).map {
                ($0.address.names, $0.address.port) == (old.address.names, old.address.port)
            } == true
        }
        list(ids)
    }

    mutating func note(runsHere: Bool) {
        self.runsHere = runsHere
        list(nodes.map(\.address.host))
    }

    /// Only hosts that this one knows count, so an answer cannot send clients out of the cluster.
    private mutating func list(_ ids: [Int]) {
        guard !isRemoved else { return }
        let all = Set(ids + (runsHere ? [ownHost] : [])).sorted().compactMap { id in
            nodes.first { $0.address.host == id } ?? newNode(on: id)
        }
        nodes = [true, false].flatMap { isInOwnSite in
            let alike = all.filter { $0.isInOwnSite == isInOwnSite }
            // Shards with the same hosts begin at different ones.
            return alike.indices.map { alike[($0 + shard.id) % alike.count] }
        }
    }

    private func newNode(on id: Int) -> Node? {
        guard var host = hosts[id],
            let port = host.respPort.flatMap({ UInt16(exactly: Int($0) + (shard.portOffset ?? shard.id)) })
        else {
            return nil
        }
        host.address = shard.seat(of: id)?.address ?? host.address
        let address = RespNodeAddress(
            cluster: cluster, host: id, names: host.advertisedAddresses, port: Int(port))
        return Node(address: address, isInOwnSite: host.site == hosts[ownHost]?.site)
    }

    // MARK: Probes

    /// The nodes to probe for a question that came at `asked`.
    ///
    /// - Parameter gap: the least time between the starts of two probes of one node.
    /// - Returns: each with whether the question cannot be answered without it.
    func due(asked: NIODeadline, now: NIODeadline, gap: TimeAmount) -> [(node: RespNodeAddress, isNeeded: Bool)] {
        guard let primary else { return [] }
        return nodes.compactMap { node in
            let isPrimary = node.address.host == primary.address.host
            guard node.probeStart == nil else { return nil }
            if let checked = node.checked {
                guard checked.start < asked, now - checked.start >= gap else { return nil }
                guard isPrimary || primary.health != .ready || now - checked.end >= Self.otherAge else { return nil }
            }
            return (node.address, isPrimary && node.health != .silent)
        }
    }

    /// Whether a question that came at `asked` can be answered. The primary has to answer a probe that began after it: a client
    /// that has just lost its node asks at once, and some give up after three more attempts.
    func isSettled(asked: NIODeadline, now: NIODeadline) -> Bool {
        guard let primary else { return true }
        guard primary.health == .silent || primary.isChecked(since: asked) else { return false }
        return !nodes.contains { node in
            !node.isChecked(since: asked) && node.probeStart.map { now - $0 < Self.grace } == true
        }
    }

    /// Whether the primary's last probe ended at `time` or later.
    func isFresh(since time: NIODeadline) -> Bool { primary.map { $0.checked.map { $0.end >= time } ?? false } ?? true }

    mutating func beginProbe(of host: Int, now: NIODeadline) {
        guard let place = nodes.firstIndex(where: { $0.address.host == host }) else { return }
        nodes[place].probeStart = now
    }

    /// - Parameter answer: `nil` where the node gave none.
    mutating func endProbe(of host: Int, _ answer: RespNodeState?, now: NIODeadline) {
        guard let place = nodes.firstIndex(where: { $0.address.host == host }), let start = nodes[place].probeStart
        else { return }
        nodes[place].health = answer.map { $0.isReady ? .ready : .notReady } ?? .silent
        (nodes[place].checked, nodes[place].probeStart) = ((start, now), nil)
        let known = nodes.map(\.address.host)
        if let answer, answer.epoch >= epoch, answer.hosts.contains(where: { hosts[$0]?.respPort != nil }) {
            // Two nodes of one epoch may each know the hosts of other members.
            list(answer.epoch == epoch ? known + answer.hosts : answer.hosts)
            epoch = answer.epoch
        } else if nodes.allSatisfy({ $0.health == .silent }) {
            // What was learnt may have been wrong.
            list(known + shard.servingHosts)
            epoch = 0
        }
    }
}

/// Where a node listens.
package struct RespNodeAddress: Sendable {
    /// The shard's.
    package let cluster: ClusterID
    package let host: Int
    /// Addresses or host names, as the cluster file has them: one for each network of clients.
    let names: [String]
    package let port: Int
    /// Forty hexadecimal digits, the same at every host and after every start.
    let id: String

    init(cluster: ClusterID, host: Int, names: [String], port: Int) {
        (self.cluster, self.host, self.names, self.port) = (cluster, host, names, port)
        id = Self.id(cluster: cluster, host: host)
    }

    func name(in network: Int) -> String { names[network < names.count ? network : 0] }

    /// - Parameter host: `nil` for the ID of the shard itself.
    static func id(cluster: ClusterID, host: Int?) -> String {
        Array("\(cluster) \(host ?? -1)".utf8).withUnsafeBytes(Cryptography.sha1Text)
    }
}

extension Configuration.Shard {
    /// A witness has no keys.
    var servingHosts: [Int] { members.filter { $0.role != .witness }.map(\.host) }
}
