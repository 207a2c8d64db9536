// The steps of a whole run, which may have several clusters. Each cluster gets a ``StepLog``, and each process a ``ProcessSteps``.
import TriremeCore

package final class RunSteps {
    private let isJudged: Bool
    private let write: (String) -> Void
    private var clusters: [(wire: Wire, log: StepLog)] = []

    /// Writes the run's steps. Its last line says that it has ended, and nothing of what the simulator's own checkers have found.
    ///
    /// - Parameter isJudged: whether those checkers end the run at the first fault that they find.
    package static func run(
        _ scenario: Scenario, of mix: Mix, seed: UInt64, isJudged: Bool = true, write: @escaping (String) -> Void
    )
        -> RunResult
    {
        let steps = RunSteps(isJudged: isJudged, write: write)
        write("- run \(mix.rawValue) \(seed)")
        defer { write("- end") }
        if scenario.runsTransfers {
            return TransferRun.run(seed: seed, trace: Trace(), engines: scenario.transferEngines, steps: steps)
        }
        return scenario.run { birth in
            let process = steps.process(
                at: birth.endpoint, in: birth.scenario, disk: birth.joinedAs, isDamaged: birth.isDamaged)
            return try EngineParticipant(birth, steps: process)
        }
    }

    private init(isJudged: Bool, write: @escaping (String) -> Void) { (self.isJudged, self.write) = (isJudged, write) }

    /// - Parameter disk: differs for each disk that the member has had.
    package func process(at endpoint: Endpoint, in scenario: Scenario, disk: UInt32 = 1, isDamaged: Bool = false)
        -> ProcessSteps
    {
        let known = clusters.first { $0.wire === endpoint.wire }?.log
        // A copy of a member's disk is no member, so its steps are not written. A member that acted on them would be refused.
        let sink = endpoint.wire.isCopy ? { _ in } : write
        let log = known ?? StepLog(cluster: clusters.count, founding: scenario.quorums, sink: sink)
        if known == nil { clusters.append((endpoint.wire, log)) }
        if !isJudged { endpoint.wire.referee.isMute = true }
        let announces = scenario.fileSettings(endpoint.replica, incarnation: endpoint.incarnation).announced > 0
        let setting =
            (scenario.isVolatile ? "none" : "\(disk)") + (isDamaged ? " damaged" : "") + (announces ? " announces" : "")
        return ProcessSteps(of: endpoint.replica, setting: setting, log: log)
    }
}
