// The gossip of 10, 100 and 1,000 hosts on a simulated network.
import Testing
import TriremeShards

private struct Gossip {
    private static let stepsInTick = 4
    private static let stepsInSecond = stepsInTick * 1_000 / Swim.tickMilliseconds

    var hosts: [Swim]
    var isCut: (_ from: Int, _ to: Int) -> Bool = { _, _ in false }
    var down: Set<Int> = []
    var lossPercent = 0
    /// One way, in steps of 50 ms.
    var delay = 1
    private(set) var versions: [UInt64]
    private(set) var sent = 0
    private var inFlight: [Int: [(from: Int, Swim.Outgoing)]] = [:]
    private var step = 0
    private var dice: Dice

    init(_ count: Int, seed: UInt64 = 1) {
        var dice = Dice(state: seed)
        hosts = (0..<count).map { host in
            var swim = Swim(host: host, seed: dice.next())
            swim.set(hosts: Array(0..<count))
            return swim
        }
        (versions, self.dice) = (Array(repeating: 0, count: count), dice)
    }

    mutating func set(version: UInt64, at host: Int) {
        versions[host] = version
        hosts[host].set(version: version)
    }

    mutating func run(seconds: Int, check: (Gossip) -> Void = { _ in }) {
        for _ in 0..<seconds * Self.stepsInSecond {
            step += 1
            for (from, (to, message)) in inFlight.removeValue(forKey: step) ?? [] where !down.contains(to) {
                if message.version > versions[to] { set(version: message.version, at: to) }
                send(hosts[to].receive(message, from: from), from: to)
            }
            for host in stride(from: step % Self.stepsInTick, to: hosts.count, by: Self.stepsInTick)
            where !down.contains(host) {
                send(hosts[host].tick(), from: host)
            }
            if step % Self.stepsInSecond == 0 { check(self) }
        }
    }

    private mutating func send(_ messages: [Swim.Outgoing], from: Int) {
        sent += messages.count
        for message in messages where dice.below(100) >= lossPercent && !isCut(from, message.host) {
            inFlight[step + delay, default: []].append((from, message))
        }
    }

    /// How many of the hosts that run take this one for dead.
    func mourners(of host: Int) -> Int { hosts.indices.count { !down.contains($0) && hosts[$0][host] == .dead } }
    /// Any verdict reaches the first hosts too.
    var hasDead: Bool { hosts.prefix(10).contains { swim in hosts.indices.contains { swim[$0] == .dead } } }
}

@Suite struct SwimTests {
    @Test(arguments: [10, 100, 1_000]) func lossKillsNobodyAndTheLoadIsFlat(count: Int) {
        var gossip = Gossip(count)
        gossip.run(seconds: 2)
        var (before, seconds) = (gossip.sent, max(10, 3_000 / count))
        gossip.run(seconds: 1)
        // One probe in each tick, and one answer.
        #expect((9 * count...10 * count).contains(gossip.sent - before))
        (gossip.lossPercent, before) = (5, gossip.sent)
        gossip.run(seconds: seconds) { #expect(!$0.hasDead) }
        #expect(gossip.sent - before < 13 * count * seconds)
    }

    @Test(arguments: [(10, 50), (100, 10), (1_000, 2)]) func allLearnOfADeathWithinFiveSeconds(
        count: Int, seeds: UInt64
    ) {
        for seed in 1...seeds {
            var gossip = Gossip(count, seed: seed)
            gossip.lossPercent = 5
            gossip.run(seconds: 2)
            gossip.down = [3]
            gossip.run(seconds: 5)
            #expect(gossip.mourners(of: 3) == count - 1, "seed \(seed)")
        }
    }

    @Test func aVersionReachesAThousandHostsWithinTwoSeconds() {
        var gossip = Gossip(1_000)
        gossip.run(seconds: 1)
        gossip.set(version: 7, at: 500)
        gossip.run(seconds: 2)
        #expect(gossip.versions.allSatisfy { $0 == 7 })
    }

    @Test func neitherOneBrokenLinkNorDistanceKillsAHost() {
        var gossip = Gossip(10)
        (gossip.isCut, gossip.delay, gossip.lossPercent) = ({ $0 == 0 && $1 == 1 }, 3, 5)
        gossip.run(seconds: 120) { #expect(!$0.hasDead) }
    }

    @Test func aHostThatRestartsOrThawsRefutesItsDeath() {
        var gossip = Gossip(10)
        for restarts in [false, true, true] {
            gossip.down = [3]
            gossip.run(seconds: 6)
            #expect(gossip.mourners(of: 3) == 9)
            if restarts { gossip.hosts[3] = Gossip(10, seed: 9).hosts[3] }
            gossip.down = []
            gossip.run(seconds: 2)
            #expect(!gossip.hasDead)
        }
    }

    @Test func aPartitionHeals() {
        var gossip = Gossip(20)
        gossip.isCut = { ($0 < 7) != ($1 < 7) }
        gossip.run(seconds: 20)
        #expect(gossip.mourners(of: 0) == 13)
        gossip.isCut = { _, _ in false }
        gossip.run(seconds: 10)
        #expect(!gossip.hasDead)
    }

    @Test func repetitionsFillTheGapsOfALongMessage() {
        var (dice, bin, whole) = (Dice(state: 1), ParcelBin(), [UInt8]?.none)
        let message = (0..<200_000).map { UInt8(truncatingIfNeeded: $0 / 7) }
        for _ in 0..<10 where whole == nil {
            for parcel in Parcel.all(of: message, cluster: 1, from: 0, to: 1) where dice.below(100) >= 20 {
                whole = bin.take(parcel) ?? whole
            }
        }
        #expect(whole == message)
    }
}
