// The examples of services and replicas. README.md and docs/coding quote them word for word (DocumentedCodeTests).
import Logging
import Testing
import Trireme
import TriremeAdmin
import TriremeMetrics

@Suite(.serialized, .timeLimit(.minutes(5))) struct EmbeddingExamples {
    private let cluster = TestCluster(members: 1)
    private var configuration: Configuration { cluster.configuration }
    private var directory: String { cluster.directory }

    private func start<Service: ReplicatedService & Sendable>(_ service: Service) async throws -> ServiceReplica<
        Service
    > {
        try await cluster.start(0, format: true, service: service)
    }

    /// Accounts with balances. The stored properties are the replicated state.
    struct Ledger: ReplicatedService {
        enum Command { case book(account: Int, amount: Int) }
        enum Event { case overdrawn(account: Int) }
        var balances: [Int: Int] = [:]

        mutating func execute(_ command: Command, in context: inout Context) -> Int {
            switch command {
            case .book(let account, let amount):
                let (balance, overflows) = answer(account).addingReportingOverflow(amount)
                guard !overflows else { return answer(account) }
                balances[account] = balance
                if balance < 0 { context.emit(.overdrawn(account: account)) }
                return balance
            }
        }
        func answer(_ account: Int) -> Int { balances[account] ?? 0 }
    }

    struct Locks: TimedService {
        enum Event: Equatable { case freed(lock: UInt64) }
        var holders: [UInt64: UInt64] = [:]

        /// Takes a lock for ten seconds, and replies with a fencing token.
        mutating func execute(_ lock: UInt64, in context: inout Context) -> FencingToken? {
            guard let session = context.session, holders[lock, default: session] == session else { return nil }
            holders[lock] = session
            context.schedule(lock, after: .seconds(10))
            return context.token
        }
        mutating func fire(_ lock: UInt64, in context: inout Context) {
            holders[lock] = nil
            context.emit(.freed(lock: lock))
        }
        mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, in context: inout Context) {
            for lock in holders.keys.sorted() where holders[lock] == session {
                context.cancel(lock)
                fire(lock, in: &context)
            }
        }
    }

    struct Bank: PartitionedService {
        enum Command {
            case deposit(account: Int, amount: Int)
            case transfer(from: Int, to: Int, amount: Int)
        }
        var balances: [Int: Int] = [:]

        static func partition(of command: Command) -> Int? {
            if case .deposit(let account, _) = command { account } else { nil }
        }
        mutating func execute(_ command: Command, in context: inout Context) {
            guard case .deposit(let account, let amount) = command else { return }
            if case (let sum, false) = answer(account).addingReportingOverflow(amount) { balances[account] = sum }
        }
        static func execute(_ command: Command, across partitions: inout ServicePartitions<Bank>) -> Void? {
            guard case .transfer(let from, let to, let amount) = command, from != to,
                case (let rest, false) = partitions[from].answer(from).subtractingReportingOverflow(amount),
                case (let sum, false) = partitions[to].answer(to).addingReportingOverflow(amount)
            else { return nil }
            partitions.update(from) { bank, _ in bank.balances[from] = rest }
            partitions.update(to) { bank, _ in bank.balances[to] = sum }
            return ()
        }
        static func partition(ofQuery account: Int) -> Int? { account }
        func answer(_ account: Int) -> Int { balances[account] ?? 0 }
    }

    struct Till: ReplicatedService {
        enum Command {
            case sell(price: Int)
            case reset
        }
        /// No number of sales overflows 128 bits.
        var total: Int128 = 0

        static var newestVersion: Int { 2 }
        static func version(of command: Command) -> Int { if case .reset = command { 2 } else { 1 } }

        mutating func execute(_ command: Command, in context: inout Context) -> Int128 {
            switch command {
            // From version 2 on each sale costs a fee.
            case .sell(let price): total += Int128(price) - (context.version >= 2 ? 1 : 0)
            case .reset: total = 0
            }
            return total
        }
    }

    @Test func theFirstCommand() async throws {
        let replica = try await ServiceReplica(
            configuration, id: 0, dataDirectory: directory, format: true, service: Ledger())
        let balance = try await replica.submit(.book(account: 7, amount: 100))
        #expect(balance == 100)
    }

    @Test func aSessionAQueryAndAnEvent() async throws {
        let replica = try await start(Ledger())
        let session = try await replica.openSession(idle: .seconds(30), keepsAlive: true)
        let balance = try await session.submit(.book(account: 7, amount: -5))
        let current = try await replica.query(7)
        for try await entry in replica.events(after: nil) {
            print(entry.position, entry.value)
            break
        }
        #expect(balance == -5 && current == -5)
    }

    @Test func aLockEndsWithItsSession() async throws {
        let replica = try await start(Locks())
        let (first, second) = (try await replica.openSession(), try await replica.openSession())
        let token = try #require(try await first.submit(1))
        #expect(try await second.submit(1) == nil)
        try await first.close()
        #expect(try #require(try await second.submit(1)) > token)
        #expect(try await replica.events(after: nil).first { _ in true }?.value == .freed(lock: 1))
    }

    @Test func partitions() async throws {
        var configuration = configuration
        configuration.partitions = 8
        let replica = try await ServiceReplica(
            configuration, id: 0, dataDirectory: directory, format: true, partition: { _ in Bank() })
        for account in 0..<20 { try await replica.submit(.deposit(account: account, amount: 100)) }
        for from in 0..<20 { try await replica.submit(.transfer(from: from, to: (from + 7) % 20, amount: from)) }
        for account in 0..<20 { #expect(try await replica.query(account) == 100 - account + (account + 13) % 20) }
    }

    @Test func theVersionInForceDecides() async throws {
        let replica = try await start(Till())
        while (try? await replica.submit(.reset)) == nil { try await Task.sleep(for: .milliseconds(10)) }
        #expect(try await replica.submit(.sell(price: 10)) == 9)
    }

    @Test func submitWithATimeout() async throws {
        let replica = try await start(Ledger())
        do {
            let balance = try await replica.submit(.book(account: 7, amount: 100), timeout: .milliseconds(500))
            print("new balance:", balance)
        } catch let error where error.code == .outcomeUnknown {
            print("it may be booked, so retry only with a session: \(error)")
        } catch {
            print("not executed: \(error)")
        }
    }

    @Test func manyCommandsInOneAwait() async throws {
        let replica = try await start(Ledger())
        let bookings = (1...500).map { Ledger.Command.book(account: $0, amount: 1) }
        for (booking, outcome) in zip(bookings, await replica.submit(contentsOf: bookings)) {
            if case .failure(let error) = outcome { print(booking, error) }
        }
        #expect(try await replica.query(500) == 1)
    }

    @Test func theFastClient() async throws {
        let replica = try await start(Ledger())
        func take(_ tag: UInt64, _ outcome: ServiceClient<Ledger>.Outcome) {
            switch outcome {
            case .reply(let balance): print(tag, "leaves a balance of \(balance)")
            case .refused(let error): print(tag, "was not executed: \(error)")
            case .unknown(let error): print(tag, "may have been executed: \(error)")
            }
        }
        var client = try replica.client()
        for tag in 0..<1_000 as Range<UInt64> { client.send(.book(account: 7, amount: 1), tag: tag, take) }
        client.collectAll(take)
        #expect(try await replica.query(7) == 1_000)
    }

    @Test func beginningAndEnd() async throws {
        let replica = try await ServiceReplica(
            configuration, id: 0, dataDirectory: cluster.directory, format: true, service: Ledger(),
            logger: Logger(label: "ledger.replica")
        ) { error in
            print("the replica has ended by itself: \(error)")
        }
        await replica.stop(within: .seconds(5))
    }

    @Test func aMemberThatHasLostItsData() async throws {
        let cluster = TestCluster(members: 3)
        for id in 0..<3 { try await cluster.start(id, format: true, service: Ledger()) }
        _ = try await cluster.replicas[2]!.submit(Wire().encode(Ledger.Command.book(account: 7, amount: 1)))
        cluster.stop(2)
        let (configuration, emptyDirectory) = (cluster.configuration, cluster.directory + "/new")
        let replica = try await ServiceReplica(
            configuration, id: 2, dataDirectory: emptyDirectory, joins: true, service: Ledger())
        #expect(try await replica.submit(.book(account: 7, amount: 1)) == 2)
    }

    @Test func status() async throws {
        let replica = try await start(Ledger())
        for await status in replica.raw.statusChanges {
            print(status.isReady ? "ready" : "not ready: \(status.reason!)")
            if status.isReady { break }
        }
        let reporting = Task { await replica.raw.reportMetrics(every: .seconds(10)) }
        reporting.cancel()
        let admin = try await replica.raw.serveAdmin(on: "127.0.0.1:0")
        print("the live page is at http://\(admin.address)/")
        await admin.stop()
    }

    @Test func backupAndRestore() async throws {
        let replica = try await start(Ledger())
        let (file, emptyDirectory) = (directory + "/a", directory + "/b")
        var configuration = configuration
        try await replica.submit(.book(account: 7, amount: 1))
        let backup = try await replica.raw.backup(to: file)
        print("the file has the state after slot \(backup.slot)")
        configuration.clusterID = backup.newClusterID
        try await Replica.restore(configuration, id: 0, dataDirectory: emptyDirectory, from: file)
    }

    @Test func theLastMember() async throws {
        let (directory, file) = (directory + "/0", directory + "/a")
        try await start(Ledger()).submit(.book(account: 7, amount: 1))
        cluster.stop(0)
        let clusterID = try await Replica.recover(
            configuration, dataDirectory: directory, stateMachine: ServiceMachine(Ledger()), to: file
        ) { state in
            print("member \(state.member) has the state up to slot \(state.slot)")
            return true
        }
        #expect(clusterID != nil && clusterID != configuration.clusterID)
    }
}

extension EmbeddingExamples.Locks {
    static func timersPerSlot(inVersion version: Int) -> Int { 1_000 }
}
