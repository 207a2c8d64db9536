// A replica whose clients wait in vain tells them why, and takes them again when something is decided.
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

@Suite struct RefusedClientsTests {
    private let base = EngineAloneTests()

    /// Clients with one batch at a time, and what they are told.
    private final class Clients: Nothing {
        var waiting = 1
        var told: [Standstill?] = []
        override func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
            guard waiting > 0, let buffer = pool.take(.own) else { return nil }
            waiting -= 1
            pool.hold(buffer, .filling)
            return Submission(buffer: buffer, payloadBytes: 0, count: 1, stride: 0)
        }
        override var hasWork: Bool { waiting > 0 }
        override func tell(standstill: Standstill?) { if told.last != standstill { told.append(standstill) } }
    }
    private func ownBatch(_ bench: EngineLivesTests.Bench) -> Entry {
        var cut = Cut(epoch: 1)
        cut[0] = Position(
            bench.generation, 1, digest: BatchDescriptor.chain(0, checksum: 0, payloadBytes: 0))
        return Entry(cut)
    }

    @Test func clientsAreRefusedUntilSomethingIsDecided() throws {
        let clients = Clients()
        let bench = try EngineLivesTests.Bench(
            base.formatted(), base, service: clients, refuseAfter: 2_000_000_000)
        bench.turns(190, milliseconds: 10)
        #expect(clients.waiting == 0 && clients.told.isEmpty, "it may still be decided")
        bench.turns(30, milliseconds: 10)
        #expect(clients.told == [.noQuorum])
        let notice = try #require(bench.takeNotice())
        #expect(notice.contains("hears too few of the other members"))
        bench.decide(1, ownBatch(bench))
        bench.turns(2)
        #expect(bench.executedSlot == 1 && clients.told == [.noQuorum, nil])
        #expect(bench.takeNotice() == "clients are served again")
        // Nobody waits, so nobody is refused.
        bench.turns(400, milliseconds: 10)
        #expect(clients.told.count == 2)
    }

    @Test func timeInWhichTheReplicaWasStoppedDoesNotCount() throws {
        let clients = Clients()
        let bench = try EngineLivesTests.Bench(base.formatted(), base, service: clients, refuseAfter: 2_000_000_000)
        bench.turns(10, milliseconds: 10)
        bench.turns(1, milliseconds: 5_000)
        bench.turns(10, milliseconds: 10)
        #expect(clients.told.isEmpty)
    }

    @Test func clientsWaitForEverWhereTheSettingIsZero() throws {
        let clients = Clients()
        let bench = try EngineLivesTests.Bench(base.formatted(), base, service: clients)
        bench.turns(1_000, milliseconds: 10)
        #expect(clients.told.isEmpty)
    }
}
