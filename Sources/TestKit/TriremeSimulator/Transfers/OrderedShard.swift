// One shard of the transfers mix: the production state machine behind a list that stands for the order.
import TriremeStateMachine
import TriremeTyped
import TriremeWire

final class OrderedShard: TransferShard {
    private struct OtherState: Error, CustomStringConvertible {
        let description: String = "a shard has another state after a restart"
    }

    private(set) var now: UInt64 = 1_000_000
    private var machine: ServiceMachine<SimulatedBank> = makeMachine()
    private var snapshot: [UInt8]?
    /// What was executed since the snapshot.
    private var log: [(bytes: [UInt8], time: UInt64)] = []

    private static func makeMachine() -> ServiceMachine<SimulatedBank> {
        let machine = ServiceMachine(SimulatedBank(), wires: SimulatedBank.wires)
        (machine.schemaLink as? any SchemaFollower)?.allow(queues: true)
        return machine
    }

    var accounts: [Int: SimulatedBank.Account] { machine.service.accounts }
    func pass(microseconds: UInt64) { now += microseconds }
    func settle() {}

    func execute(pipeline: [[UInt8]]) -> [[UInt8]] {
        pipeline.map { bytes in
            now += 1
            log.append((bytes, now))
            return apply(bytes, at: now)
        }
    }
    private func apply(_ bytes: [UInt8], at time: UInt64) -> [UInt8] {
        let batch = CommandBatch([bytes], timestamp: time)
        var replies = ReplyWriter(for: batch)
        machine.apply(batch, replies: &replies)
        return replies.all[0]
    }
    func read(_ bytes: [UInt8]) -> [UInt8] {
        let batch = CommandBatch([bytes], timestamp: now)
        var replies = ReplyWriter(for: batch)
        machine.answer(queries: batch, replies: &replies)
        return replies.all[0]
    }

    /// It also takes another snapshot.
    func restart() throws {
        let digest = machine.digest
        machine = Self.makeMachine()
        if let snapshot {
            var reader = SnapshotReader(snapshot)
            try machine.restore(from: &reader)
        }
        for entry in log { _ = apply(entry.bytes, at: entry.time) }
        var writer = SnapshotWriter(capacity: 4_096)
        try machine.snapshot(to: &writer)
        (snapshot, log) = (writer.bytes, [])
        guard machine.digest == digest else { throw OtherState() }
    }
}
