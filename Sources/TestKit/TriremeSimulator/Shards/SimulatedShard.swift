// One shard of a sharded run: a whole simulated cluster, as its subscribers and the adversary of its clocks see it.
import TriremeConfiguration
import TriremeCore

final class SimulatedShard {
    /// Steps leave a clock at most so far from where it began. The shard's timers have to fire within its bound on progress.
    private static let stepBoundMicroseconds: Int64 = 300_000
    private static let dayMicroseconds: Int64 = 86_400_000_000

    let number: Int
    let world: World
    let events: EmittedEvents
    /// The sum of each member's steps.
    private var stepped: [Int64]

    init(_ number: Int, _ scenario: Scenario, trace: Trace, factory: @escaping ParticipantFactory) {
        self.number = number
        world = World(scenario, trace: trace.named("shard \(number)  "), factory: factory)
        world.outlivesItsEnd = true
        guard let events = world.callers?.book.emitted else { preconditionFailure("a shard emits no events") }
        self.events = events
        stepped = world.nodes.map { _ in 0 }
    }

    var cluster: ClusterID { ClusterID(high: world.scenario.seed, low: UInt64(number)) }
    var replicas: Int { world.nodes.count }
    /// Its faults are over, and it has executed all that it was asked for.
    var isHealed: Bool { world.phase == .done }
    /// Whether a quorum is left.
    var canOrder: Bool {
        !world.excuses.contains(.tooFewDisks)

    }

    /// `nil` while that replica is down.
    func execution(at replica: Int) -> SimulatedExecution? {
        world.nodes[replica].isWitness ? nil : world.nodes[replica].execution
    }

    /// Returns whether the replica has taken it.
    func orderEmptyBatch(at replica: Int, now: UInt64) -> Bool {
        guard world.nodes[replica].clients?.emptyBatches?.order() == true else { return false }
        wake(world.nodes[replica], now: now)
        return true
    }
    /// Submits one command at a replica that runs.
    func submitCommand(now: UInt64) {
        guard let node = world.nodes.first(where: { $0.execution != nil && !$0.isWitness }) else { return }
        _ = node.clients?.offer(1)
        wake(node, now: now)
    }
    /// The shard's own present is that of its last event, which may be earlier.
    private func wake(_ node: Node, now: UInt64) { world.wake(node, after: now - world.now) }

    // MARK: Clocks

    /// Steps the wall clock of one member, or of all.
    func stepClock(of member: Int?, by microseconds: Int64) {
        world.trace.note(world.now, member, "clock steps by \(microseconds) µs")
        for place in member.map({ [$0] }) ?? Array(stepped.indices) {
            let sum = min(max(stepped[place] + microseconds, -Self.stepBoundMicroseconds), Self.stepBoundMicroseconds)
            world.nodes[place].wallOffset += sum - stepped[place]
            stepped[place] = sum
        }
    }
    func putClocksOneDayAhead() {
        world.trace.note(world.now, nil, "all clocks go a day ahead")
        for node in world.nodes { node.wallOffset += Self.dayMicroseconds }
    }
    /// The latest time that an entry has, or that a clock shows.
    func latestTime(now: UInt64) -> UInt64 {
        world.nodes.reduce(world.callers?.book.time ?? 0) { max($0, $1.wall(now)) }
    }
    /// Clocks that are behind this time jump to it.
    func advanceClocks(to time: UInt64, now: UInt64) {
        for node in world.nodes { node.wallOffset += max(0, Int64(time) - Int64(node.wall(now))) }
    }
}
