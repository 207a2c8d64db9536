// The code of docs/coding/sharding.md.
import TriremeShards

private typealias Bank = TransactionExamples.Bank

extension Bank: MovableService {
    func contents(of ranges: KeyRanges, in context: borrowing Context) -> [Int: Int] {
        balances.filter { ranges.contains(ShardKey($0.key)) }
    }
    mutating func remove(_ ranges: KeyRanges) { balances = balances.filter { !ranges.contains(ShardKey($0.key)) } }
    mutating func insert(_ contents: [Int: Int]) { balances.merge(contents) { _, new in new } }
}

enum MoveExamples {
    static func grow(_ host: ServiceHost<TransactionExamples.Bank>, from configuration: Configuration) async throws {
        let grown = try configuration.addingShard(on: [0, 1, 2])
        try await host.raw.reload(grown, founding: 2)
    }

    static func balance(_ host: ServiceHost<TransactionExamples.Bank>) async throws {
        for move in try await host.presentMap().movesToBalance() {
            try await host.move(ranges: move.ranges.all, to: move.target)
        }
    }
}
