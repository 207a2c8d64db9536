// The kit for state machines in other languages. A test takes the same steps with one instance and with a simulated cluster.
import Trireme
import TriremeExecution

/// A state machine whose functions are only known at run time.
package struct ForeignMachine {
    let partitions: Int
    let make: () throws -> [AnyStateMachine]
    let routing: ([AnyStateMachine]) -> (any PartitionRouting)?
    let invariant: (AnyStateMachine) -> Bool

    package init(
        partitions: Int, make: @escaping () throws -> [AnyStateMachine],
        routing: @escaping ([AnyStateMachine]) -> (any PartitionRouting)?,
        invariant: @escaping (AnyStateMachine) -> Bool
    ) {
        (self.partitions, self.make, self.routing, self.invariant) = (partitions, make, routing, invariant)
    }
}

package enum ForeignStep {
    /// The session may be 0.
    case command([UInt8], session: UInt64, waits: Bool)
    case query([UInt8])
    case wait(Duration)
    case endSession(UInt64)
    case snapshot, heal, settle
    case kill(SimulatedMember)
    case isolate(SimulatedMember)
    case restart(SimulatedMember)
}

package protocol ForeignTest: AnyObject {
    /// Returns the reply, where the step has one.
    func take(_ step: ForeignStep) throws -> [UInt8]
    func openSession(user: String?) throws -> UInt64
    func state(ofPartition place: Int) throws -> AnyStateMachine
    func nextRandom() -> UInt64
    /// All so far.
    var events: [[UInt8]] { get }
    var now: UInt64 { get }
}

extension TriremeError {
    static func noOpenSession(_ number: UInt64) -> TriremeError {
        TriremeError(.invalidArgument, "the test has no open session \(number): open one, and pass its number")
    }
}
