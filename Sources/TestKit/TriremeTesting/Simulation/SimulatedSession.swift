// A test's session with a simulated cluster, and the commands that it has sent.
import Trireme
import TriremeRuntime

/// A client's session. Each of its commands is executed once: the session sends it to one member after another until it has an outcome.
public struct SimulatedSession<State: ~Copyable> {
    private let run: Run
    private let caller: Caller

    init(_ run: Run, caller: Caller) {
        self.run = run
        self.caller = caller
    }

    /// The number by which the state machine knows this session.
    public var id: UInt64 { caller.session }

    /// Ends the session, after its commands have their outcomes.
    public func close() throws {
        let request = Request(.control(.close))
        run.callers.add(request, to: caller)
        do {
            _ = try run.outcome(of: request)
        } catch let error as TriremeError where error.code == .sessionEnded {
            // It had expired, or an earlier copy has closed it.
        }
    }

    func send<Reply>(
        bytes: [UInt8], deadline: Duration?, explain: @escaping (TriremeError) -> TriremeError = { $0 },
        decode: @escaping ([UInt8]) throws -> Reply
    ) -> SimulatedCommand<Reply> {
        let request = Request(.command(bytes, deadline: deadline.map { run.log.wallClock + $0.microseconds } ?? 0))
        run.callers.add(request, to: caller)
        return SimulatedCommand(run: run, request: request, explain: explain, decode: decode)
    }
}

/// A command that was sent to a simulated cluster. Its outcome comes while time passes.
public struct SimulatedCommand<Reply> {
    let run: Run
    let request: Request
    /// Says why a typed service has refused the command.
    let explain: (TriremeError) -> TriremeError
    let decode: ([UInt8]) throws -> Reply

    /// Whether its outcome has come.
    public var hasOutcome: Bool { request.outcome != nil }

    /// Lets time pass until the command has its outcome, and returns the reply.
    ///
    /// - Throws: the `TriremeError` that a real session would get, such as `expired` or `sessionEnded`; or a ``SimulationFailure``.
    @discardableResult public func reply() throws -> Reply {
        do { return try decode(run.outcome(of: request).reply) } catch let error as TriremeError {
            throw explain(error)
        }
    }

    /// Lets time pass until the command has its outcome, and returns its place in the order.
    public func position() throws -> CommandPosition {
        let position = try run.outcome(of: request).position
        return CommandPosition(cluster: run.cluster, slot: position.slot, index: position.index)
    }
}
