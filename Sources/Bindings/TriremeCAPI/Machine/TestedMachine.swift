// A trireme_machine for the test kit, which makes and drops any number of instances.
import CTriremeAPI
import Trireme
import TriremeExecution

package struct TestedMachine {
    private let callbacks: trireme_machine
    private let user: UnsafeMutableRawPointer?

    package init(_ machine: UnsafeRawPointer?, user: UnsafeMutableRawPointer?) throws(TriremeError) {
        (callbacks, self.user) = (try trireme_machine(from: machine, "machine"), user)
    }

    /// Each destroys its state when nobody refers to it.
    package func make(partitions: Int) throws(TriremeError) -> [AnyStateMachine] {
        try CallbackStates(callbacks, user: user, partitions: partitions).partitions.map { machine in
            machine.ownsState = true
            return AnyStateMachine.make(machine)
        }
    }

    package func routing(among partitions: [AnyStateMachine]) -> (any PartitionRouting)? {
        callbacks.route == nil ? nil : CallbackRouting(callbacks, user: user, states: partitions.map(Self.state))
    }

    package static func state(of partition: AnyStateMachine) -> UnsafeMutableRawPointer {
        Partitions<CallbackMachine>([partition])[0].state
    }
}
