// One instance of a foreign state machine, without a cluster. It remembers its steps for the check of determinism.
import Trireme
import TriremeExecution

package final class ForeignInstance: ForeignTest {
    private let machine: ForeignMachine
    private var execution: Execution
    private var steps: [Step] = []
    private var sessions: (open: Set<UInt64>, last: UInt64) = ([], 0)
    private var random: SimulationRandom = SimulationRandom(seed: 1)
    package private(set) var events: [[UInt8]] = []

    package init(_ machine: ForeignMachine, version: Int?) throws {
        let blueprint = try Blueprint(machine)
        let newest = try blueprint.make()[0].newestVersion
        if let version, version > newest {
            throw TriremeError(
                .invalidArgument, "version is \(version); one from 1 to the machine's newest, \(newest), is needed")
        }
        (self.machine, execution) = (machine, try Execution(blueprint, version: version ?? newest))
    }

    package var now: UInt64 { execution.time }
    package func nextRandom() -> UInt64 { random.next() }

    package func openSession(user: String?) throws -> UInt64 {
        sessions.last += 1
        execution.blueprint.users[sessions.last] = try user.map(UserMark.init(checking:))
        return sessions.open.insert(sessions.last).memberAfterInsert
    }

    package func state(ofPartition place: Int) throws -> AnyStateMachine {
        guard execution.state.indices.contains(place) else {
            throw TriremeError(
                .invalidArgument, "there is no partition \(place); the partitions are 0 to \(machine.partitions - 1)")
        }
        return execution.state[place]
    }

    package func take(_ step: ForeignStep) throws -> [UInt8] { try FailureLatch.failingTest { try carryOut(step) } }

    private func carryOut(_ step: ForeignStep) throws -> [UInt8] {
        switch step {
        case .command(let bytes, let session, _):
            guard session == 0 || sessions.open.contains(session) else { throw TriremeError.noOpenSession(session) }
            return try execute(.command(bytes, session: session == 0 ? nil : session))
        case .query(let bytes): return try answer(bytes)
        case .wait(let duration): return try execute(.wait(duration))
        case .endSession(let session):
            guard sessions.open.remove(session) != nil else { throw TriremeError.noOpenSession(session) }
            return try execute(.endSession(session))
        case .snapshot:
            let before = execution.summary
            execution.state = try Variations(blueprint: execution.blueprint, steps: [], version: execution.version)
                .copy(of: execution.state)
            guard execution.summary == before else {
                throw TriremeError(
                    .stateMachine,
                    "the restored state has another digest or next timer: let the snapshot keep all of the state")
            }
            return []
        case .heal, .settle, .kill, .isolate, .restart:
            throw TriremeError(
                .invalidArgument, "a single instance has no members and no faults: take this step in a simulation")
        }
    }

    private func execute(_ step: Step) throws -> [UInt8] {
        steps.append(step)
        let result = execution.execute([step])[0]
        events += result.events
        if let mistake = result.mistake
            ?? (execution.state.allSatisfy(machine.invariant) ? nil : "the invariant is broken")
        {
            throw TriremeError(
                .stateMachine, "step \(steps.count - 1), \(step.describe(execution.blueprint.wording)): \(mistake)")
        }
        return result.reply ?? []
    }

    private func answer(_ query: [UInt8]) throws -> [UInt8] {
        let batch = CommandBatch([query], slot: execution.position.slot, timestamp: now, version: execution.version)
        let routing = machine.routing(execution.state)
        var replies = ReplyWriter(for: batch)
        var route: UInt8 = 0
        _ = routing?.route(batch, areQueries: true, among: machine.partitions, into: &route)
        if route == .max {
            routing?.answer(queries: batch, replies: &replies)
        } else {
            execution.state[Int(route)].answer(queries: batch, replies: &replies)
        }
        guard replies.withBytes({ $0.count < 4 || ReplyFault(rawValue: $0.loadUnaligned(as: UInt32.self)) == nil })
        else {
            throw TriremeError(.invalidArgument, "the state machine has refused the query")
        }
        return replies.all.first ?? []
    }

    /// - Parameter site: names the call for the second process; `nil` leaves that out.
    package func checkDeterminism(at site: String?, arguments: [String]) throws {
        try DeterminismCheck(execution.blueprint, steps: steps, versions: execution.version...execution.version)
            .run(
                at: CallSite(function: site ?? "", file: "", line: 0, givenArguments: arguments),
                inSecondProcess: site != nil)
    }
}
