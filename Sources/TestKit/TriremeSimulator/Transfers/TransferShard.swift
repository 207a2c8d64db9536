// What the transfers mix needs of one shard, whether a list or a simulated cluster makes its order.
import TriremeTyped

package protocol TransferShard: AnyObject {
    /// In microseconds.
    var now: UInt64 { get }
    var accounts: [Int: SimulatedBank.Account] { get throws }

    func pass(microseconds: UInt64) throws
    /// One client sends them all before it has the first reply. Each is executed once.
    func execute(pipeline: [[UInt8]]) throws -> [[UInt8]]
    func read(_ query: [UInt8]) throws -> [UInt8]
    /// Lets a replica go on from a snapshot and the log. It throws where that has another state.
    func restart() throws
    /// Ends the shard's own faults, and compares its replicas.
    func settle() throws
}

/// Makes one of a seed's shards. Its replicas write their steps, if those are wanted.
package typealias TransferShardMaker =
    @Sendable (_ seed: UInt64, _ shard: Int, _ steps: RunSteps?) throws -> any TransferShard

extension TransferShard {
    func execute(_ step: TransactionStep) throws -> TransactionStanding {
        try TransactionCoding.standings.decode(execute(pipeline: [SimulatedBank.wires.steps.encode(step)])[0])
    }
    package func read(_ inquiry: ShardInquiry) throws -> [UInt8] { try read(SimulatedBank.wires.steps.encode(inquiry)) }
    var backlog: TransactionBacklog { get throws { try TransactionCoding.backlogs.decode(read(.backlog)) } }
    var streams: StreamReport { get throws { try TransactionCoding.streamReports.decode(read(.streams)) } }

    /// Those for which a client is not sent elsewhere.
    var ownAccounts: [Int: SimulatedBank.Account] {
        get throws {
            let wires = SimulatedBank.wires
            return try accounts.sorted { $0.key < $1.key }.reduce(into: [:]) { own, entry in
                if case .moved = wires.answer.notice(in: try read(wires.query.encode(entry.key))) { return }
                own[entry.key] = entry.value
            }
        }
    }
}
