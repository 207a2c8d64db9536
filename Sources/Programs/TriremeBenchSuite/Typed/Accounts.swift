// The service of `trireme bench-typed`, in each of its forms. It computes next to nothing, so that the layer's own cost shows.
import Trireme
import TriremeBench

/// 64 bytes, as the commands of `trireme bench`.
struct Transfer {
    var from: UInt64
    var to: UInt64
    var amount: UInt64
    var reference: (UInt64, UInt64, UInt64, UInt64, UInt64)

    init(_ number: UInt64) {
        (from, to, amount, reference) = (number, number &* 7, 1 + number % 100, (number, 0, 0, 0, 0))
    }
}

struct Balances {
    private(set) var accounts = [UInt64](repeating: 0, count: 1_024)

    /// Returns the new balance of the account that gets the amount.
    @inline(__always)
    mutating func move(_ amount: UInt64, from: UInt64, to: UInt64) -> UInt64 {
        accounts[Int(from % 1_024)] &-= amount
        accounts[Int(to % 1_024)] &+= amount
        return accounts[Int(to % 1_024)]
    }
    mutating func restore(from reader: inout SnapshotReader) throws {
        for account in accounts.indices { accounts[account] = try reader.read() }
    }
}

struct RawAccounts: StateMachine {
    private var balances = Balances()

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        batch.forEach(replies: &replies) { command, reply in
            guard command.byteCount == 64 else { return }
            reply.append(balances.move(command.load(at: 16), from: command.load(at: 0), to: command.load(at: 8)))
        }
    }
    func snapshot(to writer: inout SnapshotWriter) throws {
        for balance in balances.accounts { try writer.write(balance) }
    }
    mutating func restore(from reader: inout SnapshotReader) throws { try balances.restore(from: &reader) }
    var digest: UInt64 { balances.accounts.reduce(0) { $0 &* 31 &+ $1 } }
}

struct StructAccounts: ReplicatedService {
    var balances = Balances()

    mutating func execute(_ transfer: Transfer, in context: inout Context) -> UInt64 {
        balances.move(transfer.amount, from: transfer.from, to: transfer.to)
    }
}

struct EnumAccounts: ReplicatedService {
    enum Command {
        case deposit(account: UInt64, amount: UInt64)
        case transfer(Transfer)
        case nothing
    }
    var balances = Balances()

    mutating func execute(_ command: Command, in context: inout Context) -> UInt64 {
        switch command {
        case .deposit(let account, let amount): balances.move(amount, from: 0, to: account)
        case .transfer(let transfer): balances.move(transfer.amount, from: transfer.from, to: transfer.to)
        case .nothing: 0
        }
    }
}
