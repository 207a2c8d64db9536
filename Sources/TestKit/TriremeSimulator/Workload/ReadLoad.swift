// What the clients of a run read, and when commands or reads pause (PROTOCOL §11).
import TriremeCore

package struct ReadLoad: Sendable {
    /// Typical time between two reads at one replica.
    package var intervalNanoseconds: UInt64 = 2_000_000
    /// One read in three depends on time, and its answer holds for so long at most; 0: none does.
    package var leaseMicroseconds: UInt64 = 0
    /// These replicas get no commands before the last ones. An own batch serves reads too, so it would hide a fault of the rounds.
    package var readOnly = MemberSet()
    /// The whole cluster changes its ``Activity`` so often; 0: commands and reads never pause.
    package var periodNanoseconds: UInt64 = 0
    /// Every replica runs the newest release from its first start, so that reads may fall back on the log.
    package var startsNewest = false
    fileprivate var seed: UInt64 = 0
    package init() {}

    enum Activity { case both, reads, idle }
    func activity(at time: UInt64) -> Activity {
        guard periodNanoseconds > 0 else { return .both }
        switch mixed(seed, time / periodNanoseconds) % 8 {
        case 0: return .idle
        case 1, 2, 3: return .reads
        default: return .both
        }
    }
}

extension Scenario {
    /// Half of the runs have reads. They are drawn apart, so that the other half stays as it is.
    mutating func drawReads() {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x7265_6164_7321, seed))
        guard random.below(2) == 0 else { return }
        var load = ReadLoad()
        load.seed = random.next()
        load.intervalNanoseconds = healAtNanoseconds / random.pick([40, 120, 300])
        load.leaseMicroseconds = random.pick([0, 2_000, 10_000, 50_000])
        load.periodNanoseconds = healAtNanoseconds / random.pick([6, 20])
        let writer = Int(random.below(UInt64(members)))
        for member in 0..<members where member != writer && random.below(3) == 0 {
            load.readOnly.insert(ReplicaID(member))
        }
        load.startsNewest = random.below(2) == 0 && circumstance != .bridgedMember
        if random.below(3) == 0 { refuseAfterNanoseconds = healAtNanoseconds / random.pick([4, 10]) }
        workload.reads = load
    }
}
