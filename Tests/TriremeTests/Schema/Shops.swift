// A service whose commands and whose books each change over three releases. Any commands go with any books.
import Foundation
import Testing
import Trireme

protocol ShopCommand: Sendable {
    /// The oldest way to pay that is still valid.
    static func pay(_ account: Int, _ euros: Int) -> Self
    var payment: (account: Int, euros: Int) { get }
}

protocol ShopBooks: Sendable {
    static var versions: ClosedRange<Int> { get }
    init()
    mutating func add(_ euros: Int, to account: Int, version: Int)
    /// To version 2.
    mutating func migrate()
    var totalCents: Int { get }
}

extension ShopBooks {
    static var versions: ClosedRange<Int> { 1...1 }
    mutating func migrate() {}
}

enum Shops {
    struct Service<Command: ShopCommand, Books: ShopBooks>: MigratingService, Sendable {
        typealias Event = Command
        var books = Books()
        static var oldestVersion: Int { Books.versions.lowerBound }
        static var newestVersion: Int { Books.versions.upperBound }
        static var migrations: [Int: StateMigration] { newestVersion > 1 ? [2: { $0.books.migrate() }] : [:] }

        mutating func execute(_ command: Command, in context: inout Context) {
            books.add(command.payment.euros, to: command.payment.account, version: context.version)
        }
        func answer(_: Int) -> Int { books.totalCents }
    }

    // MARK: Commands

    enum Plain: ShopCommand {
        case card(Int, Int)
        case cheque(Int, Int)
        static func pay(_ account: Int, _ euros: Int) -> Self { .cheque(account, euros) }
        var payment: (account: Int, euros: Int) {
            switch self {
            case .card(let account, let euros), .cheque(let account, let euros): (account, euros)
            }
        }
    }
    enum Retiring: ShopCommand, Evolving {
        case card(Int, Int)
        case cheque(Int, Int)
        static var edits: [TypeEdit] { [.retired("cheque")] }
        static func pay(_ account: Int, _ euros: Int) -> Self { .card(account, euros) }
        var payment: (account: Int, euros: Int) {
            switch self {
            case .card(let account, let euros), .cheque(let account, let euros): (account, euros)
            }
        }
    }
    protocol Number: WireRepresentable where Representation == Int {
        var raw: Int { get }
        init(raw: Int)
    }
    struct Account: Number { var raw: Int }
    struct Euros: Number { var raw: Int }
    enum Removed: ShopCommand, Evolving {
        case card(Account, Euros)
        static var edits: [TypeEdit] { [.retired("cheque")] }
        static func pay(_ account: Int, _ euros: Int) -> Self { .card(Account(raw: account), Euros(raw: euros)) }
        var payment: (account: Int, euros: Int) {
            switch self {
            case .card(let account, let euros): (account.raw, euros.raw)
            }
        }
    }
    enum Wrapped: ShopCommand {
        case card(Int, Int)
        case cheque(Account, Euros)
        static func pay(_ account: Int, _ euros: Int) -> Self { .cheque(Account(raw: account), Euros(raw: euros)) }
        var payment: (account: Int, euros: Int) {
            if case .cheque(let account, let euros) = self { (account.raw, euros.raw) } else { (0, 0) }
        }
    }
    enum Swapped: ShopCommand {
        case card(Int, Int)
        case cheque(Euros, Account)
        static func pay(_ account: Int, _ euros: Int) -> Self { .cheque(Euros(raw: euros), Account(raw: account)) }
        var payment: (account: Int, euros: Int) {
            if case .cheque(let euros, let account) = self { (account.raw, euros.raw) } else { (0, 0) }
        }
    }

    // MARK: Books

    protocol Key: Hashable, Comparable, Sendable {
        init(_ account: Int)
        var account: Int { get }
    }
    struct Narrow: Key {
        var account: Int
        init(_ account: Int) { self.account = account }
    }
    struct Wide: Key, Evolving {
        var account: Int, purse: String?
        static var edits: [TypeEdit] { [.addedAsZero("purse")] }
        init(_ account: Int) { self.account = account }
    }

