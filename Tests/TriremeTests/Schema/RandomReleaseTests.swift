// Seeded chains of three releases. Each edit is refused, or its cluster, a new machine and every earlier backup have the right total.
import Testing
import Trireme
import TriremeCore

@Suite(.serialized, .timeLimit(.minutes(10))) struct RandomReleaseTests {
    /// The last of each list ends with a slip.
    private static let commands: [[any ShopCommand.Type]] = [
        [Shops.Plain.self, Shops.Retiring.self, Shops.Removed.self],
        [Shops.Plain.self, Shops.Wrapped.self, Shops.Retiring.self],
        [Shops.Wrapped.self, Shops.Retiring.self, Shops.Removed.self],
        [Shops.Plain.self, Shops.Wrapped.self, Shops.Swapped.self],
    ]
    private static let books: [[any ShopBooks.Type]] = [
        [Shops.InEuros.self, Shops.InBoth.self, Shops.InCents.self],
        [Shops.InEuros.self, Shops.InTable<HashOrder<Shops.Narrow>>.self, Shops.InTable<HashOrder<Shops.Wide>>.self],
        [Shops.InEuros.self, Shops.InEuros.self, Shops.InBoth.self],
        [
            Shops.InEuros.self, Shops.InTable<HashOrder<Shops.Wide>>.self,
            Shops.InTable<AscendingOrder<Shops.Wide>>.self,
        ],
    ]

    private final class Story {
        let cluster = TestCluster()
        var random: CoreRandom
        var (cents, backups, saved) = (0, [(file: String, cents: Int)](), String?.none)

        init(seed: Int) { random = CoreRandom(seed: UInt64(seed)) }

        /// Returns whether the check has let it pass.
        func release<Command: ShopCommand, Books: ShopBooks>(_: Command.Type, _: Books.Type) async throws -> Bool {
            typealias Service = Shops.Service<Command, Books>
            let schema = try ServiceSchema(Service.self)
            do { try saved.map { try schema.check(after: ServiceSchema(json: $0)) } } catch { return false }
            var all =
                try await exchange(&saved, with: schema.json) == nil
                ? cluster.found(Service()) : cluster.roll(to: Service())
            try await cluster.awaitEdition(backups.count + 1)
            try await eventually { all.allSatisfy { $0.raw.status.stateMachineVersion == Service.newestVersion } }
            for _ in 0...random.below(20) {
                let euros = Int(random.below(1_000))
                try await all[Int(random.below(3))].submit(.pay(Int(random.below(5)), euros))
                cents += 100 * euros
            }
            all[backups.count] = try await cluster.rejoin(backups.count, as: Service())
            for replica in all { try #require(try await replica.query(0) == cents) }
            for backup in backups {
                try await ServiceReplica<Service>.verifyBackup(at: backup.file)
                let (new, replica) = try await TestCluster.restored(
                    from: backup.file, members: 1 + 2 * Int(random.below(2)), as: Service())
                try await replica.submit(.pay(1, 1))
                try #require(try await new.restart(0, as: Service()).query(0) == backup.cents + 100)
            }
            // Only this member gets a snapshot, so the others' logs keep what the next release may have removed.
            backups.append(("\(cluster.directory)/backup\(backups.count)", cents))
            _ = try await all[Int(random.below(3))].raw.backup(to: backups[backups.count - 1].file).slot
            return true
        }
    }

    @Test(arguments: [0, 5, 10, 3, 12]) func everyReleaseKeepsTheTotal(seed: Int) async throws {
        let (story, commands, books) = (Story(seed: seed), seed % 4, seed / 4 % 4)
        for step in 0..<3 {
            let isSlip = step == 2 && (commands == 3 || books == 3)
            try #require(try await story.release(Self.commands[commands][step], Self.books[books][step]) != isSlip)
        }
    }
}
