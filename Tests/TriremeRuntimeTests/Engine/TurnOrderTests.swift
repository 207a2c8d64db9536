// What a turn does first, and when the next one follows.
import ScriptedStorage
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

@Suite struct TurnOrderTests {
    let base = EngineAloneTests()

    /// Notes, at each execution, how many writes the disk had been given, and how many statuses had left.
    private final class Witness: Nothing {
        let disk: ScriptedDisk
        let script: Scripted
        private(set) var seen: [(writes: Int, statuses: Int)] = []
        init(_ disk: ScriptedDisk, _ script: Scripted) {
            self.disk = disk
            self.script = script
        }
        override func apply(
            _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
        ) {
            seen.append((disk.pending.count, script.sentControl.count { $0.kind == .status } - script.unsent))
        }
    }

    private func arrival(_ batch: BatchDescriptor) -> (inout Scripted.Empty) -> Arrival? {
        { empty in
            let (buffer, frame) = empty.buffers.removeFirst()
            return .batch(batch, from: ReplicaID(1), buffer: buffer, frame: frame)
        }
    }
    private func decision(_ batch: BatchDescriptor) -> (inout Scripted.Empty) -> Arrival? {
        var cut = Cut(epoch: 1)
        cut[1] = batch.position
        let body = base.message {
            EntriesHeader(first: 1, count: 1).encode(into: &$0)
            $0.put(Entry(cut), members: 3)
        }
        return { _ in .control(.entries, from: ReplicaID(1), body: body) }
    }

    /// Nobody else waits for the execution of another member's batch: by then the disk has the next batch, and the status has left.
    @Test(arguments: [100, 1] as [UInt32]) func othersDoNotWaitForExecution(commands: UInt32) throws {
        let disk = try base.formatted()
        let script = Scripted()
        let witness = Witness(disk, script)
        var engine = try base.start(disk, script, base.pool(try base.settings()), service: witness)
        var batch = EngineAloneTests.batch(1)
        batch.count = commands
        script.arrivals.append(arrival(batch))
        _ = engine.turn(now: 1_000_000, wallClock: 1)
        disk.completeAll()
        script.sentControl = []
        script.unsent = 0
        script.arrivals = [decision(batch), arrival(EngineAloneTests.batch(2))]
        // A heartbeat is due.
        _ = engine.turn(now: 20_000_000, wallClock: 1)
        #expect(witness.seen.map(\.writes) == [1])
        #expect(witness.seen.map(\.statuses) == [1])
    }

    /// One turn executes a bounded part of what is decided. The rest follows at once, not when something else happens.
    @Test func moreThanATurnsShareIsExecutedAtOnce() throws {
        var settings = try base.settings()
        settings.windowBatches = 16
        let disk = try base.formatted()
        let script = Scripted()
        var engine = try base.start(disk, script, base.pool(settings), settings)
        var now: UInt64 = 1_000_000
        for k in 1...70 as ClosedRange<UInt64> {
            script.arrivals.append(arrival(EngineAloneTests.batch(k)))
            now += 1_000
            _ = engine.turn(now: now, wallClock: 1)
            disk.completeAll()
        }
        script.arrivals.append(decision(EngineAloneTests.batch(70)))
        let due = engine.turn(now: now, wallClock: 1)
        #expect(engine.counters.executedBatches < 70 && due == now)
        #expect(engine.turn(now: now, wallClock: 1) > now)
        #expect(engine.counters.executedBatches == 70)
    }
}
