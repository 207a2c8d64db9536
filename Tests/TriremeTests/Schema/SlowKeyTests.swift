// Real replicas refuse a key with too many combining marks, and replay those that an earlier cluster version has executed.
import Testing
import Trireme

struct SlowKeyTests {
    struct Labels: PartitionedService, Sendable {
        var count = 0
        static func partition(of labels: Set<String>) -> Int? { labels.count }
        static func partition(ofQuery labels: Set<String>) -> Int? { labels.count }
        mutating func execute(_ labels: Set<String>, in context: inout Context) { count += 1 }
        func answer(_ labels: Set<String>) -> Int { count }
        func prefetch(_ labels: Set<String>, with prefetcher: Prefetcher) {}
    }

    @Test(arguments: [1, 2]) func theLimitBeginsWithClusterVersion20(partitions: Int) async throws {
        let cluster = TestCluster(members: 1)
        let (slow, shortened) = (
            Set(["a" + repeatElement("\u{301}", count: 65)]), Set(["a" + repeatElement("\u{301}", count: 64)])
        )
        func start(format: Bool = false) async throws -> ServiceReplica<Labels> {
            cluster.stop(0)
            let replica = try await ServiceReplica(
                cluster.configuration, id: 0, dataDirectory: cluster.directory + "/0", format: format
            ) { _ in Labels() }
            cluster.replicas[0] = replica.raw
            return replica
        }
        (cluster.configuration.storedLevel, cluster.configuration.partitions) = (19, partitions)
        try await start(format: true).submit(slow)
        cluster.configuration.storedLevel = nil
        let replica = try await start()
        try await eventually { replica.raw.status.level >= 20 }
        #expect(await thrown { try await replica.submit(slow) }?.message.contains("64 combining marks") == true)
        #expect(await thrown { try await replica.query(slow) }?.message.contains("64 combining marks") == true)
        let outcomes = await replica.submit(contentsOf: [shortened, slow, shortened])
        #expect(outcomes.map { (try? $0.get()) != nil } == [true, false, true])
        #expect(try await start().query(["a"]) == 3)
    }
}
