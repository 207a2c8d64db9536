// The compressed mix: real LZ4 under the faults of the other mixes, with members that lack it or do not offer it (PROTOCOL §10, compression).
import TriremeCore

extension Scenario {
    /// The run that a seed of the compressed mix stands for: one of five other mixes, with commands that repeat themselves.
    package static func compressed(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x6C7A_3421, seed))
        var s = random.pick([Mix.wide, .partitioned, .returning, .combined, .retrying]).story(seed: seed)
        s.compresses = true
        s.workload.commandBytes = random.pick([200, 1_000])
        s.replay = "--mix compressed"
        return s
    }

    /// What every replica runs in the end.
    var newest: Program {
        var program = Program.newest
        (program.knows.compresses, program.offers.compresses) = (compresses, compresses)
        return program
    }

    /// The newest release as a replica starts it while there are faults: at times built without LZ4, or with compression off.
    func newestBuild(_ replica: ReplicaID, incarnation: Int) -> Program {
        // In memory nobody replaces a build.
        guard compresses, !isVolatile, seed % 2 == 1 || incarnation > 1 else { return newest }
        var random = CoreRandom(seed: seed &* 0x6C7A_3421 &+ UInt64(replica.index) << 40 &+ UInt64(incarnation))
        switch random.below(8) {
        case 0: return .newest
        case 1: return Program(knows: newest.knows, offers: Program.newest.offers)
        default: return newest
        }
    }
}
