// The ledger's state machine without an engine: what one replica spends on decoding, tables, replies and events.
import Foundation
import Trireme

struct LoneLedger: ~Copyable {
    private static var batchCommands: Int { 500 }

    private var machine: ServiceMachine<Ledger>
    private let wire: Wire<Entry>

    init() throws {
        let wire: Wire<Entry> = try Wire()
        machine = try ServiceMachine(Ledger())
        self.wire = wire
    }

    /// Returns the CPU time of a transfer, in nanoseconds.
    mutating func measure(_ options: Options) throws -> Int {
        var ticks: Int = 0
        forEachBatch(of: options.accounts, options.opening) { $0.apply($1, replies: &$2) }
        forEachBatch(of: options.transfers, options.transfer) { machine, batch, replies in
            ticks -= clock()
            applyTransfers(batch, to: &machine, replies: &replies)
            ticks += clock()
        }
        guard case let records = machine.service.answer(()), records != options.accounts + options.transfers else {
            return 1_000 * ticks / options.transfers
        }
        throw Failure(description: "the ledger has \(records) records, so it has refused some")
    }

    private mutating func forEachBatch(
        of count: Int, _ entry: (Int) -> Entry,
        _ body: (inout ServiceMachine<Ledger>, borrowing CommandBatch, inout ReplyWriter) -> Void
    ) {
        for first in stride(from: 0, to: count, by: Self.batchCommands) {
            let batch = CommandBatch(
                (first..<min(first + Self.batchCommands, count)).map { [wire] in wire.encode(entry($0)) })
            var replies = ReplyWriter(for: batch)
            body(&machine, batch, &replies)
        }
    }
}

/// `make bench-check` finds this function by its name, and counts the instructions and allocations inside it.
@inline(never)
func applyTransfers(
    _ batch: borrowing CommandBatch, to machine: inout ServiceMachine<Ledger>, replies: inout ReplyWriter
) {
    machine.apply(batch, replies: &replies)
}