    struct InEuros: ShopBooks {
        var euros: [Narrow: Int] = [:]
        mutating func add(_ amount: Int, to account: Int, version: Int) { euros[Narrow(account), default: 0] += amount }
        var totalCents: Int { 100 * euros.values.reduce(0, +) }
    }
    struct InTable<Order: KeyOrder>: ShopBooks where Order.Key: Key {
        var euros = LargeTable<Order, Int>()
        mutating func add(_ amount: Int, to account: Int, version: Int) { euros[.init(account), default: 0] += amount }
        var totalCents: Int { 100 * euros.values.reduce(0, +) }
    }
    /// A second migration would lose what was paid since the first.
    struct InBoth: ShopBooks, Evolving {
        static var edits: [TypeEdit] { [.addedAsZero("cents")] }
        var euros: [Narrow: Int] = [:], cents = 0
        static var versions: ClosedRange<Int> { 1...2 }
        mutating func add(_ amount: Int, to account: Int, version: Int) {
            if version < 2 { euros[Narrow(account), default: 0] += amount } else { cents += 100 * amount }
        }
        mutating func migrate() { (cents, euros) = (100 * euros.values.reduce(0, +), [:]) }
        var totalCents: Int { cents + 100 * euros.values.reduce(0, +) }
    }
    struct InCents: ShopBooks, Evolving {
        static var edits: [TypeEdit] { [.addedAsZero("cents")] }
        var euros: [Narrow: Int] = [:], cents = 0
        static var versions: ClosedRange<Int> { 2...2 }
        mutating func add(_ amount: Int, to account: Int, version: Int) { cents += 100 * amount }
        mutating func migrate() { (cents, euros) = (100 * euros.values.reduce(0, +), [:]) }
        var totalCents: Int { cents }
    }
}

extension Shops.Number {
    var representation: Int { raw }
    init(representation: Int) { self.init(raw: representation) }
}
extension Shops.Key { static func < (a: Self, b: Self) -> Bool { a.account < b.account } }

extension TestCluster {
    /// A new cluster that begins with the backup. Only a majority of its members runs after the founding.
    static func restored<Service: ReplicatedService & Sendable>(
        from file: String, members: Int = 1, acceptsLoss: Bool = false, as service: Service
    )
        async throws -> (cluster: TestCluster, replica: ServiceReplica<Service>)
    {
        let cluster = TestCluster(members: members, clusterID: try await Replica.verifyBackup(at: file).drawClusterID())
        cluster.configuration.acceptsLossyRestore = acceptsLoss
        try FileManager.default.createDirectory(atPath: cluster.directory, withIntermediateDirectories: true)
        var started: [ServiceReplica<Service>] = []
        for id in 0..<members {
            try await Replica.restore(
                cluster.configuration, id: id, dataDirectory: "\(cluster.directory)/\(id)", from: file)
            started.append(try await cluster.start(id, service: service))
        }
        try await eventually { started.allSatisfy { $0.raw.host.board.report.hasHistory } }
        for id in members / 2 + 1..<members { cluster.stop(id) }
        return (cluster, started[0])
    }

    /// Restarts each member with this program.
    @discardableResult func roll<Service: ReplicatedService & Sendable>(to service: Service) async throws
        -> [ServiceReplica<Service>]
    {
        var all: [ServiceReplica<Service>] = []
        for id in configuration.members.indices {
            let replica = try await restart(id, as: service)
            try await eventually { replica.raw.status.isReady || replica.raw.failure != nil }
            all.append(replica)
        }
        return all
    }

    /// Empties the member's directory, and lets it join.
    func rejoin<Service: ReplicatedService & Sendable>(_ id: Int, as service: Service) async throws -> ServiceReplica<
        Service
    > {
        stop(id)
        try FileManager.default.removeItem(atPath: "\(directory)/\(id)")
        let replica = try await ServiceReplica(
            configuration, id: id, dataDirectory: "\(directory)/\(id)", joins: true, service: service)
        replicas[id] = replica.raw
        try await eventually { replica.raw.status.isReady || replica.raw.failure != nil }
        return replica
    }
}

/// Why a replica ends that cannot execute its log. On a busy machine it may end before its start has returned.
func reasonOfEnd<Service>(_ start: () async throws -> ServiceReplica<Service>) async throws -> String {
    let replica: ServiceReplica<Service>
    do { replica = try await start() } catch let error as TriremeError { return error.message }
    try await eventually { replica.raw.failure != nil }
    return replica.raw.failure ?? ""
}
