// A read and its client's next command, in the interleavings that only threads produce (PROTOCOL §11).
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

@Suite struct EngineReadTests {
    private let base = EngineAloneTests()

    /// One client, and a state machine whose answers come back when the test says so.
    private final class Client: Nothing {
        private let ports = ClientGateway(
            pool: BufferPool(batchBytes: 4_096, own: 4, receive: 1, reserve: 1), windowBatches: 4, wake: {})
        private lazy var reader = PortClient(
            port: ports.makePort(capacity: 4_096, readsPrecede: precedes)!, capacity: 4_096)
        private var sink: (any AnswerSink)?
        var precedes = ReadQueue.Precedence.allCommands
        var hasCommand = false
        /// The read comes in the same moment as the command, after the turn has looked for reads.
        var readsWithCommand = false
        var takesAnswers = true
        var events: [String] = []
        var refusals: [CommandOutcome.Refusal] = []
        var readCount = 0

        func read() {
            _ = reader.read(UnsafeRawBufferPointer(start: nil, count: 0), mode: .linearizable, tag: 0)
            ports.turnEnded()
        }
        func finish(expiresAt: UInt64) {
            sink?.answered(replies: UnsafeRawBufferPointer(start: nil, count: 0), expiresAt: expiresAt)
        }

        override var readQueues: ReadQueues? { ports.reads }
        override func takesAnswers(_ queue: ReadQueue) -> Bool { takesAnswers }
        override func refuse(_ queue: ReadQueue, _ numbers: Range<UInt64>, _ refusal: CommandOutcome.Refusal) {
            refusals.append(refusal)
        }
        override func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
            guard hasCommand, let buffer = pool.take(.own) else { return nil }
            hasCommand = false
            if readsWithCommand { read() }
            pool.hold(buffer, .filling)
            return Submission(buffer: buffer, payloadBytes: 0, count: 1, stride: 0)
        }
        override func apply(
            _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
        ) { if !batch.isEmpty { events.append("command") } }
        override func answer(_ reads: ReadBatch, to sink: any AnswerSink) {
            events.append("read")
            readCount += reads.count
            self.sink = sink
        }
        override func answer(
            _ queue: ReadQueue, _ numbers: Range<UInt64>, replies: UnsafeRawBufferPointer, at place: OrderPosition
        ) { events.append("answer") }
    }

    private func decideOwnBatch(_ bench: EngineLivesTests.Bench) {
        var cut = Cut(epoch: 1)
        cut[0] = EngineAloneTests.batch(bench.engine.counters.ownBatches, bench.generation, lane: 0).position
        bench.decide(1, Entry(cut))
    }

    /// Member 1 echoes everything so far.
    private func echo(_ bench: EngineLivesTests.Bench, number: UInt64 = 1, highestVoted: UInt64 = 0) {
        var status = StatusMessage()
        status.number = StatusNumber(EngineAloneTests.generation, number)
        (status.epoch, status.highestVoted) = (1, highestVoted)
        status.echoes[0] = StatusNumber(bench.generation, 1_000_000 + number)
        bench.arrive(.status) { status.encode(into: &$0, members: 3) }
    }

    @Test func aReadPrecedesTheNextCommandHoweverManyRoundsHavePassed() throws {
        let client = Client()
        let bench = try EngineLivesTests.Bench(base.formatted(), base, service: client)
        // Before the first echo, a read would ask for an empty batch.
        echo(bench)
        client.takesAnswers = false
        for round in 2...101 as ClosedRange<UInt64> {
            client.read()
            bench.turns(1)
            echo(bench, number: round)
        }
        client.hasCommand = true
        bench.turns()
        client.read()
        bench.turns()
        decideOwnBatch(bench)
        #expect(client.events == ["read", "command"] && client.readCount == 100)
    }

    /// Member 1 has voted for a slot that nobody proposes any more, so no round passes.
    @Test func aStalledReplicaStillFallsBackOnTheLog() throws {
        let client = Client()
        let bench = try EngineLivesTests.Bench(base.formatted(), base, service: client, refuseAfter: 1_000_000)
        bench.decide(1, Entry(.base))
        for number in 1...2 as ClosedRange<UInt64> {
            echo(bench, number: number, highestVoted: 5)
            client.read()
            bench.turns()
            #expect(client.refusals.count == number && bench.engine.readCounters.emptyBatches == number - 1)
        }
    }

    @Test func readsAreRefusedWhenTheirThreadIsStuck() throws {
        let client = Client()
        let bench = try EngineLivesTests.Bench(base.formatted(), base, service: client, refuseAfter: 2_000_000_000)
        client.read()
        bench.turns(1)
        echo(bench)
        bench.turns(190, milliseconds: 10)
        #expect(client.events == ["read"])
        bench.turns(20, milliseconds: 10)
        client.finish(expiresAt: .max)
        #expect(client.events == ["read"] && client.refusals == [.unread(.stuck)])
    }

    @Test func aReadThatComesWithACommandPrecedesIt() throws {
        let client = Client()
        let bench = try EngineLivesTests.Bench(base.formatted(), base, service: client)
        (client.hasCommand, client.readsWithCommand) = (true, true)
        bench.turns()
        #expect(client.events.isEmpty, "nobody has echoed")
        decideOwnBatch(bench)
        #expect(client.events == ["read", "command"])
    }

    @Test(arguments: [true, false]) func aCommandWaitsForAnAnswerThatMayHaveExpired(readsPrecede: Bool) throws {
        let client = Client()
        client.precedes = readsPrecede ? .allCommands : .nothing
        let bench = try EngineLivesTests.Bench(base.formatted(), base, service: client)
        client.read()
        bench.turns(1)
        echo(bench)
        #expect(client.events == ["read"])
        client.hasCommand = true
        bench.turns()
        decideOwnBatch(bench)
        #expect(client.events == ["read"])
        client.finish(expiresAt: 0)
        bench.turns()
        client.finish(expiresAt: 0)
        #expect(client.events == ["read", "read", "command", "answer"])
    }
}
