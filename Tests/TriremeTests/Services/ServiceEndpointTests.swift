// One caller for all four typed handles.
import Testing
import TriremeServer
import TriremeShards

private struct Till: ShardedService {
    var total = 0
    static func key(of command: Int) -> ShardKey { "till" }
    static func key(ofQuery query: Bool) -> ShardKey { "till" }
    mutating func execute(_ command: Int, in context: inout Context) -> Int {
        total += command
        return total
    }
    func answer(_ query: Bool) -> Int { total }
}

extension ShardHostTests {
    @Test func aCallerAcceptsAnyTypedHandle() async throws {
        let (plain, sharded) = (TestCluster(members: 1, durability: .memory), try Hosts(1, shards: [[0], [0]]))
        defer { withExtendedLifetime((plain, sharded)) {} }
        let replica = try await plain.start(0, format: true, service: Till())
        let listener = try replica.raw.listen(on: "127.0.0.1:0")
        let endpoints: [any ServiceEndpoint<Till>] = [
            replica, try await RemoteService<Till>(RemoteSettings(addresses: [listener.address])),
            try await sharded.start(0, format: true, service: Till()),
            try await RemoteShardedService<Till>(RemoteSettings(addresses: sharded.configuration.guideAddresses)),
        ]
        for (endpoint, total) in zip(endpoints, [5, 10, 5, 10]) {
            #expect(try await endpoint.submit(5) == total)
            #expect(try await endpoint.query(true) == total)
        }
    }
}
