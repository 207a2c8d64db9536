// A shard's ranges are found in its payload, however that is cut into pieces.
import Testing
import Trireme
import TriremeCommands
import TriremeKeyValue

private struct Counts: MovableService {
    var counts: [Int: Int] = [1: 2]

    static func key(of command: Int) -> ShardKey { ShardKey(command) }
    static func key(ofQuery query: Int) -> ShardKey { ShardKey(query) }
    func answer(_ query: Int) -> Int { 0 }
    mutating func execute(_ command: Int, in context: inout Context) -> Int { 0 }
    func prepare(_ command: Int, in context: borrowing Context) -> Vote { .yes(0) }
    mutating func commit(_ command: Int, replies: [Int], in context: inout Context) {}
    func contents(of ranges: KeyRanges, in context: borrowing Context) -> [Int: Int] { [:] }
    mutating func remove(_ ranges: KeyRanges) {}
    mutating func insert(_ contents: [Int: Int]) {}
}

@Suite struct FactsReaderTests {
    /// The snapshot of a shard that has given range 5 away.
    private func afterMove(_ machine: consuming some StateMachine & ~Copyable, version: Int) throws -> [UInt8] {
        var machine = machine
        func send(_ step: TransactionStep) throws -> TransactionStanding {
            let batch = CommandBatch([TransactionCoding.Encoder().encode(step)], timestamp: 1_000, version: version)
            var replies = ReplyWriter(for: batch)
            machine.apply(batch, replies: &replies)
            return try TransactionCoding.standings.decode(replies.all[0])
        }
        guard
            case .frozen(let move) = try send(
                .move(.freeze(.init(id: .init(1), source: 0, target: 1, ranges: KeyRanges([5])))))
        else { return [] }
        let header = TransactionHeader(
            id: .init(2), members: (0..<2).map { .init(shard: $0, deadline: 2_000) }, commandCount: 2)
        _ = try send(.handOver(header, member: 0, move))
        _ = try send(.commit(header.id, replies: [[], []]))
        var writer = SnapshotWriter(version: version)
        try machine.snapshot(to: &writer)
        return writer.bytes
    }

    @Test(arguments: [1, 7, 100_000], [8, 9, 14] as [UInt8]) func inBothKindsOfState(pieceBytes: Int, level: UInt8)
        throws
    {
        func word(_ number: UInt64) -> [UInt8] { withUnsafeBytes(of: number) { Array($0) } }
        func filler(_ count: Int) -> [UInt8] { [UInt8](repeating: 4, count: count) }
        let feeds = [word(72), filler(40), word(3), filler(16), word(2), filler(5)].flatMap(\.self)
        let sections = (level >= 9 ? word(11) + filler(11) : []) + (level >= 10 ? feeds : [])
        let states = [
            try afterMove(KeyValueShard(), version: 5), try afterMove(ServiceMachine(Counts()), version: 1), filler(40),
            [4, 0, 0, 0] + word(9) + filler(9),
        ]
        let missing = states.map { state in
            var reader = FactsReader(level: level)
            let payload = sections + state
            for first in stride(from: 0, to: payload.count, by: pieceBytes) {
                _ = payload[first...].prefix(pieceBytes).withUnsafeBytes { reader.take($0) }
            }
            return reader.facts.map {
                CopyProof([.init(0, founding: KeyRanges(spans: [0...16_383]), facts: $0)]).missing.all
            }
        }
        #expect(missing == [[5], [5], [], nil])
    }
}
