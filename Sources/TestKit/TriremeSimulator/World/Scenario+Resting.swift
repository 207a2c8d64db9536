// The resting mix: other mixes' faults among replicas that rest between rare commands, as shards do (PROTOCOL §15, rest).
import TriremeCore
import TriremeRuntime

extension Scenario {
    /// The run that a seed of the resting mix stands for: one of five other mixes, drawn out, so that faults and commands meet replicas at rest.
    package static func resting(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x7265_7374, seed))
        var s = random.pick([Mix.wide, .mixed, .announced, .returning, .changing]).story(seed: seed)
        s.timing.restNanoseconds = s.timing.heartbeatNanoseconds * random.pick([4, 10])
        s.timing.decidedNoteNanoseconds = s.timing.heartbeatNanoseconds
        let untilRest = s.timing.restNanoseconds + s.timing.suspicionNanoseconds
        s.workload.intervalNanoseconds = untilRest * UInt64(s.members) * random.pick([1, 3])
        s.faultIntervalNanoseconds = untilRest * random.pick([1, 4])
        s.healAtNanoseconds = 20 * untilRest
        s.replay = "--mix resting"
        return s
    }
}

extension World {
    private func engine(of replica: Int) -> EngineParticipant? { nodes[replica].participant as? EngineParticipant }

    package func isResting(_ replica: Int) -> Bool { engine(of: replica)?.isResting ?? false }
    package func turns(of replica: Int) -> UInt64 { engine(of: replica)?.turns ?? 0 }
    package func report(of replica: Int) -> ReplicaReport? { engine(of: replica)?.report() }
    /// A client of this replica submits one command now.
    package func offerCommand(at replica: Int, bytesMaximum: Int = .max) {
        _ = nodes[replica].clients?.offer(1, bytesMaximum: bytesMaximum)
        wake(nodes[replica], after: 0)
    }
}
