// A hold of upgrades outlasts the host that has got it.
import Foundation
import Testing
import TriremeShards

private struct Deposits<Books: ShopBooks>: ShardedService, MigratingService, Sendable {
    var books = Books()
    static var newestVersion: Int { Books.versions.upperBound }
    static var migrations: [Int: StateMigration] { newestVersion > 1 ? [2: { $0.books.migrate() }] : [:] }
    static func key(of euros: Int) -> ShardKey { ShardKey(euros) }
    /// Replies with the version in force.
    mutating func execute(_ euros: Int, in context: inout Context) -> Int {
        books.add(euros, to: 7, version: context.version)
        return context.version
    }
}

extension ShardHostTests {
    @Suite struct HeldVersions {
        @Test(.timeLimit(.minutes(3))) func aDrainKeepsTheHoldAndAnotherHostReleasesIt() async throws {
            let cluster = try Hosts(2, shards: [[0]], durability: .disk)
            let old = try await cluster.found(Deposits<Shops.InEuros>())
            try await eventually { old[0].raw.replicas[0]?.status.schemaEdition == 1 }
            // As a release without the directory's holds leaves it. Tests/Chaos/kept.py uses the command.
            old[0].stop()
            try "1\n".write(toFile: cluster.directory + "/0/shard-0/held-version", atomically: false, encoding: .utf8)
            for id in 0..<2 { _ = try await cluster.start(id, service: Deposits<Shops.InBoth>()) }
            try await eventually { cluster.running[0]?.clusterStatus?.hosts.allSatisfy(\.isAlive) == true }
            try await cluster.running[0]?.change(.drainHost(0))

            // The way back is open, and a restart does not close it.
            #expect(
                try await cluster.start(1, service: Deposits<Shops.InEuros>()).submit(1, timeout: .seconds(60)) == 1)
            let new = try await cluster.start(1, service: Deposits<Shops.InBoth>())
            #expect(new.raw.replicas[0]?.status.holdsUpgrades == true)
            try await new.raw.replicas[0]?.releaseUpgrades()
            try await eventually { try await new.submit(1, timeout: .seconds(60)) == 2 }
        }
    }
}
