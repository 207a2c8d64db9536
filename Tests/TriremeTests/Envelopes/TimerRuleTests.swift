// When timers fire, and when a replica seals an empty batch for them (PROTOCOL §16).
import Testing
import Trireme
import TriremeCore
import TriremeRuntime

@Suite struct TimerRuleTests {
    private let cluster = HandCluster([(0, 0), (0, 1), (3, 0), (3, 2)], timersPerCall: 1)
    /// How many timers have fired at each replica.
    private var fired: [Int] {
        cluster.replicas.map { $0.notes.flatMap(\.events).count { if case .timer = $0 { true } else { false } } }
    }

    @Test(arguments: ["empty", "plain", "enveloped", "refused", "piece"])
    func aDueTimerFiresBeforeABatchOfAnyFormThatHasNothingForItsPartition(form: String) {
        cluster.ask(Scribe.command(1, timer: 10))
        cluster.tick(at: 1_009)
        #expect(fired == [0, 0, 0, 0])
        let envelope = ["enveloped": Envelope(deadline: 5_000), "refused": Envelope(deadline: 1)][form]
        cluster[0].client.send(Scribe.command(3, bytes: form == "piece" ? 9_000 : 8), envelope)
        cluster.time = 1_010
        cluster.order([form == "empty" ? HandBatch([], count: 0, form: .plain) : cluster[0].seal()!])
        cluster.settle()
        #expect(fired == [1, 1, 1, 1])
        #expect(cluster.events.dropFirst().first == .timer(key: 1, cluster.moment))
        #expect(cluster[3].notes[1].events.last == .timer(key: 1, cluster.moment))
    }

    /// The command of the second slot stops all partitions, so each worker comes to that batch twice.
    @Test func aPartitionFiresOnceForABatchAndTheRestWaitsForTheNext() {
        for key in [1, 4, 7] as [UInt8] { cluster[0].client.send(Scribe.command(key, timer: 10)) }
        cluster.run()
        cluster.time = 2_000
        cluster.ask(Scribe.command(200))
        #expect(fired == [1, 1, 1, 1])
        #expect(cluster.replicas.map(\.host.nextTimer) == [1_010, 1_010, 1_010, 1_010])
        cluster.tick(at: 2_000)
        #expect(fired == [2, 2, 2, 2])
    }

    @Test func theNextTimerFollowsFromTheRestoredStateAndOnlyABatchFiresIt() throws {
        for key in [1, 4] as [UInt8] { cluster[0].client.send(Scribe.command(key, timer: 10)) }
        cluster.run()
        cluster.tick(at: 2_000)
        try cluster.restartAll()
        for replica in cluster.replicas {
            _ = (replica.host.stateDigest, replica.host.reviewExecution(now: 1 << 40))
            #expect(replica.host.nextTimer == 1_010)
        }
        #expect(fired == [1, 1, 1, 1])
    }

    @Test func noTimerFiresBelowTheClusterVersion() {
        for replica in cluster.replicas { replica.host.use(level: Versions.envelopeLevel - 1) }
        cluster.ask(Scribe.command(1, timer: 10))
        cluster.time = 2_000
        cluster.ask(Scribe.command(1))
        #expect(fired == [0, 0, 0, 0] && cluster[0].host.nextTimer == .max)
    }

    @Test func noEmptyBatchIsAskedForWhileWorkersHaveBatches() {
        cluster.ask(Scribe.command(1, timer: 10))
        cluster.order([HandBatch([], count: 0, form: .plain)])
        #expect(cluster.replicas.map(\.host.nextTimer) == [1_010, .max, 1_010, .max])
        cluster.settle()
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>) func timersAgreeWithADictionary(seed: UInt64) throws {
        var (random, timers, model) = (CoreRandom(seed: seed), Timers(), [UInt64: UInt64]())
        for step in 1...2_000 {
            let (id, time) = (random.below(10 * seed), random.below(50))
            // With even seeds an early timer stays at the top, so that cancelled entries pile up below it.
            let pilesUp = seed % 2 == 0 && step % 500 < 400
            switch random.below(pilesUp ? 5 : 7) {
            case 0..<4:
                model[id] = !pilesUp ? time : id == 0 ? 0 : time + 1
                timers.set(id, at: model[id]!)
            case 4: if id > 0 { #expect(timers.cancel(id) == (model.removeValue(forKey: id) != nil)) }
            default:
                let due = model.filter { $0.value <= time }.min { ($0.value, $0.key) < ($1.value, $1.key) }?.key
                try #require(timers.takeDue(at: time) == due)
                if let due { model[due] = nil }
            }
            try #require(timers.next == model.values.min() && timers.count == model.count && timers[id] == model[id])
            guard step % 250 == 0 else { continue }
            var fresh = Timers()
            var writer = SnapshotWriter()
            var other = SnapshotWriter()
            for (id, time) in model { fresh.set(id, at: time) }
            try timers.write(to: &writer)
            try fresh.write(to: &other)
            let (bytes, freshBytes) = (writer.bytes, other.bytes)
            #expect(bytes == freshBytes && timers.digest == fresh.digest)
            var reader = SnapshotReader(bytes)
            timers = try Timers(from: &reader)
            fresh.set(999, at: 0)
            #expect(timers.digest != fresh.digest)
        }
    }

    @Test func theSequencerSealsWhenTheTimerIsDueAndOnceAMillisecondAtMost() {
        var prompt = TimerPrompt()
        #expect(prompt.dueAt == .max)
        prompt.review(timer: 1_005, agreedTime: 1_000, deputy: nil, now: 70_000)
        #expect(prompt.dueAt == 75_000)
        prompt.noteSealed(now: 75_000)
        #expect(prompt.dueAt == .max)
        prompt.review(timer: 0, agreedTime: 1 << 50, deputy: nil, now: 76_000)
        #expect(prompt.dueAt == 1_075_000)
        prompt.review(timer: .max - 1, agreedTime: 1_000, deputy: nil, now: 76_000)
        #expect(prompt.dueAt > 1 << 40 && prompt.dueAt < .max)
        prompt.rest()
        #expect(prompt.dueAt == .max)
    }

    @Test func otherMembersLeaveTheSequencerTimeAfterTheTimerAndAfterEachBatch() {
        var prompt = TimerPrompt()
        for (executedAt, from) in [(0, 60_000), (65_000, 65_000)] as [(UInt64, UInt64)] {
            prompt.review(timer: 990, agreedTime: 1_000, deputy: (executedAt, 300), now: 70_000)
            #expect(prompt.dueAt == from + 10_000_000 + 600)
        }
    }
}
