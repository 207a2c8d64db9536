// A simulated cluster of a foreign state machine, during one seed.
import Trireme

package final class ForeignCluster: ForeignTest {
    private let cluster: SimulatedCluster<AnyStateMachine>
    private var sessions: [UInt64: SimulatedSession<AnyStateMachine>] = [:]

    private init(_ cluster: SimulatedCluster<AnyStateMachine>) { self.cluster = cluster }

    package static func simulate(
        _ machine: ForeignMachine, members: Int, seeds: ClosedRange<UInt64>, faults: SimulatedFaults,
        _ body: (ForeignCluster) throws -> Void
    ) throws {
        try Simulation(Blueprint(machine), members: members, seeds: seeds, seed: nil, faults: faults)
            .run(
                reveal: { try $1($0) },
                { (cluster: SimulatedCluster<AnyStateMachine>) in
                    cluster.invariant("") { machine.invariant($0) }
                    try body(ForeignCluster(cluster))
                })
    }

    package var seed: UInt64 { cluster.run.log.referee.seed }
    package var now: UInt64 { cluster.now }
    package var events: [[UInt8]] { cluster.run.agreement.events }
    package func nextRandom() -> UInt64 { cluster.random.next() }
    package func state(ofPartition place: Int) throws -> AnyStateMachine {
        try cluster.inspect(partition: place) { $0 }
    }

    package func openSession(user: String?) throws -> UInt64 {
        let session: SimulatedSession<AnyStateMachine> = try cluster.run.openSession(idle: nil, user: user)
        sessions[session.id] = session
        return session.id
    }

    package func take(_ step: ForeignStep) throws -> [UInt8] {
        switch step {
        case .command(let bytes, let number, let waits):
            guard let session = number == 0 ? try cluster.session() : sessions[number] else {
                throw TriremeError.noOpenSession(number)
            }
            let command = session.send(bytes: bytes, deadline: nil) { $0 }
            if waits { return try command.reply() }
        case .query(let bytes): return try cluster.answer(bytes, .linearizable, at: nil)
        case .wait(let duration): try cluster.advance(by: duration)
        case .endSession(let number):
            guard let session = sessions.removeValue(forKey: number) else { throw TriremeError.noOpenSession(number) }
            try session.close()
        case .snapshot: try cluster.snapshot()
        case .heal: try cluster.heal()
        case .settle: try cluster.settle()
        case .kill(let member): try cluster.kill(member)
        case .isolate(let member): try cluster.isolate(member)
        case .restart(let member): try cluster.restart(member)
        }
        return []
    }
}
