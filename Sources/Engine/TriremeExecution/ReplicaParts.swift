// The one place that joins a replica's gateway and the host of its state machine. The library, the simulator and the test kit all call it,
// so a test of one runs what the others run.
import TriremeConfiguration
import TriremeRuntime
import TriremeStateMachine

/// What an engine stands between: pass both to `Engine.open`, with the same pool and settings.
package struct ReplicaParts {
    package let gateway: ClientGateway
    package let host: StateMachineHost

    /// - Parameters:
    ///   - execution: the clients share its clock, its way to wake the reactor, and its budget for replies.
    ///   - tell: takes what agents have to say in the log.
    package init(
        _ machine: StateMachines, pool: BufferPool, engine: EngineSettings, execution: ExecutionSettings,
        tell: @escaping @Sendable (LogLine) -> Void = { _ in }
    ) {
        var execution: ExecutionSettings = execution
        execution.schemas.board = execution.schemas.board ?? SchemaBoard(of: machine)
        gateway = ClientGateway(
            pool: pool, windowBatches: engine.inFlightMaximum, retainedBuffers: engine.retainedOwn,
            wake: execution.wake, clock: execution.clock)
        gateway.budget = execution.replies.budget
        gateway.overload = Overload(refuseAfterNanoseconds: engine.refuseAfterNanoseconds)
        gateway.refusals = execution.schemas.board.map { RefusalFilter($0.types) }
        (gateway.agents.record, gateway.agents.tell) = (execution.calls.record(ofThread: 0), tell)
        gateway.agents.clock = execution.clock
        host = StateMachineHost(machine, sink: gateway, execution: execution)
    }
}
