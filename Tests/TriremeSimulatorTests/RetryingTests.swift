// Callers retry at other replicas, through the production gateway, engine and host of the state machine.
import Testing
import TriremeSimulator

@Suite struct RetryingTests {
    @Test func retriedCommandsAreExecutedOnceThroughEveryFault() {
        var situations = Situations()
        for seed in [6, 9, 13, 16, 24, 25, 31, 32, 33, 36] as [UInt64] {
            let result = World(Mix.retrying.scenario(seed: seed), factory: EngineParticipant.maker()).run()
            #expect(result.violation == nil)
            situations.add(result.situations)
        }
        for (name, count) in Situations.ofSessions { #expect(situations[keyPath: count] > 0, "\(name)") }
        #expect(situations.installs > 0 && situations.replacedDisks > 0)
    }
}
