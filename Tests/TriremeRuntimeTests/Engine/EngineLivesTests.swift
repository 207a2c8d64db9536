// One engine alone through what lasts longer than one life: many starts without a snapshot, elections without a command, an orderly end.
import ScriptedStorage
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

@Suite struct EngineLivesTests {
    let base = EngineAloneTests()

    /// An engine whose disk does at once what it is asked for.
    final class Bench {
        let disk: ScriptedDisk
        let script = Scripted()
        var engine: Engine<ScriptedDevice, ScriptedNetwork>
        private let base: EngineAloneTests
        private var now: UInt64 = 1_000_000

        init(
            _ disk: ScriptedDisk, _ base: EngineAloneTests, service: any Application & Gateway = Nothing(),
            refuseAfter nanoseconds: UInt64 = 0
        ) throws {
            self.disk = disk
            self.base = base
            var settings = try base.settings()
            settings.snapshotBytes = 1 << 20
            settings.refuseAfterNanoseconds = nanoseconds
            engine = try base.start(disk, script, base.pool(settings), settings, service: service)
        }
        func turns(_ count: Int = 4, milliseconds: UInt64 = 1) {
            for _ in 0..<count {
                now += milliseconds * 1_000_000
                _ = engine.turn(now: now, wallClock: 1)
                disk.completeAll()
            }
        }
        func arrive(_ batch: BatchDescriptor) {
            script.arrivals.append { empty in
                let (buffer, frame) = empty.buffers.removeFirst()
                return .batch(batch, from: ReplicaID(1), buffer: buffer, frame: frame)
            }
            turns()
        }
        func decide(_ slot: UInt64, _ entry: Entry) {
            arrive(.entries) {
                EntriesHeader(first: slot, count: 1).encode(into: &$0)
                $0.put(entry, members: 3)
            }
        }
        func prepare(_ round: UInt32) {
            let ballot = Ballot(epoch: 1, round: round, owner: ReplicaID(1))
            arrive(.prepare) { Prepare(ballot: ballot, from: 1, start: EngineAloneTests.generation).encode(into: &$0) }
        }
        /// Another member asks for a snapshot, so that one is taken.
        func wantSnapshot() { arrive(.snapshotRequest) { SnapshotRequest(above: 0).encode(into: &$0) } }
        func arrive(_ kind: DatagramKind, _ fill: (inout WireWriter) -> Void) {
            let body = base.message(fill)
            script.arrivals.append { _ in .control(kind, from: ReplicaID(1), body: body) }
            turns(2)
            body.deallocate()
        }
        func takeNotice() -> String? { engine.takeNotice()?.text }
        var failure: String? { engine.failure?.description }
        var generation: Generation { engine.settings.generation }
        var executedSlot: UInt64 { engine.core.executor.slot }
        var promised: UInt32 { engine.core.acceptor.promise.round }
        var isForgetful: Bool { engine.core.isForgetful }
        var logStart: UInt64 { engine.log.oldestNeeded }
        var logEnd: UInt64 { engine.log.endOffset }
    }

    /// A member starts again forty times, and each start sends one batch that is executed, while this replica's disk has no room for a
    /// snapshot. The next start of this replica has to execute all of them again.
    @Test func everyGenerationAboveTheSnapshotIsExecutedAgain() throws {
        let disk = try base.formatted()
        disk.room = 0
        let bench = try Bench(disk, base)
        let starts: UInt64 = 40
        for start in 1...starts {
            let batch = EngineAloneTests.batch(1, Generation(epoch: 1, counter: UInt32(start)))
            bench.arrive(batch)
            var cut = Cut(epoch: 1)
            cut[1] = batch.position
            bench.decide(start, Entry(cut))
        }
        bench.turns(40, milliseconds: 10)
        #expect(bench.executedSlot == starts && bench.failure == nil)
        let again = try Bench(disk.afterCrash(), base)
        again.turns(200)
        #expect(again.executedSlot == starts, "it lacks a batch that its log holds")
        #expect(again.failure == nil && !again.isForgetful)
    }

    /// A cluster that nobody uses yet elects again and again: each promise takes a page of the log, and no snapshot can free one
    /// before anything was executed.
    @Test func electionsBeforeTheFirstCommandDoNotFillTheLog() throws {
        let disk = try base.formatted()
        let bench = try Bench(disk, base)
        let rounds = UInt32(5 * EngineAloneTests.geometry.totalBytes / 4 / UInt64(Limits.pageBytes))
        for round in 1...rounds { bench.prepare(round) }
        #expect(bench.failure == nil && bench.promised == rounds)
        #expect(bench.logEnd > EngineAloneTests.geometry.totalBytes && bench.logStart > 0)
        let again = try Bench(disk.afterCrash(), base)
        #expect(again.promised == rounds && !again.isForgetful)
        // It is as good as new, once it has made room again.
        again.turns(40)
        let batch = EngineAloneTests.batch(1)
        again.arrive(batch)
        var cut = Cut(epoch: 1)
        cut[1] = batch.position
        again.decide(1, Entry(cut))
        #expect(again.executedSlot == 1)
    }

