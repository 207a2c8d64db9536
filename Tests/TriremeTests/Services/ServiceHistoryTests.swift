// A replica refuses a program that would execute its log in another way.
import Foundation
import Testing
import Trireme

private protocol Release: Sendable { static var number: Int { get } }

private struct Shop<Command: Release>: ReplicatedService {
    var stock = 100
    static var newestVersion: Int { Command.number }
    mutating func execute(_ command: Command, in context: inout Context) -> Int {
        stock -= 1
        return stock
    }
}

private struct Market<Command: Release, Since: Release>: TransactionalService {
    var stock = 100
    static var newestVersion: Int { Command.number }
    static var transactionsVersion: Int { Since.number }
    static func key(of command: Command) -> ShardKey { "stock" }
    mutating func execute(_ command: Command, in context: inout Context) -> Int { stock }
    func prepare(_ command: Command, in context: borrowing Context) -> Vote { .yes(stock) }
    mutating func commit(_ command: Command, replies: [Int], in context: inout Context) {}
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct ServiceHistoryTests {
    private enum First: Release {
        case buy(seat: Int, price: Int)
        case swap([Int: String?])
        static var number: Int { 1 }
    }
    private enum Second: Release {
        case refund
        case swap([Int: String?])
        case buy(seat: Int, price: Int)
        static var number: Int { 2 }
    }
    private enum Longer: Release {
        case buy(seat: Int, price: Int, note: String)
        case swap([Int: String?])
        static var number: Int { 2 }
    }

    @Test func aChangedCommandOrInitialStateIsRefusedAndNothingIsLost() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true, service: Shop<First>()).submit(.buy(seat: 1, price: 2))
        cluster.stop(0)
        let longer = await #expect(throws: TriremeError.self) { try await cluster.start(0, service: Shop<Longer>()) }
        #expect(longer?.code == .stateMachine && longer?.message.contains("Command.buy.note is new") == true)
        let fuller = await #expect(throws: TriremeError.self) {
            try await cluster.start(0, service: Shop<First>(stock: 200))
        }
        #expect(fuller?.message.contains("initial state") == true)

        try Data("damaged".utf8).write(to: URL(fileURLWithPath: cluster.directory + "/0/service"))
        #expect(try await cluster.start(0, service: Shop<Second>()).submit(.swap([:])) == 98)
    }

    /// Root reads any file, so a link stands in for the error: to a directory, which fails the read, or to nothing.
    @Test(arguments: ["service", "transactions", "moves", "contents"], [".", "unmounted"])
    func anUnreadableRecordStopsTheStart(name: String, target: String) async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true, service: Shop<First>()).submit(.swap([:]))
        cluster.stop(0)
        let path = "\(cluster.directory)/0/\(name)"
        unlink(path)
        try #require(symlink(target, path) == 0)
        let error = await thrown { try await cluster.start(0, service: Shop<First>()) }
        try #require(error?.code == .dataDirectory && error?.message.hasPrefix("\(path) cannot be read") == true)
        unlink(path)
        #expect(try await cluster.start(0, service: Shop<First>()).submit(.swap([:])) == 98)
    }

    @Test func theVersionThatBroughtTransactionsNeverChanges() async throws {
        let cluster = TestCluster(members: 1)
        func refusal(_ service: some ReplicatedService & Sendable, format: Bool = false) async -> String {
            defer { cluster.stop(0) }
            return await thrown { try await cluster.start(0, format: format, service: service) }?.message ?? ""
        }
        #expect(await refusal(Shop<First>(), format: true) == "")
        #expect(await refusal(Market<First, Second>()).contains("must be from 1 to its newestVersion"))
        #expect(await refusal(Market<First, First>()).contains("transactionsVersion to 2"))
        #expect(await refusal(Market<Second, First>()).contains("transactionsVersion to 2"))
        for _ in 0..<2 { #expect(await refusal(Market<Second, Second>()) == "") }
        #expect(await refusal(Market<Second, First>()).contains("since version 2"))
        #expect(await refusal(Shop<Second>()).contains("this program has none"))
    }

    @Test func anUpgradeCanBeTakenBackUntilItsVersionIsInForce() async throws {
        // The other members keep the old program, which holds version 2 back.
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true, service: Shop<First>()) }
        cluster.stop(0)
        // Neither attempt binds the next one.
        try await cluster.start(0, service: Shop<Second>())
        cluster.stop(0)
        try await cluster.start(0, service: Shop<First>())
        cluster.stop(0)
        try await cluster.start(0, service: Market<Second, Second>())
        cluster.stop(0)
        try await cluster.start(0, service: Shop<First>())
        cluster.stop(0)
        try await cluster.start(0, service: Shop<Second>())
        cluster.stop(0)
        #expect(try await cluster.start(0, service: Shop<First>()).submit(.swap([:])) == 99)
    }

    @Test func deletingTheRecordAsAdvisedKeepsTheState() async throws {
        let cluster = TestCluster(members: 1)
        cluster.configuration.storedLevel = 13
        let old = try await cluster.start(0, format: true, service: Shop<First>())
        try await old.submit(.buy(seat: 1, price: 2))
        _ = try await old.raw.snapshot()
        #expect(
            await thrown { try await cluster.restart(0, as: Shop<Longer>()) }?.message.contains("or delete") == true)
        unlink(cluster.directory + "/0/service")
        #expect(try await cluster.restart(0, as: Shop<Longer>()).submit(.swap([:])) == 98)
    }
}
