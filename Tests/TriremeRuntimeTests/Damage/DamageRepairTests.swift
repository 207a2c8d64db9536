// The repair of damage by itself (PROTOCOL §9): a batch that the disk has lost is requested, and appended again.
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct DamageRepairTests {
    /// A snapshot covers batches 1 and 2, and the log holds 3 to 6.
    private let s: Surroundings
    private var damage: DamageRepair

    init() throws {
        s = try Surroundings(covered: 2)
        s.receive(3...6)
        damage = DamageRepair(s.settings, lost: LostBatches())
    }
    private mutating func lose(_ sequence: UInt64, at offset: UInt64? = nil) {
        damage.found(
            Surroundings.batch(sequence), at: offset ?? s.stored(sequence).pointee.offset, store: s.batches.store,
            core: &s.core, tally: &s.tally)
    }
    private mutating func ask(at now: UInt64) -> [ClosedRange<UInt64>] {
        damage.ask(
            now: now, repair: BatchRepair(s.settings), cursor: .idle, ring: s.ring, core: &s.core,
            network: &s.network, tally: &s.tally)
        return s.takeRequests()
    }
    private mutating func append(_ batch: BatchDescriptor) -> Bool {
        damage.append(
            batch, buffer: s.buffer(for: batch.sequence), pool: s.pool, now: s.now, core: &s.core, log: &s.log,
            tally: &s.tally)
    }
    private mutating func review() { damage.review(store: s.batches.store, core: &s.core, tally: &s.tally) }

    @Test mutating func theFirstLostStretchIsRequestedAtOnceAndThenAfterAWait() {
        for sequence in [6, 3, 4] as [UInt64] { lose(sequence) }
        let requests = [ask(at: s.now), ask(at: damage.dueAt - 1), ask(at: damage.dueAt)]
        #expect(requests == [[3...4], [], [3...4]])
    }

    @Test mutating func aBatchIsLostUntilItsCopyIsDurable() {
        let (batch, offset) = (Surroundings.batch(4), s.stored(4).pointee.offset)
        lose(4)
        #expect(damage.awaits(batch))
        let isAppended = append(batch)
        review()
        #expect(isAppended && !damage.awaits(batch) && damage.count == 1 && s.stored(4).pointee.isDamaged)
        s.completeWrites()
        review()
        #expect(damage.count == 0 && !s.stored(4).pointee.isDamaged && s.stored(4).pointee.offset > offset)
    }

    @Test mutating func aCopyWithAnotherChecksumIsRefused() {
        lose(4)
        var other = Surroundings.batch(4)
        other.payloadChecksum ^= 1
        let isAppended = append(other)
        #expect(!isAppended && damage.awaits(Surroundings.batch(4)) && s.tally.counters.wrongDigests == 1)
    }

    @Test mutating func whatASnapshotCoversIsNotRequested() {
        lose(2, at: 0)
        let requests = ask(at: s.now)
        #expect(requests.isEmpty && damage.count == 0 && s.tally.counters.damagedBatches == 1)
    }

    @Test mutating func theOperatorIsToldOnceThatNobodyAnswers() {
        lose(4)
        #expect(s.takeNotices().count == 1)
        for _ in 0..<23 { _ = ask(at: damage.dueAt) }
        #expect(!damage.isHopeless && s.takeNotices().isEmpty)
        for _ in 0..<10 { _ = ask(at: damage.dueAt) }
        #expect(damage.isHopeless && s.takeNotices().count == 1)
    }
}