    /// Rot in what was written last before an orderly end is found at the next start, and does not pass for a torn end.
    @Test func anOrderlyEndVouchesForTheLastRecords() throws {
        let disk = try base.formatted()
        let bench = try Bench(disk, base)
        bench.prepare(7)
        // Its record is queued, or under way, when the replica is told to end.
        bench.script.arrivals.append { [base] _ in
            let ballot = Ballot(epoch: 1, round: 8, owner: ReplicaID(1))
            let body = base.message {
                Prepare(ballot: ballot, from: 1, start: EngineAloneTests.generation).encode(into: &$0)
            }
            return .control(.prepare, from: ReplicaID(1), body: body)
        }
        _ = bench.engine.turn(now: 2_000_000_000, wallClock: 1)
        bench.engine.end {
            $0.disk.completeAll()
            return true
        }
        let whole = try Bench(ScriptedDisk(copyOf: disk), base)
        #expect(whole.promised == 8 && !whole.isForgetful)
        let content = try #require(disk.files[.segment(0)])
        let last = try #require(
            Array(stride(from: 0, to: content.count, by: Limits.pageBytes)).last { at in
                content.withUnsafeBytes { RecordHeader($0.baseAddress! + at)?.kind == .items }
            })
        disk.flip(.segment(0), at: last + Limits.headerBytes + 4)
        let rotten = try Bench(ScriptedDisk(copyOf: disk), base)
        #expect(rotten.isForgetful, "a promise that was given is forgotten, and nobody notices")
    }

    /// Members share a full disk, and this one's log has room for longer than the others': what its clients send stays undecided, and
    /// they hear that the disk is full.
    @Test func clientsHearOfAFullDiskWhenNothingIsDecidedAnyMore() throws {
        let disk = try base.formatted()
        let service = OneBatch()
        let bench = try Bench(disk, base, service: service)
        bench.decide(1, .nothing)
        bench.turns(20, milliseconds: 10)
        disk.room = 0
        bench.wantSnapshot()
        bench.turns(20, milliseconds: 10)
        #expect(service.sealed == 1 && !service.isToldFull, "the batch may still be decided soon")
        bench.turns(200, milliseconds: 10)
        #expect(service.isToldFull && bench.failure == nil)
    }
    /// A service with one batch of its own.
    private final class OneBatch: Nothing {
        var sealed = 0
        var isToldFull = false
        override func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
            guard sealed == 0, let buffer = pool.take(.own) else { return nil }
            sealed = 1
            pool.hold(buffer, .filling)
            return Submission(buffer: buffer, payloadBytes: 0, count: 1, stride: 0)
        }
        override func tell(diskIsFull: Bool) { isToldFull = diskIsFull }
    }

    /// A damaged segment is given up while batches that lie in it are still being written. The log writes a record's header in place, so
    /// a batch may be appended again only when the disk has done with it.
    @Test func noBatchIsAppendedAgainBeforeItsFirstWriteIsOver() throws {
        let damage = EngineDamageTests()
        let disk = try damage.written()
        let bench = try EngineDamageTests.Bench(disk, damage.base)
        bench.decide(4)
        bench.turns(20)
        disk.flip(.segment(0), at: try #require(damage.place(disk, 4)) + 60)
        var begun: [Int: Int] = [:]
        var next: UInt64 = 5
        for turn in 0..<800 where bench.counters.carriedBatches < 4 {
            // Each operation takes three turns, and there is always a batch on its way to the disk. Slot s covers batch s + 3.
            if turn % 2 == 0 {
                bench.arriveSlowly(next)
                if next > 6 { bench.decideSlowly(next - 5) }
                next += 1
            }
            bench.now += 600_000_000_000
            _ = bench.engine.turn(now: bench.now, wallClock: 1)
            let pool = bench.engine.pool
            #expect(!(0..<UInt32(pool.count)).contains { pool.writesUnderWay($0) > 1 }, "turn \(turn)")
            while let i = disk.pending.firstIndex(where: { turn >= begun[$0.offset, default: turn] + 3 }) {
                begun[disk.pending[i].offset] = nil
                disk.complete(i)
            }
            for operation in disk.pending where begun[operation.offset] == nil { begun[operation.offset] = turn }
        }
        #expect(bench.failure == nil && bench.counters.damagedSegments == 1 && bench.counters.carriedBatches > 0)
    }
}

extension EngineDamageTests.Bench {
    /// The next turn hears of a decided slot, which covers the batch three further.
    func decideSlowly(_ slot: UInt64) {
        let body = base.message {
            EntriesHeader(first: slot, count: 1).encode(into: &$0)
            $0.put(EngineDamageTests.entry(slot + 3), members: 3)
        }
        script.arrivals.append { _ in .control(.entries, from: ReplicaID(1), body: body) }
    }
    /// A batch comes at the next turn.
    func arriveSlowly(_ k: UInt64) {
        let batch = EngineDamageTests.batch(k)
        script.arrivals.append { empty in
            let (buffer, frame) = empty.buffers.removeFirst()
            (frame + Limits.headerBytes).copyMemory(
                from: EngineDamageTests.payload(k), byteCount: Int(batch.payloadBytes))
            return .batch(batch, from: ReplicaID(2), buffer: buffer, frame: frame)
        }
    }
}
