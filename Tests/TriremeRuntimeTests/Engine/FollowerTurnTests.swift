// What a follower puts together: its next batch with its vote, and its votes in one page of the log.
import ScriptedStorage
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

@Suite struct FollowerTurnTests {
    private let base = EngineAloneTests()
    private let script = Scripted()
    private let ballot = Ballot(epoch: 1, round: 1, owner: ReplicaID(1))

    /// Always has a partial batch, which has not waited yet.
    private final class Trickle: Nothing {
        private var polledAt: UInt64?
        override var pendingSince: UInt64? { polledAt }
        override func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
            polledAt = now
            guard mustSeal, let buffer = pool.take(.own) else { return nil }
            pool.hold(buffer, .filling)
            return Submission(buffer: buffer, payloadBytes: 0, count: 1, stride: 0)
        }
    }

    /// Always has a full batch.
    private final class Flood: Nothing {
        private let hasThreads: Bool
        init(hasThreads: Bool) { self.hasThreads = hasThreads }
        override var isFedByThreads: Bool { hasThreads }
        override func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
            Trickle().poll(now: now, mustSeal: true, pool: pool)
        }
    }

    /// The sequencer proposes a batch for the slot of the same number, and votes for it.
    private func propose(_ batch: BatchDescriptor) {
        var cut = Cut(epoch: 1)
        cut[batch.lane.index] = batch.position
        let proposal = Propose(ballot: ballot, slot: batch.sequence, first: 1, entry: Entry(cut))
        var status = StatusMessage()
        status.number = StatusNumber(EngineAloneTests.generation, batch.sequence)
        status.epoch = 1
        status.votes = VoteRun(ballot: ballot, first: 1, last: batch.sequence)
        arrive(.propose) { proposal.encode(into: &$0, members: 3) }
        arrive(.status) { status.encode(into: &$0, members: 3) }
    }
    private func arrive(_ kind: DatagramKind, _ fill: (inout WireWriter) -> Void) {
        let body = base.message(fill)
        script.arrivals.append { _ in .control(kind, from: ReplicaID(1), body: body) }
    }

    /// A replica in memory just after the first turn in which it sealed.
    private func startInMemory(_ clients: Nothing = Trickle()) throws -> Engine<MemoryDevice, ScriptedNetwork> {
        var settings = try base.settings()
        settings.windowBatches = 16
        settings.generation = EngineAloneTests.generation
        var engine = try Engine.open(
            settings, network: ScriptedNetwork(script: script), pool: base.pool(settings), application: clients,
            gateway: clients,
            openLog: { recovered in
                try recovered.take(.item(.versions(.base)))
                return Log(
                    volatile: MemoryDevice(), identity: EngineAloneTests.identity, generation: settings.generation,
                    members: 3)
            })
        engine.start()
        for member in 1...2 { base.answerRecall(script, from: member, generation: settings.generation) { _ in } }
        for now in 1...4 as ClosedRange<UInt64> where engine.ownInFlight == 0 {
            _ = engine.turn(now: now, wallClock: 1)
        }
        return engine
    }

    @Test func theNextBatchLeavesWithTheVoteThatDecidesTheLastOne() throws {
        var engine = try startInMemory()
        script.sentControl = []
        propose(EngineAloneTests.batch(1, lane: 0))
        _ = engine.turn(now: 10, wallClock: 1)
        let statuses = script.sentControl.filter { $0.kind == .status }.map { sent in
            sent.body.withUnsafeBytes { StatusMessage.decode($0, members: 3) }
        }
        #expect(statuses.map { $0?.votes.last } == [1])
        #expect(statuses.map { $0?.sentSequence } == [2])
    }

    /// The decided cuts also cover a batch that this replica lacks.
    @Test func partialBatchesFillUpWhileExecutionLags() throws {
        var engine = try startInMemory()
        for slot in 1...8 as ClosedRange<UInt64> {
            var cut = Cut(epoch: 1)
            if slot > 1 { cut[0] = EngineAloneTests.batch(engine.counters.ownBatches, lane: 0).position }
            cut[1] = EngineAloneTests.batch(1).position
            arrive(.entries) {
                EntriesHeader(first: slot, count: 1).encode(into: &$0)
                $0.put(Entry(cut), members: 3)
            }
            _ = engine.turn(now: 10 + slot, wallClock: 1)
        }
        #expect(engine.counters.ownBatches == 3 && engine.counters.executedBatches == 0)
    }

    @Test func noDecisionIsExpectedSoonWhileTheDiskIsSlow() throws {
        var engine = try base.start(try base.formatted(), script, base.pool(try base.settings()), service: Trickle())
        var expected: [Bool] = []
        for now in [10, 100_000, 400_000] as [UInt64] {
            _ = engine.turn(now: now, wallClock: 1)
            expected.append(engine.expectsDecisionSoon)
        }
        #expect(expected == [true, true, false] && engine.ownInFlight <= 2)
    }

    @Test func onlyAReplicaInMemoryAsksForNaps() throws {
        var inMemory = try startInMemory()
        propose(EngineAloneTests.batch(1, lane: 0))
        _ = inMemory.turn(now: 10, wallClock: 1)
        let onDisk = try base.start(try base.formatted(), Scripted(), base.pool(try base.settings()))
        #expect([inMemory.lightLoadAt, onDisk.lightLoadAt] == [10, nil])
    }

    @Test func aHeavyLoadAsksForNoNaps() throws {
        let engine = try startInMemory(Flood(hasThreads: false))
        #expect([engine.lightLoadAt] == [nil])
    }

    @Test(arguments: [false, true]) func aTurnSealsMoreBatchesForClientThreads(hasThreads: Bool) throws {
        let engine = try startInMemory(Flood(hasThreads: hasThreads))
        #expect(engine.counters.ownBatches == (hasThreads ? 8 : 4))
    }

    @Test func votesThatWaitForABusyDiskShareAPage() throws {
        let disk = try base.formatted()
        var engine = try base.start(disk, script, base.pool(try base.settings()))
        disk.completeAll()
        for k in 1...8 as ClosedRange<UInt64> {
            script.arrivals.append { empty in
                let (buffer, frame) = empty.buffers.removeFirst()
                return .batch(EngineAloneTests.batch(k), from: ReplicaID(1), buffer: buffer, frame: frame)
            }
            propose(EngineAloneTests.batch(k))
            _ = engine.turn(now: 10 + k, wallClock: 1)
        }
        #expect(disk.pending.map { $0.length / Limits.pageBytes } == [2, 2])
        disk.completeAll()
        _ = engine.turn(now: 20, wallClock: 1)
        #expect(disk.pending.map { $0.length / Limits.pageBytes } == [6 + 1])
        disk.completeAll()
        _ = engine.turn(now: 21, wallClock: 1)
        #expect(engine.counters.executedBatches == 8)
    }
}
