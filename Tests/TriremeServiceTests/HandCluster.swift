// One node of a Redis Cluster on a hand-moved event loop. A test says what the other nodes answer to probes.
import NIOCore
import NIOEmbedded
import Trireme
import TriremeRESP

/// Four hosts and two shards. Shard 0 is on the hosts 0, 1 and 2, and owns `bar` and `hello`. Shard 1 is on 1, 2 and 3, and owns `foo`.
/// The node is host 0's of shard 0.
final class HandCluster: @unchecked Sendable {
    enum Answer {
        case state(RespNodeState)
        /// Nothing listens.
        case refusal
        /// The host is switched off: the probe ends after a second.
        case timeout
    }

    /// By host. The others are ready.
    var answers: [Int: Answer] = [:]
    var storeVersion = 5
    let late = LateReplies()
    private(set) var probes: Int = 0
    private(set) var harness: RespHarness!
    private(set) var client: RespHarness.Client!
    let configuration: Configuration
    private(set) var host: RespClusterHost!

    init(access: HandAccess? = nil, _ change: (inout Configuration) -> Void = { _ in }) throws {
        var file = Configuration(
            clusterID: ClusterID(high: 1, low: 2),
            members: (0..<4).map { Configuration.Member(id: $0, address: "192.0.2.1\($0)", respPort: 7_000) },
            interface: "lo")
        file.shards = [
            .init(id: 0, hosts: [0, 1, 2], ranges: [0...8_191]),
            .init(id: 1, hosts: [1, 2, 3], ranges: [8_192...16_383]),
        ]
        change(&file)
        configuration = file
        let eventLoop = EmbeddedEventLoop()
        host = try RespClusterHost(file, host: 0, on: eventLoop) { [unowned self] node in
            probes += 1
            switch answers[node.host] ?? .state(RespNodeState(isReady: true)) {
            case .state(let state): return eventLoop.makeSucceededFuture(state)
            case .refusal: return eventLoop.makeSucceededFuture(nil)
            case .timeout: return eventLoop.scheduleTask(in: .seconds(1)) { nil }.futureResult
            }
        }
        host.lateReplies = { [late] _ in late }
        var settings = RespConfiguration()
        settings.node = host.node(
            of: 0, storeVersion: { [unowned self] in storeVersion },
            state: { RespNodeState(isReady: true, epoch: 1, hosts: [0, 1, 2]) })
        (settings.access, settings.cluster) = (access, try file.ofShard(0).clusterID)
        harness = RespHarness(settings, eventLoop: eventLoop)
        client = try harness.connect()
    }

    func wait(milliseconds: Int64) { harness.eventLoop.advanceTime(by: .milliseconds(milliseconds)) }

    /// Lets time pass until the reply has come, and longer than a redirection trusts a probe.
    func ask(_ command: String) throws -> String {
        var reply = try client.ask(command + "\r\n")
        for _ in 0..<3_000 where reply.isEmpty {
            wait(milliseconds: 1)
            reply = try client.received()
        }
        wait(milliseconds: 200)
        return reply
    }

    /// The hosts that CLUSTER SLOTS names for shard 1, the primary first.
    func hostsOfShardOne() throws -> [Int] {
        try ask("CLUSTER SLOTS").matches(of: /192\.0\.2\.1(\d)\r\n:7001/).compactMap { Int($0.1) }
    }
}
