// A small service, and what it looks like after one edit each.
import Testing
import Trireme
import TriremeClient
import TriremeServer

enum Tills {
    struct Receipt: Equatable { var balance: Int }

    struct First: ReplicatedService, Sendable {
        enum Currency { case eur }
        enum Command {
            case book(account: Int, cents: Int, Currency)
            case reset
        }
        var balances: [Int: Int] = [:]

        mutating func execute(_ command: Command, in context: inout Context) -> Receipt {
            guard case .book(let account, let cents, _) = command else { return Receipt(balance: 0) }
            balances[account, default: 0] += cents
            return Receipt(balance: answer(account))
        }
        func answer(_ account: Int) -> Int { balances[account] ?? 0 }
    }

    /// Has a new case, new optional fields, its first events and a renamed state, and no new version.
    struct Grown: ReplicatedService, Evolving, Sendable {
        enum Currency { case chf, eur }
        enum Command: Evolving, Equatable {
            case book(account: Int, cents: Int, Currency, memo: String? = nil)
            case reset
            static var edits: [TypeEdit] { [.added("book.memo")] }
        }
        struct Reply: Evolving, Equatable {
            var balance: Int
            var echo: String?
            static var edits: [TypeEdit] { [.addedAsZero("echo")] }
        }
        struct Event: Equatable { var cents: Int }
        var accounts: [Int: Int] = [:]
        static var edits: [TypeEdit] { [.renamed("accounts", from: "balances")] }

        mutating func execute(_ command: Command, in context: inout Context) -> Reply {
            guard case .book(let account, let cents, _, let memo) = command else { return Reply(balance: 0) }
            accounts[account, default: 0] += cents
            context.emit(Event(cents: cents))
            return Reply(balance: answer(account), echo: memo ?? "none")
        }
        func answer(_ account: Int) -> Int { accounts[account] ?? 0 }
    }

    /// Keeps its state as it is, with any types.
    struct Shaped<Command: Sendable, Reply: Sendable & Zero>: ReplicatedService, Sendable {
        var balances: [Int: Int] = [:]
        mutating func execute(_ command: Command, in context: inout Context) -> Reply { .zero }
        func answer(_ account: Int) -> Int { balances[account] ?? 0 }
    }
    protocol Zero { static var zero: Self { get } }

    enum Swapped {
        case book(cents: Int, account: Int, First.Currency)
        case reset
    }
    enum Retiring: Evolving {
        case book(account: Int, cents: Int, First.Currency)
        case reset
        static var edits: [TypeEdit] { [.retired("reset")] }
    }
    enum Removed: Evolving {
        case book(account: Int, cents: Int, First.Currency)
        static var edits: [TypeEdit] { [.retired("reset")] }
    }
    enum Forgotten { case book(account: Int, cents: Int, First.Currency) }
    struct Counting<Command: Sendable>: ReplicatedService, Sendable {
        var count = 0
        mutating func execute(_ command: Command, in context: inout Context) { count += 1 }
        func answer(_ query: Int) -> Int { count }
    }
    struct Renamed: ReplicatedService, Sendable {
        var accounts: [Int: Int] = [:]
        mutating func execute(_ command: First.Command, in context: inout Context) -> Receipt { .zero }
    }
}
extension Tills.Receipt: Tills.Zero { static var zero: Self { Self(balance: 0) } }
extension Int: Tills.Zero {}

extension TestCluster {
    /// Returns once all members have the first schema.
    @discardableResult func found<Service: ReplicatedService & Sendable>(_ service: Service) async throws
        -> [ServiceReplica<Service>]
    {
        var all: [ServiceReplica<Service>] = []
        for id in configuration.members.indices { all.append(try await start(id, format: true, service: service)) }
        try await awaitEdition(1)
        return all
    }
    func awaitEdition(_ number: Int) async throws {
        try await eventually { replicas.values.allSatisfy { $0.status.schemaEdition >= number } }
    }
    @discardableResult func restart<Service: ReplicatedService & Sendable>(_ id: Int, as service: Service) async throws
        -> ServiceReplica<Service>
    {
        stop(id)
        return try await start(id, service: service)
    }
    /// Starts the member with a new directory, as on a new machine.
    func replace<Service: ReplicatedService & Sendable>(_ id: Int, by service: Service) async throws -> ServiceReplica<
        Service
    > {
        stop(id)
        let replica = try await ServiceReplica(
            configuration, id: id, dataDirectory: "\(directory)/\(id)-\(UInt32.random(in: 0 ... .max))", joins: true,
            service: service)
        replicas[id] = replica.raw
        return replica
    }
    func settings(at id: Int) throws -> RemoteSettings {
        listeners[id] = try replicas[id]!.listen(on: "127.0.0.1:0")
        var settings = RemoteSettings(addresses: [listeners[id]!.address])
        (settings.timeout, settings.silenceTimeout) = (nil, .seconds(60))
        return settings
    }
}

extension AsyncSequence {
    func take(_ count: Int) async throws -> [Element] { try await prefix(count).reduce(into: []) { $0.append($1) } }
}
