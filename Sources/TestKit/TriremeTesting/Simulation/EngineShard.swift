// One shard of the transfers mix as three real engines, with the kit's faults in the background.
import Trireme
import TriremeCore
import TriremeSimulator

package final class EngineShard: TransferShard {
    package static let maker: TransferShardMaker = { try EngineShard(seed: $0, shard: $1, steps: $2) }

    private let run: Run
    private let cluster: SimulatedCluster<SimulatedBank>

    private init(seed: UInt64, shard: Int, steps: RunSteps?) throws {
        run = try Run(
            Blueprint(service: SimulatedBank.init),
            quorums: Quorums(members: 3, phase1: 2, classic: 2, fast: 3, allowSingleCopy: false),
            faults: .all, seed: seed, shard: shard, hooks: DefaultedHooks(), steps: steps)
        cluster = SimulatedCluster(service: run)
        // A new cluster raises its version in steps.
        for _ in 0..<100 where try read(.queues) != ShardInquiry.yes { try pass(microseconds: 20_000) }
    }

    package var now: UInt64 { cluster.now }
    package var accounts: [Int: SimulatedBank.Account] { get throws { try cluster.inspect { $0.accounts } } }

    package func pass(microseconds: UInt64) throws { try run.advance(microseconds: microseconds, isNoted: false) }

    package func execute(pipeline: [[UInt8]]) throws -> [[UInt8]] {
        let session = try cluster.session()
        return try pipeline.map { session.send(bytes: $0, deadline: nil) { $0 } }
            .map { command in try Self.bytes(SimulatedBank.wires.reply, of: command.reply) }
    }
    package func read(_ query: [UInt8]) throws -> [UInt8] {
        try Self.bytes(SimulatedBank.wires.answer) { try run.answer(query, .linearizable, at: nil) }
    }
    /// The gateway turns a notice into a refusal. The mix wants what the state machine has written, as its other shards give it.
    private static func bytes<Value>(_ wire: TriremeWire.Wire<Value>, of request: () throws -> [UInt8]) throws
        -> [UInt8]
    {
        do { return try request() } catch let error as TriremeError where error.refusal != nil {
            guard case .notice(let notice) = error.refusal else { return [] }
            return wire.encode(notice: notice)
        }
    }

    /// The kit compares each batch's replies and digest.
    package func restart() throws { try cluster.restart(.any) }
    package func settle() throws { try run.settle() }
}
