// A typed service's initial state for one start of a replica, and the state machine that is made of it.
import TriremeExecution

/// It is handed to the replica, and nobody else keeps its values.
package struct ServiceStates<Service: ReplicatedService>: @unchecked Sendable {
    fileprivate let parts: [Service]
    /// Whether a command goes to the partition that the service names.
    fileprivate let isPartitioned: Bool

    /// One state that executes all commands.
    package init(whole service: Service) { (parts, isPartitioned) = ([service], false) }

    /// A service that is no `PartitionedService` has one partition.
    package init(partitions: Int, _ make: (_ partition: Int) -> Service) {
        isPartitioned = Service.self is any PartitionedService.Type
        precondition(isPartitioned || partitions == 1, "a service without partitions got several")
        parts = (0..<partitions).map(make)
    }

    package func digest(_ wires: ServiceWires<Service>) -> UInt64 {
        parts.reduce(0) { $0 &+ wires.state.digest(of: $1) }
    }
}

extension ServiceWires {
    /// - Parameter signal: of a shard. Partitions have no locks, so they tell it nothing.
    package func machines(of states: ServiceStates<Service>, signal: ShardSignal? = nil) -> StateMachines {
        let machines: StateMachines
        if states.isPartitioned, let partitioned = Service.self as? any PartitionedService.Type {
            machines = partitioned.machines(of: states, wires: self)
        } else {
            machines = StateMachines(ServiceMachine(states.parts[0], wires: self, signal: signal))
        }
        func post(_ machine: inout ServiceMachine<Service>) -> Bool {
            machine.postFigures()
            return false
        }
        return machines.tidying(post).showing(signal)
    }
}

extension PartitionedService {
    /// The caller knows only at run time that its service has partitions.
    fileprivate static func machines(of states: Any, wires: Any) -> StateMachines {
        guard let parts = (states as? ServiceStates<Self>)?.parts, let wires = wires as? ServiceWires<Self> else {
            preconditionFailure("another service's state")
        }
        return StateMachines(partitions: parts.count) { ServiceMachine(parts[$0], wires: wires) }
    }
}
