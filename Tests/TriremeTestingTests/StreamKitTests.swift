// Moves of a service with parts, in the kit.
import Testing
import Trireme
import TriremeTesting

private struct Orders: StreamableService, TimedService {
    struct Change { var order: UInt64, amount: Int, isNoted = true, later = false, key = "book" }
    enum Event: Equatable {
        case changed(UInt64)
        case moved(RangeChange)
    }
    var amounts: LargeSortedDictionary<UInt64, Int> = [:]

    static let book: ShardKey = "book"
    static func key(of change: Change) -> ShardKey { ShardKey(text: change.key) }
    static func key(ofQuery order: UInt64) -> ShardKey { book }
    /// Timer 0 may touch anything.
    func keys(ofTimer timer: UInt64) -> [ShardKey]? { timer == 0 ? nil : [Self.book] }
    func prepare(_ change: Change, in context: borrowing Context) -> Vote { .yes(0) }
    mutating func commit(_ change: Change, replies: [Int], in context: inout Context) {
        _ = execute(change, in: &context)
    }
    mutating func execute(_ change: Change, in context: inout Context) -> Int {
        amounts[change.order] = change.amount == 0 ? nil : change.amount
        if change.isNoted { context.noteChange(to: change.order, of: Self.book) }
        if change.later { context.schedule(change.order, after: .seconds(600)) }
        context.emit(.changed(change.order))
        return amounts.count
    }
    mutating func fire(_ timer: UInt64, in context: inout Context) {
        _ = execute(Change(order: timer, amount: -1), in: &context)
    }
    func answer(_ order: UInt64) -> Int { amounts[order] ?? 0 }

    func contents(of ranges: KeyRanges, in context: borrowing Context) -> [UInt64: Int] {
        contents(ofParts: parts(of: ranges, from: 0, limit: .max), version: 1)
    }
    mutating func remove(_ ranges: KeyRanges) { remove(parts: parts(of: ranges, from: 0, limit: .max)) }
    mutating func insert(_ contents: [UInt64: Int]) { for (order, amount) in contents { amounts[order] = amount } }
    static func event(for change: RangeChange, version: Int) -> Event? { .moved(change) }

    func parts(of ranges: KeyRanges, from first: UInt64, limit: Int) -> [UInt64] {
        ranges.contains(Self.book) ? amounts.entries(from: first).prefix(limit).map(\.key) : []
    }
    func contents(ofParts parts: [UInt64], version: Int) -> [UInt64: Int] {
        parts.reduce(into: [:]) { $0[$1] = amounts[$1] }
    }
    mutating func remove(parts: [UInt64]) { for part in parts { amounts[part] = nil } }
}

@Suite struct StreamKitTests {
    private let range = Orders.book.range

    @Test func changesAndTimersFollowARangeAndTheFeedsTellIt() throws {
        try simulate(Orders.init, shards: 2, seeds: 1...4) { shards in
            let source = shards.shard(of: Orders.book)
            for order in 2..<1_500 as Range<UInt64> { try shards[source].send(.init(order: order, amount: 5)) }
            try shards.submit(.init(order: .max, amount: 5, later: true))
            try shards.move(ranges: [range], to: 1 - source) {
                try shards.submit(.init(order: 1, amount: 9))
                try shards.submit(.init(order: 2, amount: 0))
            }
            try shards.advance(by: .seconds(601))
            try #require(try [1, 2, 1_499, .max].map(shards.query) == [9, 0, 5, -1])
            try #require(
                try shards[source].inspect { $0.amounts.count } == 0
                    && shards[1 - source].inspect { $0.amounts.count } == 1_499)
            let change = {
                Orders.Event.moved(
                    RangeChange(ranges: KeyRanges([range]), source: source, target: 1 - source, hasArrived: $0))
            }
            try #require(shards[source].events.suffix(2) == [.changed(2), change(false)])
            try #require(shards[1 - source].events == [change(true), .changed(.max)])
        }
    }

    @Test func aTimerWithoutKeysAtTheTargetEndsTheMove() throws {
        try simulate(Orders.init, shards: 2, seeds: 1...1, faults: []) { shards in
            let target = 1 - shards.shard(of: Orders.book)
            let other = try #require(["a", "b"].first { shards.shard(of: ShardKey(text: $0)) == target })
            let error = #expect(throws: TriremeError.self) {
                try shards.move(ranges: [range], to: target) {
                    try shards.submit(.init(order: 0, amount: 0, later: true, key: other))
                    try shards.advance(by: .seconds(601))
                }
            }
            try #require(error?.message.contains("timer 0") == true)
        }
    }

    /// The amount 0 removes the part. Order 900 is on a later page of the comparison than order 1.
    @Test(arguments: [(1, 9), (900, 0), (2_000, 3)] as [(UInt64, Int)])
    func aChangeWithoutANoteArrivesAndFailsTheTest(order: UInt64, amount: Int) throws {
        try simulate(Orders.init, shards: 2, seeds: 1...1, faults: []) { shards in
            let source = shards.shard(of: Orders.book)
            for order in 2..<1_000 as Range<UInt64> { try shards[source].send(.init(order: order, amount: 5)) }
            try shards.submit(.init(order: 1, amount: 5))
            let error = #expect(throws: TriremeError.self) {
                try shards.move(ranges: [range], to: 1 - source) {
                    try shards.submit(.init(order: order, amount: amount, isNoted: false))
                }
            }
            try #require(error?.message.contains("noteChange") == true)
            try #require(try shards.shard(of: Orders.book) != source && shards.query(order) == amount)
        }
    }
}
