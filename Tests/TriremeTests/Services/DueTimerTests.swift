// Many timers that are due at one time.
import Glibc
import Synchronization
import Testing
import Trireme
import TriremeExecution
import TriremeRuntime

/// Outside of the state: the turns of a reactor, and those in which timers have fired.
private let turns = Atomic(0)
private let firingTurns = Mutex<Set<Int>>([])

private protocol Bound { static var timers: Int { get } }
private enum NoBound: Bound { static var timers: Int { .max } }
private enum Thousand: Bound { static var timers: Int { 1_000 } }

private struct Closing<Limit: Bound>: TimedService {
    struct Event { var lease: UInt64, note: [UInt8] }
    var fired = 0
    var bySlot: [UInt64: Int] = [:]

    static func timersPerSlot(inVersion version: Int) -> Int { Limit.timers }
    /// Sets so many timers for the next microsecond.
    mutating func execute(_ count: UInt64, in context: inout Context) -> Int {
        for lease in 0..<count { context.schedule(lease, at: 0) }
        return fired
    }
    mutating func fire(_ lease: UInt64, in context: inout Context) {
        fired += 1
        bySlot[context.position.slot, default: 0] += 1
        firingTurns.withLock { _ = $0.insert(turns.load(ordering: .relaxed)) }
        context.emit(Event(lease: lease, note: [UInt8](repeating: 0, count: 300)))
    }
    func answer(_ query: Bool) -> [Int] { bySlot.values.sorted() }
}

/// Its timers take as long as a million would.
private struct Slow: TimedService {
    var fired = 0

    mutating func execute(_ count: UInt64, in context: inout Context) -> Int {
        for timer in 0..<count { context.schedule(timer, at: 0) }
        return fired
    }
    mutating func fire(_ timer: UInt64, in context: inout Context) {
        fired += 1
        if timer % 2_000 == 0 { usleep(25_000) }
    }
    func answer(_ query: Bool) -> Int { fired }
}

@Suite(.serialized, .timeLimit(.minutes(2))) struct DueTimerTests {
    @Test func theyFireOverManyTurnsAndNobodySeesAPartOfThem() async throws {
        let (cluster, count) = (TestCluster(members: 1, durability: .memory), 30_000)
        (cluster.configuration.execution, cluster.configuration.feeds.eventBytes) = (.fused, 5 << 20)
        let replica = try await cluster.start(0, format: true, service: Closing<NoBound>())
        try replica.raw.startAgent { _ in turns.add(1, ordering: .relaxed) }
        firingTurns.withLock { $0 = [] }
        try await replica.submit(UInt64(count))
        async let later = replica.submit(0)
        while case let seen = try await replica.query(true, .local), seen != [count] { try #require(seen == []) }
        #expect(try await later == count)
        #expect(firingTurns.withLock { $0.count } >= 10)
        // They take twice the room that the replica has for events.
        var next: UInt64 = 0
        for try await event in replica.events(after: nil).prefix(count) {
            try #require(event.value.lease == next)
            next += 1
        }
    }

    @Test(arguments: [Configuration.Execution.fused, .split])
    func aReplicaStaysReadyWhileTheyFire(execution: Configuration.Execution) async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        (cluster.configuration.execution, cluster.configuration.refuseAfterMilliseconds) = (execution, 1_000)
        let replica = try await cluster.start(0, format: true, service: Slow())
        try await eventually { (try? await replica.submit(0)) != nil }
        try await eventually { replica.raw.status.isReady }
        let slot = try await replica.submitWithPosition(200_000).position.slot
        async let later = replica.submit(0)
        var looks = (ready: 0, unready: 0)
        while case let status = replica.raw.status, status.executedSlot <= slot {
            if status.isReady { looks.ready += 1 } else { looks.unready += 1 }
            try await Task.sleep(for: .milliseconds(20))
        }
        // They take 2.5 s, and a replica that lags is unready after 1 s. A busy machine may stop it for a moment.
        #expect(looks.unready <= looks.ready / 2 + 2)
        #expect(try await later == 200_000)
    }

    @Test func onlyTheTimeBetweenTwoPortionsOfOneSlotIsExcused() {
        var time = FiringTime()
        // A stall, three portions, the slot's end, and the portions of a later slot.
        let looks: [(UInt64, UInt64, UInt64)] = [
            (0, 5, 10), (1, 5, 900), (1, 5, 905), (2, 5, 910), (3, 5, 930), (3, 6, 940), (4, 6, 990), (5, 6, 995),
            // One look sees the last portion and the slot's end. The quiet time until the next portion is not excused.
            (6, 7, 1_000), (7, 7, 2_000),
        ]
        #expect(looks.map { time.take(portions: $0, slot: $1, now: $2) } == [0, 0, 0, 10, 20, 0, 0, 5, 0, 0])
        #expect(
            FiringTime.isFar(1_000, beyond: 5) && !FiringTime.isFar(9, beyond: 5) && !FiringTime.isFar(5, beyond: 1_000)
        )
    }

    @Test func aRecoveryFiresThemAtTheirOwnPlace() async throws {
        let cluster = TestCluster(members: 1)
        let replica = try await cluster.start(0, format: true, service: Closing<NoBound>())
        try await replica.submit(5_000)
        // No command comes, so they fire before an empty batch.
        for try await _ in replica.events(after: nil).prefix(1) {}
        try await replica.submit(0)
        cluster.stop(0)
        // It holds its replay against the digest that the stop has logged.
        let recovered = try await Replica.recover(
            cluster.configuration, dataDirectory: "\(cluster.directory)/0",
            stateMachine: ServiceMachine(Closing<NoBound>()),
            to: "\(cluster.directory)/backup"
        ) { _ in true }
        #expect(recovered != nil)
    }

    @Test(arguments: [Configuration.Execution.fused, .split])
    func aBoundSpreadsThemOverSlots(execution: Configuration.Execution) async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        (cluster.configuration.execution, cluster.configuration.feeds.eventBytes) = (execution, 5 << 20)
        let replica = try await cluster.start(0, format: true, service: Closing<Thousand>())
        try await replica.submit(30_050)
        try await eventually { try await replica.query(true).reduce(0, +) == 30_050 }
        #expect(try await replica.query(true) == [50] + Array(repeating: 1_000, count: 30))
        for try await event in replica.events(after: nil).prefix(1) { #expect(event.value.lease == 0) }
    }

    @Test func aJournalKeepsOnlyOneBurstBeyondItsLimitAndOnlyForAMinute() {
        var burst = JournalBurst()
        func append(mebibytes: Int) {
            for _ in 0..<mebibytes { burst.add(1 << 20, limitBytes: 16 << 20) }
            burst.end()
        }
        for _ in 0..<9 { append(mebibytes: 8) }
        #expect(burst.bytes == 0)
        for _ in 0..<2 { append(mebibytes: 40) }
        #expect(burst.bytes == 40 << 20)
        append(mebibytes: 1_000)
        #expect(burst.bytes == 256 << 20)
        #expect((1...90).filter { _ in burst.passSecond() } == [60])
        #expect(burst.bytes == 0)
    }
}
