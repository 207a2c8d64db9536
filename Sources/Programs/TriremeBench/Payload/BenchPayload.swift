// What the commands of a run hold. The controller chooses it, and each replica makes its own load from it.
import TriremeTerminal

package enum PayloadKind: String, Codable, Sendable {
    /// The service's own commands, filled up with bytes that repeat.
    case padding
    /// Order messages of an exchange.
    case orders
    /// Bytes that do not compress.
    case random
    /// A user's own commands.
    case file
}

package enum BenchPayload: Sendable {
    case padding, orders, random
    /// - Parameter name: what reports call the file.
    case file(CommandPool, name: String)

    /// - Parameter commandsPath: where ``CommandPool/write(to:)`` has stored the commands of a file.
    package init(_ kind: PayloadKind, commandsPath: String) throws(CLIError) {
        switch kind {
        case .padding: self = .padding
        case .orders: self = .orders
        case .random: self = .random
        case .file: self = .file(try CommandPool(path: commandsPath), name: commandsPath)
        }
    }

    package var kind: PayloadKind {
        switch self {
        case .padding: .padding
        case .orders: .orders
        case .random: .random
        case .file: .file
        }
    }
    var file: CommandPool? { if case .file(let pool, _) = self { pool } else { nil } }

    /// The commands of one of the `lanes` replicas with clients.
    package func source(_ service: BenchService, lane: Int, lanes: Int, commandBytes: Int) -> any LoadSource {
        switch self {
        case .padding: service.source(lane, commandBytes)
        case .orders: OrderSource(lane: lane, commandBytes: commandBytes)
        case .random: RandomSource(lane: lane, commandBytes: commandBytes)
        case .file(let pool, _): PoolSource(pool, first: pool.count * lane / lanes)
        }
    }

    func validate(_ options: BenchOptions, _ service: BenchService) throws(CLIError) {
        guard kind != .padding else { return }
        let option = kind == .file ? "--commands" : "--payload \(kind.rawValue)"
        guard service.name == BenchService.counter.name else {
            throw CLIError("\(option) is for the counter service: leave either it or --service \(service.name) out")
        }
        guard options.readPercent < 100 else {
            throw CLIError("\(option) is for commands, and --reads 100 sends none: leave one of them out")
        }
        guard kind != .orders || options.commandBytes % OrderSource.orderBytes == 0 else {
            throw CLIError(
                "--command-bytes is \(options.commandBytes); an order has \(OrderSource.orderBytes) bytes, so "
                    + "--payload orders needs a multiple of that")
        }
    }
}
