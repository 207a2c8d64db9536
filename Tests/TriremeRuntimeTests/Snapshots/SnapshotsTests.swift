// When a snapshot begins, and what another member gets of it (PROTOCOL §8), without an engine.
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage

@Suite struct SnapshotsTests {
    /// A replica whose snapshot of slot 5 is damaged, so it wants another one.
    private final class Bench {
        let s: Surroundings
        var snapshots: Snapshots
        private var catchUp: CatchUp
        private var states: StateWatch
        private var stages = StageMeter()

        init(isWitness: Bool = false) throws {
            s = try Surroundings(covered: 2)
            var settings = s.settings
            if isWitness { settings.core.becomeWitness() }
            let application = Nothing()
            snapshots = Snapshots(settings, application: application, retention: LogRetention(slots: 64))
            catchUp = CatchUp(settings, blockBytes: s.log.snapshotBlockBytes, application: application)
            states = StateWatch(application, settings: settings, members: .first(3), divergedSlot: 0)
            _ = snapshots.noteDamagedSnapshot()
        }

        func consider(isBetweenSlots: Bool = true) -> Snapshots.Decision? {
            snapshots.consider(
                SnapshotTrigger.Demand(logRunsShort: false, coversDamage: false, isServingFormer: false),
                isByClock: true,
                isBetweenSlots: isBetweenSlots, now: s.now, batches: s.batches, states: &states, core: &s.core,
                log: &s.log, network: &s.network, stages: &stages, tally: &s.tally)
        }
        /// Returns whether the snapshot became durable.
        func finish() -> Bool {
            (1...100).contains { _ in
                s.now += 1_000_000
                snapshots.advance(
                    now: s.now, batches: &s.batches, states: &states, core: &s.core, log: &s.log, network: &s.network,
                    stages: &stages, tally: &s.tally)
                return s.completeWrites().flatMap { snapshots.becameDurable(slot: $0, log: s.log) } != nil
            }
        }
        /// Member 1 asks for a snapshot. Returns the slots that it is offered.
        func request(above slot: UInt64) -> [UInt64] {
            withUnsafeBytes(of: slot) {
                catchUp.take(
                    .snapshotRequest, $0, from: ReplicaID(1), now: s.now, states: states, snapshots: &snapshots,
                    core: &s.core, log: &s.log, network: &s.network, tally: &s.tally)
            }
            return exchange(&s.script.sentControl, with: []).filter { $0.kind == .snapshotOffer }
                .compactMap { $0.body.withUnsafeBytes { SnapshotOffer.decode($0, members: 3)?.name.slot } }
        }
        var isAtRest: Bool { catchUp.isAtRest(now: s.now) }
    }

    @Test func aSnapshotWaitsForTheEndOfTheSlot() throws {
        let bench = try Bench()
        #expect(bench.consider(isBetweenSlots: false) == nil && bench.snapshots.taker.inFlight == nil)
        #expect(bench.consider() == nil && bench.snapshots.taker.inFlight?.slot == 5)
        #expect(bench.finish())
    }

    @Test func aWitnessLeavesItToOthers() throws {
        let bench = try Bench(isWitness: true)
        #expect(bench.consider() == .copy(above: 4) && bench.snapshots.taker.inFlight == nil)
    }

    @Test func aMemberIsOfferedOnlyASnapshotThatLeadsItOn() throws {
        let bench = try Bench()
        #expect(bench.consider() == nil && bench.finish())
        bench.s.now += 60_000_000_000
        #expect(bench.isAtRest && bench.request(above: 5).isEmpty)
        #expect(bench.request(above: 4) == [5] && !bench.isAtRest)
    }
}
