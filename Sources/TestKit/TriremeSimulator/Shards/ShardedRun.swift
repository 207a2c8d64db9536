// One run of the sharded mix: its shards and subscribers take turns in the order of one virtual time. A pure function of the seed.
import TriremeCore

final class ShardedRun {
    /// When all shards have healed, every subscriber gets every event within this time.
    private static let progressBoundNanoseconds: UInt64 = 1_000_000_000
    /// What is left of the clocks' error then.
    private static let lastErrorMicroseconds: UInt64 = 20_000

    /// Each shard has its own queue. This one only keeps the common time.
    private let clock: EventQueue = EventQueue()
    private let referee: Referee
    private let trace: Trace
    private var random: CoreRandom
    private let shards: [SimulatedShard]
    private var subscribers: [Subscriber] = []
    private var counts: ShardCounts = ShardCounts()
    private var clocksStepAt: UInt64 = 0
    private let largestStepMicroseconds: UInt64
    /// The shard whose clocks may go a day ahead.
    private var hasty: SimulatedShard?

    init(_ scenarios: [Scenario], trace: Trace, factory: @escaping ParticipantFactory) {
        self.trace = trace
        referee = Referee(seed: scenarios[0].seed, queue: clock)
        referee.replay = "--mix sharded"
        random = CoreRandom(seed: mixed(0x6D65_7267_65, referee.seed))
        shards = scenarios.enumerated().map { SimulatedShard($0, $1, trace: trace, factory: factory) }
        largestStepMicroseconds = random.pick([2_000, 30_000, 300_000])
        hasty = random.below(6) == 0 ? random.pick(shards) : nil
        for shard in shards { shard.stepClock(of: nil, by: drawStep()) }
        for number in 0..<random.between(3, 4) {
            // The first has all shards, so it overlaps with each of the others.
            var chosen = shards
            while number > 0, chosen.count > 2, random.below(3) > 0 {
                chosen.remove(at: random.between(0, chosen.count - 1))
            }
            subscribers.append(
                Subscriber(number, of: chosen, clock: clock, referee: referee, trace: trace, seed: random.next()))
        }
    }

    func run() -> RunResult {
        for shard in shards { shard.world.begin() }
        while referee.violation == nil, !shards.allSatisfy(\.isHealed) { step() }
        if referee.violation == nil { demandProgress() }
        return result()
    }

    /// Takes the earliest event of all.
    private func step() {
        var (shard, subscriber) = (shards[0], subscribers[0])
        for other in shards where other.world.queue.next < shard.world.queue.next { shard = other }
        for other in subscribers where other.actsAt < subscriber.actsAt { subscriber = other }
        clock.skip(to: min(shard.world.queue.next, subscriber.actsAt, clocksStepAt))
        if clock.now == clocksStepAt { return stepClocks() }
        if clock.now == subscriber.actsAt { return subscriber.act() }
        _ = shard.world.step()
        adoptViolation(of: shard)
        guard let replica = shard.events.restoring.take() else { return }
        for subscriber in subscribers { subscriber.visit(replica.index, of: shard) }
    }
    private func adoptViolation(of shard: SimulatedShard) {
        if let violation = shard.world.referee.violation {
            referee.report("shard \(shard.number): \(violation.sentence)")
        }
    }

    private func drawStep() -> Int64 { random.pick([-1, 1]) * Int64(random.below(largestStepMicroseconds)) }
    private func stepClocks() {
        clocksStepAt = clock.now + random.tailed(40_000_000)
        let shard = random.pick(shards)
        guard shard.world.phase == .faults else { return }
        if shard === hasty, clock.now > shard.world.scenario.healAtNanoseconds / 2 {
            (hasty, counts.daysAhead) = (nil, 1)
            return shard.putClocksOneDayAhead()
        }
        counts.clockSteps += 1
        shard.stepClock(of: random.below(3) == 0 ? random.between(0, shard.replicas - 1) : nil, by: drawStep())
    }

    /// One shard executes a last command. All others are idle, so only the subscribers' empty batches can release it.
    private func demandProgress() {
        // Clock error becomes delay. The run does not wait for a day: the clocks that are behind jump.
        let latest = shards.reduce(0) { max($0, $1.latestTime(now: clock.now)) }
        for shard in shards { shard.advanceClocks(to: latest - Self.lastErrorMicroseconds, now: clock.now) }
        trace.note(clock.now, nil, "all shards have healed, and their clocks are close")
        for subscriber in subscribers { subscriber.isSteady = true }
        let asked = subscribers.filter { $0.shards.allSatisfy(\.canOrder) }
        counts.excused = subscribers.count - asked.count
        guard let busy = asked.last.map({ random.pick($0.shards) }) else { return }
        let (events, end) = (busy.events.all.count, clock.now + Self.progressBoundNanoseconds)
        busy.submitCommand(now: clock.now)
        while referee.violation == nil, clock.now < end, busy.events.all.count == events { step() }
        referee.demand(
            busy.events.all.count > events, "no progress: shard \(busy.number) does not execute the last command")
        for subscriber in asked {
            while referee.violation == nil, let shard = subscriber.firstUnfinished {
                referee.demand(
                    clock.now < end,
                    "no progress: \(Self.progressBoundNanoseconds / 1_000_000) ms after healing, \(subscriber.name) lacks events of shard \(shard)"
                )
                step()
            }
        }
    }

    private func result() -> RunResult {
        var whole = RunResult(seed: referee.seed, virtualNanoseconds: clock.now)
        for shard in shards {
            let part = shard.world.result()
            adoptViolation(of: shard)
            whole.events += part.events
            whole.situations.add(part.situations)
            trace.fold(part.traceHash)
        }
        for part in subscribers.map(\.counts) + [counts] {
            var situations = Situations()
            situations.shards = part
            whole.situations.add(situations)
        }
        if let violation = referee.violation { trace.note(clock.now, nil, violation.sentence) }
        (whole.traceHash, whole.violation) = (trace.hash, referee.violation)
        return whole
    }
}
