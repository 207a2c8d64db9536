// All that one start of a replica is given.
import Logging
import TriremeControl
import TriremeCore
import TriremeExecution
import TriremeRuntime

/// The thread that starts the replica takes it over. Nobody else touches its state machine.
package struct ReplicaStart: @unchecked Sendable {
    let configuration: Configuration
    let id: Int
    let dataDirectory: String
    /// In its initial state, with as many partitions as the configuration says.
    let machine: StateMachines
    /// What it may do with an empty directory: see ``Replica``.
    let format: Bool
    let joins: Bool
    package var logger: Logger
    package var wording: Wording = .command
    /// `nil`: it publishes no counters.
    package var countersPath: String?
    /// Where the reactor runs and how it idles; `nil` leaves that to the planner.
    package var placement: Placement?
    /// How many replicas share this machine; `nil`: as far as the members' addresses tell.
    package var replicasHere: Int?
    /// For benchmarks of a slow disk.
    package var diskDelayNanoseconds: UInt64 = 0
    /// Whether a ``Replica`` answers the operator's commands if its configuration is operable. `trireme serve` does that itself.
    package var opensControl: Bool = true
    /// Called after the log's last lines when a replica that has started ends by itself. Its ports and files are free then.
    package var onFailure: (@Sendable (TriremeError) -> Void)?

    // At a host with shards.
    package var keeping: (any HostKeeping)?
    package var lead: HostLead?
    /// Called once the directory is formatted and locked. If it returns a reason, the start fails.
    package var beforeVoting: @Sendable () -> String? = { nil }

    package init(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool, joins: Bool = false,
        machine: StateMachines, logger: Logger = Logger(label: "trireme")
    ) {
        (self.configuration, self.id, self.dataDirectory, self.machine) = (configuration, id, dataDirectory, machine)
        (self.format, self.joins, self.logger, countersPath) = (format, joins, logger, dataDirectory + "/counters")
    }

    var isWitness: Bool { configuration.member(id)?.role == .witness }

    /// The state machine that the replica runs. A witness does not use the one that it was given.
    func checkedMachine() throws(TriremeError) -> StateMachines {
        if !isWitness { try ReplicaHost.check(machine, configuration) }
        if !machine.files.isEmpty { try StateFileThreads.check(machine, configuration) }
        return isWitness ? StateMachines(NoStateMachine()) : machine
    }
}
