// Taking snapshots by itself (PROTOCOL §8): when one is due, how it is written, and what follows a failure.
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage

@Suite struct SnapshotTakerTests {
    private final class Throwing: Nothing {
        struct Broken: Error {}
        var ends = 0
        override func continueSnapshot(
            into memory: UnsafeMutableRawBufferPointer
        ) throws -> (bytes: Int, isFinished: Bool) { throw Broken() }
        override func endSnapshot() { ends += 1 }
    }

    /// A state of 100 bytes, and the feeds' entries.
    private final class Holding: Nothing {
        var kept: UInt64 = 2_000_000
        private var (former, taken, left, omits) = (UInt64(0), UInt64(0), 0, false)
        override var snapshotEntryBytes: (next: UInt64, former: UInt64) { (kept, former) }
        override func omitEntriesFromSnapshot() { omits = true }
        override func snapshotBecameDurable() { former = taken }
        override func beginSnapshot() throws {
            taken = exchange(&omits, with: false) ? 0 : kept
            left = Int(taken) + 100
        }
        override func continueSnapshot(
            into memory: UnsafeMutableRawBufferPointer
        ) throws -> (bytes: Int, isFinished: Bool) {
            let count = min(memory.count, left)
            left -= count
            return (count, left == 0)
        }
    }

    /// A replica that has executed nothing since its snapshot of slot 5.
    private final class Bench {
        let s: Surroundings
        var taker: SnapshotTaker
        private var states: StateWatch
        private var stages = StageMeter()

        init(_ application: any Application = Nothing()) throws {
            s = try Surroundings(covered: 2)
            taker = SnapshotTaker(s.settings, application: application)
            states = StateWatch(application, settings: s.settings, members: .first(3), divergedSlot: 0)
        }
        func isDue(logRunsShort: Bool = false, isServing: Bool = false) -> Bool {
            taker.isDue(
                SnapshotTrigger.Demand(logRunsShort: logRunsShort, coversDamage: false, isServingFormer: isServing),
                core: s.core, store: s.batches.store, log: s.log)
        }
        /// Begins a snapshot if one is wanted and possible, and returns whether it did.
        func begin() -> Bool {
            let demand = SnapshotTrigger.Demand(logRunsShort: false, coversDamage: false, isServingFormer: false)
            _ = taker.review(demand, now: s.now, core: s.core, store: s.batches.store, log: s.log)
            return taker.isWanted && taker.isPossible(now: s.now, log: s.log, tally: &s.tally)
                && taker.begin(
                    now: s.now, store: s.batches.store, states: &states, core: &s.core, log: &s.log, tally: &s.tally)
        }
        func write() {
            taker.write(
                now: s.now, store: s.batches.store, states: &states, core: &s.core, log: &s.log, network: &s.network,
                stages: &stages, tally: &s.tally)
        }
        /// Returns how many turns of a millisecond it took until the snapshot was durable.
        func finish() -> Int? {
            (1...5_000).first { _ in
                s.now += 1_000_000
                if taker.isTaking { write() }
                return s.completeWrites().flatMap { taker.becameDurable(slot: $0) } != nil
            }
        }
    }

    @Test func aRequestWaitsForAFetchUnlessTheLogRunsShort() throws {
        let bench = try Bench()
        bench.taker.ask(request: 1, slot: 5, core: bench.s.core)
        #expect(!bench.isDue())
        bench.taker.ask(request: 2, slot: 6, core: bench.s.core)
        #expect(bench.isDue() && !bench.isDue(isServing: true) && bench.isDue(logRunsShort: true, isServing: true))
    }

    @Test func aDamagedSnapshotIsWrittenAgainInPieces() throws {
        let bench = try Bench(Sevens(3_000_000))
        #expect(!bench.begin())
        _ = bench.taker.noteDamaged()
        #expect(bench.begin() && bench.taker.inFlight?.slot == 5)
        bench.write()
        #expect(bench.taker.isTaking)
        #expect(bench.finish() != nil)
        let length = bench.s.log.snapshotDescription?.lengthBytes
        #expect(length == 3_000_000 && bench.taker.inFlight == nil && !bench.begin())
    }

    /// The schedule would take a turn for each 64 KiB.
    @Test func aSnapshotThatSomebodyWaitsForUsesAnIdleDisk() throws {
        let bench = try Bench(Sevens(12 << 20))
        _ = bench.taker.noteDamaged()
        #expect(bench.begin())
        #expect(try #require(bench.finish()) < 96)
    }

    @Test func aSnapshotThatThrowsIsGivenUpAndTriedAgainAfterASecond() throws {
        let application = Throwing()
        let bench = try Bench(application)
        _ = bench.taker.noteDamaged()
        #expect(bench.begin())
        bench.write()
        #expect(bench.taker.inFlight == nil && application.ends == 1 && bench.s.takeNotices().count == 1)
        bench.s.completeWrites()
        bench.s.now += 999_999_999
        #expect(!bench.begin())
        bench.s.now += 1
        #expect(bench.begin())
    }

    @Test func heldEntriesGiveWayToAFullDisk() throws {
        let application = Holding()
        let bench = try Bench(application)
        func length(room: Int?) -> UInt64? {
            bench.s.disk.room = room
            _ = bench.taker.noteDamaged()
            guard bench.begin(), bench.finish() != nil else { return nil }
            return bench.s.log.snapshotDescription?.lengthBytes
        }
        #expect(length(room: nil) == 2_000_100)
        // The hold is released.
        application.kept = 1_000
        #expect(length(room: 200_000) == 1_100 && bench.s.takeNotices().isEmpty)
        application.kept = 9_000_000
        #expect([length(room: 200_000), length(room: 200_000)] == [100, 100] && bench.s.takeNotices().count == 1)
        #expect(length(room: nil) == 9_000_100)
    }

    @Test func aDiskCountsAsFullUntilASnapshotIsDurable() throws {
        let bench = try Bench()
        let s = bench.s
        _ = bench.taker.noteDamaged()
        for _ in 0..<2 { bench.taker.refuse(4_096, StorageError(.full, "no room"), now: s.now, tally: &s.tally) }
        #expect(s.takeNotices() == ["no room"] && !bench.begin())
        s.now += 1_000_000_000
        #expect(bench.begin() && bench.taker.isDiskFull)
        #expect(bench.finish() != nil && !bench.taker.isDiskFull)
    }
}
