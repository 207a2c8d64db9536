// What a seed stands for: who lies in which way, and what else goes wrong. Times are microseconds.
import TriremeByzantineCore
import TriremeCore

package struct ByzantineScenario: Sendable {
    package enum Conduct: String, CaseIterable, Sendable {
        /// Two unchanged processes with one key, under changing partitions.
        case twins
        /// Keeps some kinds of message from some members.
        case withholds
        /// Gives different members different batches and proposals, and signs whatever anybody else has prepared.
        case forks
        /// Never holds one member's batches, so it never proposes them.
        case censors
        /// Sends much more than anybody needs, and nonsense.
        case floods
        /// Gives false snapshots, and reports false decisions.
        case falsifies
        /// Proposes batches in other members' names, and blocks with a wrong time.
        case forges
    }

    package let seed: UInt64
    package var members: Int
    package var liars: [Int: Conduct] = [:]
    /// Nothing goes wrong but the liars. Without distances, each honest command then has to be answered within ``calmBound``.
    package var isCalm: Bool
    /// A second, and more where the timeout follows the round trips.
    var calmBound: UInt64 { max(1_000_000, 200 * delay) }
    /// Whether the liars leave room for one honest member that loses its disk or its state.
    var hasSpareFault: Bool { liars.count < (members - 1) / 3 }
    private(set) var faultsEndAt: UInt64
    /// After that, every honest member has so long to get a command through. The load goes on meanwhile.
    ///
    /// It is enough for a few views with the longest timeout, and a recovery over slow disks.
    private(set) var progressBound: UInt64 = 15_000_000
    let faultInterval: UInt64
    private(set) var commandInterval: UInt64
    /// The only member that submits, if there is one.
    private(set) var origin: Int?
    /// One in so many commands asks for a snapshot.
    private(set) var backupInterval: UInt64 = 16
    /// Of every message, unless the members have ``distances``.
    let delay: UInt64
    package private(set) var distances: Distances?
    /// This member is down from then until the faults end.
    private(set) var absence: (member: Int, from: UInt64, losesDisk: Bool)?
    private(set) var diskTime: UInt64
    /// Of one slot. The member's thread does nothing else meanwhile.
    private(set) var executionTime: UInt64 = 0
    private(set) var lossPercent: UInt64
    private(set) var snapshotIntervalBytes: Int
    private(set) var stateBytes: Int

    /// Few seeds have distances, since each of those takes as long as fifty others.
    package init(seed: UInt64) {
        switch seed % 200 {
        case 197: self = .farFirm(seed: seed)
        case 198: self = .backupsInALoop(seed: seed)
        case 199: self = .slowLinks(seed: seed)
        default: self.init(nearSeed: seed)
        }
    }

    private init(nearSeed seed: UInt64) {
        var random = CoreRandom(seed: seed &* 0x9E37_79B9 &+ 0xB42A)
        self.seed = seed
        members = random.below(10) == 0 ? 7 : 4
        isCalm = random.below(6) == 0
        faultsEndAt = random.oneOf([500_000, 900_000, 1_500_000])
        faultInterval = random.oneOf([40_000, 120_000, 300_000])
        commandInterval = random.oneOf([25_000, 60_000, 120_000])
        delay = random.oneOf([200, 2_000, 8_000])
        diskTime = random.oneOf([200, 2_000, isCalm ? 4_000 : 25_000])
        lossPercent = isCalm ? 0 : random.oneOf([0, 0, 3, 20])
        snapshotIntervalBytes = random.oneOf([3_000, 10_000, 40_000])
        stateBytes = random.oneOf([16, 100, 1_200])
        // The first leaders are the most dangerous liars.
        let first = random.oneOf([0, 0, 1, Int(random.below(UInt64(members)))])
        for number in 0..<(members - 1) / 3 where random.below(8) != 0 {
            liars[(first + number) % members] = random.below(4) == 0 ? .twins : random.oneOf(Conduct.allCases)
        }
    }

    /// More liars than the protocol allows. Some seeds have to break agreement, or the checker is blind.
    package static func twoTwinsAmongFour(seed: UInt64) -> Self {
        var scenario = Self(nearSeed: seed)
        (scenario.members, scenario.liars, scenario.isCalm) = (4, [0: .twins, 1: .twins], false)
        return scenario
    }

    /// Only the liars and the absence disturb it, and only a cluster of seven has a liar beside an absent member.
    private init(distantSeed seed: UInt64, _ random: inout CoreRandom) {
        self.init(nearSeed: seed)
        let absent = Int(random.below(UInt64(members)))
        liars = liars.filter { $0.key != absent }
        if random.below(2) == 0 || members == 7, let last = liars.keys.max() { liars[last] = nil }
        (isCalm, lossPercent, diskTime, executionTime) = (true, 0, 200, random.oneOf([0, 100, 400]))
        absence = (absent, 400_000, losesDisk: hasSpareFault && random.below(3) == 0)
    }

    /// The others decide more slots in a round trip to the absent member than any window has.
    package static func farFirm(seed: UInt64) -> Self {
        var random = CoreRandom(seed: seed)
        var scenario = Self(distantSeed: seed, &random)
        let (far, all) = (scenario.absence?.member, 0..<scenario.members)
        scenario.distances = Distances(
            delays: all.map {
                $0 == far ? random.oneOf([40_000, 80_000, 150_000]) : random.oneOf([100, 100, 100, 1_000])
            },
            megabits: all.map { _ in 1_000 }, lossPerMille: random.oneOf([0, 0, 10]), commandBytes: 300)
        (scenario.commandInterval, scenario.backupInterval) = (4_000, random.oneOf([16, .max]))
        (scenario.faultsEndAt, scenario.snapshotIntervalBytes) = (random.oneOf([800_000, 2_000_000]), 1 << 20)
        if scenario.liars.isEmpty { scenario.progressBound = 5_000_000 }
        return scenario
    }

    /// A snapshot comes each second, and the absent member's link needs five for one.
    package static func backupsInALoop(seed: UInt64) -> Self {
        var random = CoreRandom(seed: seed)
        var scenario = Self(distantSeed: seed, &random)
        let (slow, all) = (scenario.absence?.member, 0..<scenario.members)
        scenario.distances = Distances(
            delays: all.map { $0 == slow ? 5_000 : 200 }, megabits: all.map { $0 == slow ? 10 : 1_000 },
            lossPerMille: 0, commandBytes: 300)
        (scenario.commandInterval, scenario.backupInterval, scenario.stateBytes) = (100_000, 1, 3_200)
        // After the longer absence, the others have dropped the history that it needs.
        (scenario.faultsEndAt, scenario.snapshotIntervalBytes) = (random.oneOf([3_500_000, 16_000_000]), 120_000)
        scenario.progressBound = 25_000_000
        // Twins make slots faster than that link carries them, so no history would last for a fetch.
        scenario.liars = scenario.liars.mapValues { $0 == .twins ? .withholds : $0 }
        return scenario
    }

    /// One member fills its link with large commands. All are 80 ms apart, with 20 Mbit/s and 1 % of loss.
    package static func slowLinks(seed: UInt64) -> Self {
        var random = CoreRandom(seed: seed)
        var scenario = Self(distantSeed: seed, &random)
        let all = 0..<scenario.members
        scenario.distances = Distances(
            delays: all.map { _ in 20_000 }, megabits: all.map { _ in 20 }, lossPerMille: 10, commandBytes: 60_000)
        (scenario.origin, scenario.absence, scenario.backupInterval) = (scenario.absence?.member, nil, .max)
        (scenario.commandInterval, scenario.faultsEndAt, scenario.snapshotIntervalBytes) = (20_000, 4_000_000, 1 << 20)
        return scenario
    }

    var terms: ClusterTerms {
        ClusterTerms(
            members: members, identity: Hash(seed, 0, 0, 0), types: .zero, batchBytes: 32,
            snapshotIntervalBytes: snapshotIntervalBytes)
    }
}

extension CoreRandom {
    mutating func oneOf<Value>(_ values: [Value]) -> Value { values[Int(below(UInt64(values.count)))] }
}
