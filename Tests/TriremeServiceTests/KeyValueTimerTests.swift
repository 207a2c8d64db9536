// The store's timer removes expired keys, from version 4 on.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct KeyValueTimerTests {
    private func set(_ key: String, for span: Int64, valueBytes: Int = 1) -> [UInt8] {
        encode(.setUntil, bytes: [Array(key.utf8), Array(repeating: 1, count: valueBytes), bytes(span)])
    }
    private func fire(_ store: inout KeyValueStore) throws {
        let due = store.nextTimer
        store.fire(at: Moment(timestamp: try #require(due), slot: 1, version: 4))
    }

    @Test func theTimerFollowsTheEarliestDeadline() throws {
        let figures = KeyValueFigures()
        var store = KeyValueStore(figures: figures)
        _ = store.run([set("a", for: 99), set("b", for: 100), encode(.set, ["c", "1"])], at: 1_000, version: 4)
        #expect(store.nextTimer == 1_100_000)
        try fire(&store)
        #expect(store.count == 2 && store.nextTimer == 1_200_000)
        try fire(&store)
        #expect(store.count == 1 && store.nextTimer == nil && figures.keys == 1)
        _ = store.run(set("far", for: .max), at: 2_000, version: 4)
        #expect(store.nextTimer == nil)
    }

    @Test(arguments: [(3_000, 1, 3), (6, 2 << 20, 3)]) func oneFiringDoesBoundedWork(
        keys: Int, valueBytes: Int, firings: Int
    ) throws {
        var store = KeyValueStore()
        _ = store.run((0..<keys).map { set("k\($0)", for: 5, valueBytes: valueBytes) }, version: 4)
        for _ in 0..<firings { try fire(&store) }
        #expect(store.count == 0 && store.nextTimer == nil)
    }

    /// A partition may be in a snapshot of version 4 before it has had a command of that version. Reads reach only one replica.
    @Test func onlyACommandOfVersion4StartsTheTimer() throws {
        var store = KeyValueStore()
        _ = store.run(set("a", for: 50), version: 3)
        _ = store.read(encode(.get, ["a"]), at: 0, version: 4)
        #expect(store.nextTimer == nil)
        #expect(try KeyValueStore(restoring: store.snapshotInPieces()).nextTimer == nil)
        _ = store.run([encode(.get, ["a"])], isOwn: false, version: 4)
        #expect(store.nextTimer == 100_000)
        #expect(try KeyValueStore(restoring: store.snapshotInPieces()).nextTimer == 100_000)
    }

    @Test func oneTickStartsTheTimersOfAllPartitions() {
        let partitions = Partitions(count: 3) { _ in KeyValueStore() }
        func apply(_ commands: [[UInt8]], version: Int) -> (reply: [UInt8], timers: [UInt64?]) {
            let batch = CommandBatch(commands, timestamp: 0, version: version)
            var replies = ReplyWriter(for: batch)
            KeyValueStore.apply(batch, to: partitions, replies: &replies)
            return (replies.all[0], (0..<3).map { partitions[$0].nextTimer })
        }
        let old = apply([encode(.tick)] + (0..<30).map { set("k\($0)", for: 50) }, version: 3)
        #expect(old.reply.count == 9 && old.timers == [nil, nil, nil])
        let new = apply([encode(.tick)], version: 4)
        #expect(new.reply.count == 10 && new.timers == [100_000, 100_000, 100_000])
    }

    @Test(arguments: [(3, true), (4, false)])
    func theFrontEndTicksUntilTimersFire(version: Int, ticks: Bool) {
        let harness = RespHarness()
        func ticksInAMinute() -> Int {
            (0..<60).reduce(0) { count, _ in
                harness.eventLoop.advanceTime(by: .seconds(1))
                return count + harness.sink.execute()
            }
        }
        harness.sink.version = version
        harness.loop.startClock()
        #expect(ticksInAMinute() > 0)
        #expect((ticksInAMinute() > 0) == ticks)
        harness.sink.version = 4
        #expect(ticksInAMinute() == (ticks ? 1 : 0))
    }
}
