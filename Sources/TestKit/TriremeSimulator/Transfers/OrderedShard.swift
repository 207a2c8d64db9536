// One shard of the transfers mix: the production state machine behind a list that stands for the order.
import TriremeStateMachine
import TriremeTyped
import TriremeWire

final class OrderedShard {
    var now: UInt64
    private(set) var machine: ServiceMachine<SimulatedBank>
    private let wires: ServiceWires<SimulatedBank>
    private var snapshot: [UInt8]?
    /// What was executed since the snapshot.
    private var log: [(bytes: [UInt8], time: UInt64)] = []

    init(_ wires: ServiceWires<SimulatedBank>, now: UInt64) {
        (self.wires, self.now) = (wires, now)
        machine = Self.makeMachine(wires)
    }
    private static func makeMachine(_ wires: ServiceWires<SimulatedBank>) -> ServiceMachine<SimulatedBank> {
        let machine = ServiceMachine(SimulatedBank(), wires: wires)
        (machine.schemaLink as? any SchemaFollower)?.allow(queues: true)
        return machine
    }

    func execute(_ bytes: [UInt8]) -> [UInt8] {
        now += 1
        log.append((bytes, now))
        return apply(bytes, at: now)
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

    func execute(_ step: TransactionStep) throws -> TransactionStanding {
        try TransactionCoding.standings.decode(execute(wires.steps.encode(step)))
    }
    func read(_ inquiry: ShardInquiry) -> [UInt8] { read(wires.steps.encode(inquiry)) }
    var backlog: TransactionBacklog { get throws { try TransactionCoding.backlogs.decode(read(.backlog)) } }

    /// Goes on from the last snapshot and the log, and takes another snapshot. Returns whether the state is as it was.
    func restart() throws -> Bool {
        let digest = machine.digest
        machine = Self.makeMachine(wires)
        if let snapshot {
            var reader = SnapshotReader(snapshot)
            try machine.restore(from: &reader)
        }
        for entry in log { _ = apply(entry.bytes, at: entry.time) }
        var writer = SnapshotWriter(capacity: 4_096)
        try machine.snapshot(to: &writer)
        (snapshot, log) = (writer.bytes, [])
        return machine.digest == digest
    }
}
