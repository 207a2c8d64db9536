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
    /// Nothing goes wrong but the liars, so each honest command has to be answered within a second.
    package var isCalm: Bool
    /// Whether the liars leave room for one honest member that loses its disk or its state.
    var hasSpareFault: Bool { liars.count < (members - 1) / 3 }
    let faultsEndAt: UInt64
    let faultInterval: UInt64
    let commandInterval: UInt64
    let delay: UInt64
    let diskTime: UInt64
    let lossPercent: UInt64
    let snapshotIntervalBytes: Int
    let stateBytes: Int

    package init(seed: UInt64) {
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
        var scenario = Self(seed: seed)
        (scenario.members, scenario.liars, scenario.isCalm) = (4, [0: .twins, 1: .twins], false)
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
