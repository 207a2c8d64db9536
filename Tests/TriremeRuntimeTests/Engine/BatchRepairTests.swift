// The repair of batches by itself (PROTOCOL §3.4): when it asks and for what, and what it gives.
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct BatchRepairTests {
    private let s: Surroundings
    private var repair: BatchRepair

    init() throws {
        s = try Surroundings()
        repair = BatchRepair(s.settings)
    }
    private var dueAt: UInt64 { repair.dueAt() }
    private func need(through last: UInt64) {
        s.core.note(.executionAwaits(Surroundings.lane, Surroundings.generation, through: last))
    }
    private mutating func ask(at now: UInt64) -> [ClosedRange<UInt64>] {
        s.now = now
        repair.askForMissing(
            now: now, cursor: .idle, ring: s.ring, batches: s.batches, log: s.log, core: &s.core,
            network: &s.network, tally: &s.tally)
        return s.takeRequests()
    }
    /// Returns the sequences that were sent.
    private mutating func serve(_ sequences: ClosedRange<UInt64>) -> [UInt64] {
        let request = BatchRequest(
            lane: Surroundings.lane, generation: Surroundings.generation, first: sequences.lowerBound,
            last: sequences.upperBound)
        repair.serve(
            request, to: ReplicaID(2), now: s.now, batches: &s.batches, log: &s.log, network: &s.network,
            tally: &s.tally)
        return s.script.sentBatches.map(\.sequence)
    }

    @Test mutating func aGapIsRequestedAfterAShortWait() {
        s.receive(1...2)
        need(through: 5)
        let early = ask(at: s.now)
        #expect(early.isEmpty && (s.now + 400_000...s.now + 800_000).contains(dueAt))
        let requests = [ask(at: dueAt - 1), ask(at: dueAt)]
        #expect(requests == [[], [3...5]])
    }

    @Test mutating func aGapThatClosesByItselfIsNotRequested() {
        need(through: 2)
        _ = ask(at: s.now)
        s.receive(1...2)
        let requests = ask(at: dueAt)
        #expect(requests.isEmpty && dueAt == .max)
    }

    @Test mutating func aRequestFitsTheLanesShareOfTheBuffers() {
        need(through: 100)
        _ = ask(at: s.now)
        let requests = ask(at: dueAt)
        #expect(requests == [1...UInt64(EngineSettings.repairBuffers / 3)])
    }

    @Test mutating func theWaitBetweenRequestsGrowsToABound() {
        need(through: 1)
        _ = ask(at: s.now)
        let waits = (0..<20).map { _ in
            _ = ask(at: dueAt)
            return dueAt - s.now
        }
        let retry = s.settings.core.timing.retryNanoseconds
        #expect(waits[0] < 3 * retry && waits[19] > 32 * retry && waits.max()! < 130 * retry, "\(waits)")
    }

    @Test mutating func batchesInMemoryAreSentAndOthersAreReadBack() {
        s.receive(1...3)
        s.stored(2).pointee.buffer = nil
        let sent = serve(1...9)
        #expect(sent == [1, 3] && s.tally.counters.readBacks == 1)
    }

    @Test mutating func aBatchThatChangedInMemoryEndsTheReplica() throws {
        s.receive(1...3)
        let buffer = try #require(s.stored(2).pointee.buffer)
        s.pool.payload(buffer).storeBytes(of: 9, as: UInt64.self)
        let sent = serve(1...3)
        #expect(sent == [1] && s.tally.failure != nil)
    }
}
