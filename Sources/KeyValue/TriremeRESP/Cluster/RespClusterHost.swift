// What the Redis nodes of one host share: where the keys are, what is known of the other nodes, and the event loops.
import NIOCore
import NIOPosix
import Synchronization
import Trireme
import TriremeClient

/// Make one for the process, give each shard's ``RespServer`` a node of it, and stop it after the last server.
package final class RespClusterHost: Sendable {
    /// How this host executes a command with keys of several shards.
    package enum Reach: Sendable {
        case transactions(@Sendable ([Coordinator.Command]) async throws(TriremeError) -> Coordinator.Outcome)
        /// Why it cannot, and how to change that.
        case none(String)
    }
    package typealias Read = @Sendable (_ shard: Int, _ query: [UInt8]) async -> [UInt8]?
    private struct State {
        var configuration: Configuration
        var ranges: [Int: RespOwnRanges] = [:]
        var reach: Reach = .none("send one command for each")
        var usage: UsageCounter?
        var catchUp: (@Sendable (Int) async -> Bool)?
        var lateReplies: @Sendable (Int) -> LateReplies = { _ in LateReplies() }
        var read: Read?
        var gossip: RespGossip?
        /// The nodes that serve here, by shard.
        var nodes: [Int: RespClusterNode] = [:]
        var isStopped: Bool = false
    }
    let id: Int
    /// It also takes what probes tell, so it only words replies. No key is ever executed on its word ◆.
    let hints: ShardAtlas
    let prober: RespProber
    /// How many nodes divide the process's descriptors and memory.
    let nodeCount: Int
    /// The host was removed from the cluster, so no SCAN may begin here.
    let hasLeft: Atomic<Bool> = Atomic(false)
    private let state: Mutex<State>
    /// What each of this host's `clientAddresses` stands for.
    private let networks: [[IPAddress]]
    private let servers: any EventLoopGroup
    private let probing: any EventLoop
    private let threads: [MultiThreadedEventLoopGroup]

    /// It starts a thread for the probes, and one for each of the host's shards, but no more than there are cores.
    package convenience init(_ configuration: Configuration, host: Int, gossip: RespGossip) throws(TriremeError) {
        let map = try configuration.shardMap
        let servers = MultiThreadedEventLoopGroup(
            numberOfThreads: min(Self.nodeCount(configuration, host), System.coreCount))
        let probes = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let probing = probes.next()
        self.init(configuration, map, host: host, servers: servers, probing: probing, threads: [probes, servers]) {
            RespProbe.ask($0, by: gossip, on: probing)
        }
        state.withLock { $0.gossip = gossip }
    }

    /// For tests, which move the event loop and answer the probes.
    package convenience init(
        _ configuration: Configuration, host: Int, on eventLoop: any EventLoop,
        probe: @escaping @Sendable (RespNodeAddress) -> EventLoopFuture<RespNodeState?>
    ) throws(TriremeError) {
        self.init(
            configuration, try configuration.shardMap, host: host, servers: eventLoop, probing: eventLoop, threads: [],
            probe: probe)
    }

    private init(
        _ configuration: Configuration, _ map: ShardMap, host: Int, servers: any EventLoopGroup, probing: any EventLoop,
        threads: [MultiThreadedEventLoopGroup], probe: @escaping RespProber.Probe
    ) {
        let hints = ShardAtlas(map)
        networks = (configuration.member(host)?.clientAddresses ?? []).map { (try? IPAddress.all(of: $0)) ?? [] }
        state = Mutex(State(configuration: configuration))
        (self.hints, id) = (hints, host)
        (self.servers, self.probing, self.threads) = (servers, probing, threads)
        nodeCount = Self.nodeCount(configuration, host)
        prober = RespProber(Self.views(configuration, host), on: probing) { node in
            probe(node).always { hints.learn((try? $0.get())?.runs ?? []) }
        }
    }

    private static func views(_ configuration: Configuration, _ host: Int) -> [RespShardView] {
        let hosts = Dictionary(configuration.members.map { ($0.id, $0) }) { first, _ in first }
        return configuration.shards.map {
            RespShardView($0, cluster: $0.clusterID(in: configuration.clusterID), hosts: hosts, ownHost: host)
        }
    }

    var configuration: Configuration { state.withLock { $0.configuration } }
    /// A client that has come to this host's second address is sent to the second addresses of the others, since it may reach no other network.
    func network(of localAddress: String) -> Int {
        guard networks.count > 1 else { return 0 }
        let local = IPAddress(String(localAddress[..<(localAddress.lastIndex(of: ":") ?? localAddress.endIndex)]))
        return networks.firstIndex { $0.contains { $0 == local } } ?? networks.firstIndex {
            $0.first?.family == local?.family
        } ?? 0
    }

    package var reach: Reach {
        get { state.withLock { $0.reach } }
        set { state.withLock { $0.reach = newValue } }
    }
    /// Waits until this host's replica of a shard has executed all that was acknowledged, and returns whether it has. `nil` where no range moves.
    package var catchUp: (@Sendable (Int) async -> Bool)? {
        get { state.withLock { $0.catchUp } }
        set { state.withLock { $0.catchUp = newValue } }
    }
    /// Asks any replica of a shard. `nil` where this host reaches no other one.
    package var read: Read? {
        get { state.withLock { $0.read } }
        set { state.withLock { $0.read = newValue } }
    }
    /// Of each shard's replica on this host. Set it before the first node is made.
    package var lateReplies: @Sendable (Int) -> LateReplies {
        get { state.withLock { $0.lateReplies } }
        set { state.withLock { $0.lateReplies = newValue } }
    }
    /// Set it before the first node is made.
    package var usage: UsageCounter? {
        get { state.withLock { $0.usage } }
        set { state.withLock { $0.usage = newValue } }
    }

    /// Takes the hosts and shards in force.
    package func adopt(_ configuration: Configuration) throws(TriremeError) {
        prober.follow(Self.views(configuration, id))
        hints.extend(to: try configuration.shardMap)
        state.withLock { $0.configuration = configuration }
    }

    /// Until the cluster has a directory, hosts of an earlier release may probe the RESP ports.
    var answersPlainProbes: Bool { state.withLock { $0.gossip }?.isInUse() != true }

    /// Answers what ``RespGossip`` has brought from another host. The node's own event loop does, so a node that hangs is silent.
    package func answer(probe: [UInt8], reply: @escaping @Sendable ([UInt8]) -> Void) {
        let wanted = String(decoding: probe, as: UTF8.self)
        guard let node = state.withLock({ $0.nodes.values.first { "\($0.cluster)" == wanted } }) else {
            return reply([])
        }
        post(to: node.eventLoop) { reply(Array(node.probeAnswer.utf8)) }
    }
    func note(_ node: RespClusterNode, serves: Bool) { state.withLock { $0.nodes[node.shard] = serves ? node : nil } }

    /// Sends the clients of this host's node to the shard's other nodes, or no longer.
    package func divert(_ shard: Int, _ isOn: Bool) { ranges(of: shard).divert(isOn) }

    /// A session outlives the shard that has opened it.
    func shard(with cluster: ClusterID) -> Int? {
        if let view = prober.views.first(where: { $0.cluster == cluster }) { return view.shard.id }
        let file = configuration
        return file.removedShards.first { $0.clusterID(in: file.clusterID) == cluster }?.id
    }

    /// A shard's own state has changed.
    package func note(_ view: RangeView, of shard: Int) {
        hints.learn(view.places.runs)
        ranges(of: shard).note(view)
    }
    private func ranges(of shard: Int) -> RespOwnRanges {
        state.withLock { state in
            let ranges =
                state.ranges[shard]
                ?? RespOwnRanges(shard: shard, founding: state.configuration.shard(shard)?.ranges ?? [])
            state.ranges[shard] = ranges
            return ranges
        }
    }

    /// Runs a job on an event loop, unless the loops have ended.
    func post(to eventLoop: any EventLoop, _ job: @escaping @Sendable () -> Void) {
        state.withLock { if !$0.isStopped { eventLoop.execute(job) } }
    }

    private static func nodeCount(_ configuration: Configuration, _ host: Int) -> Int {
        let own = configuration.shards.count { $0.seat(of: host) != nil }
        // A new host gets its shards later.
        return own > 0 ? own : min(4, configuration.shards.count)
    }

    /// The node of a shard whose replica on this host is not a witness. It does not keep the replica alive.
    package func node(of shard: Int, replica: ReplicaHost, after former: RespServer?) -> RespClusterNode {
        let (board, own) = (replica.board, replica.configuration)
        let version: @Sendable () -> Int = { Int(board.report.versions.machine) }
        return node(of: shard, storeVersion: version, after: former) { [self] in
            let report = board.report
            var present = configuration
            present.adopt(own.inForce(report), asShard: shard) {
                $0.id == report.me ? id : namedHost(of: $0.id, in: shard)
            }
            // For a member at an unknown address, `adopt` has made up a host.
            let hosts = present.shard(shard)?.servingHosts.filter { configuration.member($0) != nil }
            return RespNodeState(
                isReady: report.readiness == .ready || report.readiness == .readmitting,
                epoch: max(own.epoch, Int(report.newestEpoch)), hosts: hosts ?? [])
        }
    }

    /// The order records addresses as numbers, which tell nothing about a host that the file has by name. Its probe shows whether it is still there.
    private func namedHost(of member: Int, in shard: Int) -> Int? {
        guard let seat = configuration.shard(shard)?.members.first(where: { $0.id == member }) else { return nil }
        return HostName.isNeeded(seat.address ?? configuration.member(seat.host)?.address) ? seat.host : nil
    }

    /// - Parameter state: called on the node's event loop for each probe.
    package func node(
        of shard: Int, storeVersion: @escaping @Sendable () -> Int = { 1 }, after former: RespServer? = nil,
        state: @escaping @Sendable () -> RespNodeState
    ) -> RespClusterNode {
        guard let place = prober.place(ofShard: shard) else {
            preconditionFailure("a node of a shard that the configuration does not have")
        }
        prober.note(runsHere: true, at: place)
        return RespClusterNode(
            host: self, place: place, shard: shard, cluster: prober.view(place).cluster, ranges: ranges(of: shard),
            lateReplies: lateReplies(shard),
            eventLoop: former?.loops[0].eventLoop ?? servers.next(), storeVersion: storeVersion, state: state)
    }

    /// A node for the port of a shard that has no replica here.
    package func redirector(of shard: Int, after former: RespServer? = nil) -> RespClusterNode {
        let ranges = RespOwnRanges(shard: shard, founding: [])
        ranges.divert(true)
        return RespClusterNode(
            host: self, place: nil, shard: shard, cluster: hints[shard]?.cluster ?? configuration.clusterID,
            ranges: ranges, lateReplies: LateReplies(), eventLoop: former?.loops[0].eventLoop ?? servers.next(),
            storeVersion: { 1 }, state: { RespNodeState(isReady: false) })
    }

    /// For the ring of replies of each node's client. A ring that was used stays in memory, so many nodes get smaller ones.
    package var replyBytes: Int { nodeCount <= 4 ? ReplicaClients.usualReplyBytes : 1 << (nodeCount <= 16 ? 20 : 19) }

    /// Ends the threads. Every server has stopped before.
    package func stop() async {
        state.withLock { $0.isStopped = true }
        try? await probing.submit { [prober] in prober.close() }.get()
        for group in threads { try? await group.shutdownGracefully() }
    }
}

/// One replica of a shard, as Redis Cluster's clients see it.
package struct RespClusterNode: Sendable {
    let host: RespClusterHost
    /// The index of the shard's view; `nil` for a redirector.
    let place: Int?
    let shard: Int
    /// The shard's.
    let cluster: ClusterID
    let ranges: RespOwnRanges
    let lateReplies: LateReplies
    /// Other nodes may share it.
    let eventLoop: any EventLoop
    /// The one in force, as far as the replica knows.
    let storeVersion: @Sendable () -> Int
    let state: @Sendable () -> RespNodeState

    var id: String { RespNodeAddress.id(cluster: cluster, host: host.id) }

    var isRedirector: Bool { place == nil }

    /// Its server listens.
    package func arrive() { host.note(self, serves: true) }
    /// Its server has stopped.
    func leave() {
        guard let place else { return }
        host.note(self, serves: false)
        host.prober.note(runsHere: false, at: place)
    }
}
