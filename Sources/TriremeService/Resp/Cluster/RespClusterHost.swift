// What the Redis nodes of one host share: the map of the keys, what is known of the other nodes, and the event loops.
import NIOCore
import NIOPosix
import Trireme

/// Make one for the process, give each shard's ``RespServer`` a node of it, and stop it after the last server.
package final class RespClusterHost: Sendable {
    let id: Int
    let map: ShardMap
    let prober: RespProber
    /// How many nodes divide the process's descriptors and memory.
    let nodeCount: Int
    private let configuration: Configuration
    private let servers: any EventLoopGroup
    private let probing: any EventLoop
    private let threads: [MultiThreadedEventLoopGroup]

    /// It starts a thread for the probes, and one for each of the host's shards, but no more than there are cores.
    package convenience init(_ configuration: Configuration, host: Int) throws(TriremeError) {
        let map = try configuration.shardMap
        let servers = MultiThreadedEventLoopGroup(
            numberOfThreads: min(Self.nodeCount(configuration, host), System.coreCount))
        let probes = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let probing = probes.next()
        self.init(configuration, map, host: host, servers: servers, probing: probing, threads: [probes, servers]) {
            RespProbe.ask($0, on: probing)
        }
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
        (self.configuration, self.map, id) = (configuration, map, host)
        (self.servers, self.probing, self.threads) = (servers, probing, threads)
        nodeCount = Self.nodeCount(configuration, host)
        let hosts = Dictionary(configuration.members.map { ($0.id, $0) }) { first, _ in first }
        let views = zip(configuration.shards, map.shards).map {
            RespShardView($0, cluster: $1.cluster, hosts: hosts, ownHost: host)
        }
        prober = RespProber(views, on: probing, probe: probe)
    }

    private static func nodeCount(_ configuration: Configuration, _ host: Int) -> Int {
        max(1, configuration.shards.count { $0.seat(of: host) != nil })
    }

    /// The node of a shard whose replica on this host is not a witness. It does not keep the replica alive.
    package func node(of shard: Int, replica: ReplicaHost) -> RespClusterNode {
        let (board, own) = (replica.board, replica.configuration)
        return node(of: shard) { [self] in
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
    package func node(of shard: Int, state: @escaping @Sendable () -> RespNodeState) -> RespClusterNode {
        guard let place = configuration.shards.firstIndex(where: { $0.id == shard }) else {
            preconditionFailure("a node of a shard that the configuration does not have")
        }
        prober.note(runsHere: true, at: place)
        return RespClusterNode(host: self, place: place, eventLoop: servers.next(), state: state)
    }

    /// For the ring of replies of each node's client. A ring that was used stays in memory, so many nodes get smaller ones.
    package var replyBytes: Int { nodeCount <= 4 ? ReplicaClients.usualReplyBytes : 1 << (nodeCount <= 16 ? 20 : 19) }

    /// Ends the threads. Every server has stopped before.
    package func stop() async {
        try? await probing.submit { [prober] in prober.close() }.get()
        for group in threads { try? await group.shutdownGracefully() }
    }
}

/// One replica of a shard, as Redis Cluster's clients see it.
package struct RespClusterNode: Sendable {
    let host: RespClusterHost
    /// The shard's index in the cluster file.
    let place: Int
    /// Other nodes may share it.
    let eventLoop: any EventLoop
    let state: @Sendable () -> RespNodeState

    var shard: Int { host.map.shards[place].id }
    /// The shard's.
    var cluster: ClusterID { host.map.shards[place].cluster }
    var id: String { RespNodeAddress.id(cluster: cluster, host: host.id) }
    /// The ranges whose keys it serves.
    var ranges: [ClosedRange<Int>] { host.map.shards[place].ranges }

    /// Its server has stopped.
    func leave() { host.prober.note(runsHere: false, at: place) }
}

/// One bit for each range of keys: whether this node serves it.
struct RespOwnRanges: ~Copyable {
    private let words: UnsafeMutableBufferPointer<UInt64>

    init(_ ranges: [ClosedRange<Int>]) {
        words = .allocate(capacity: KeyRange.count / 64)
        words.initialize(repeating: 0)
        for range in ranges.joined() { words[range / 64] |= 1 << (range % 64) }
    }
    deinit { words.deallocate() }

    @inline(__always) func contains(_ range: Int) -> Bool { words[range &>> 6] &>> (range & 63) & 1 != 0 }
}
