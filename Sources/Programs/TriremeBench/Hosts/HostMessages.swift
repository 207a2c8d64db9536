// What a benchmark's controller and the daemon on a host say to each other, once both have shown that they hold the token.
import FoundationEssentials
import Glibc
import Trireme

/// What the daemon is asked to do. It answers each request with one ``HostAnswer``, in their order.
package enum HostRequest: Codable, Sendable {
    /// A piece of this size fits into a frame as JSON.
    static let pieceBytes: Int = 256 << 10

    /// The next piece of a ``CommandPool``, before the start.
    case commands(Data)
    /// Prepares a directory and starts this host's replica.
    case start(ReplicaOrder, clusterFile: String, keyFile: String?)
    /// Starts clients in the place of a replica.
    case load(LoadOrder)
    /// A signal for the replica.
    case signal(Int32)
    case beginMeasuring
    case endMeasuring
    /// The replica has ended: what could this machine do?
    case measureLimits(batchBytes: Int)
    /// Ends what receives.
    case receiveNoMore
    /// Takes batches from another host.
    case receive(MulticastPlan, member: Int)
    /// Sends batches to the hosts that receive.
    case send(MulticastPlan)
    /// Ends the replica, or whatever runs, and removes its files.
    case end
}

package enum HostAnswer: Codable, Sendable {
    case done
    case refused(String)
    /// With the card through which the load leaves.
    case loads(HostFacts)
    case machine(MachineUse)
    case limits(MachineLimits)
    case multicast(bytesPerSecond: Double, lost: UInt64)
    /// No answer, but news: a line that the replica printed.
    case said(String)
    /// News as well: the replica has ended, and how.
    case ended(String)
}

/// What a daemon says of itself first.
package struct HostGreeting: Codable, Sendable {
    /// Tells builds apart.
    package var build: String
    /// The cluster's file as this host has it, in one form for all.
    package var clusterFile: String
    package var replica: Int
    package var facts: HostFacts

    package init(build: String, clusterFile: String, replica: Int, facts: HostFacts) {
        self.build = build
        self.clusterFile = clusterFile
        self.replica = replica
        self.facts = facts
    }
}

/// What `trireme bench-replica` is told, beside where its files are.
package struct ReplicaOrder: Codable, Sendable {
    package var replica: Int
    package var commandBytes: Int
    package var service: String
    /// Where its commands lie between those of the other replicas, as a part of the interval.
    package var offset: Double
    /// It has clients.
    package var isActive: Bool
    package var clients = BenchClients.inprocess
    package var commandMicroseconds = 0.0
    package var isQuiet = false
    /// `nil`: the run has no reads.
    package var readPath: BenchReadPath?
    /// Replicas with clients.
    package var lanes = 1
    /// Sessions of this replica's clients; `nil`: the run has none.
    package var sessions: Int?
    package var payload: PayloadKind = .padding
    package var tasks: Int?
    package var together: Int?
    package var usesExecutor: Bool?
    /// See ``PlacementProfile/words``.
    package var placement: String?
    /// Where it serves client hosts.
    package var listen: String?
    package var diskDelayMicroseconds: Int?

    package func arguments(
        clusterFile: String, data: String, page: String, counters: String, labour: Labour, namespace: String? = nil,
        replicasHere: Int? = nil
    ) -> [String] {
        var arguments = [
            "bench-replica", "--config", clusterFile, "--replica", "\(replica)", "--data", data, "--page", page,
            "--counters", counters, "--command-bytes", "\(commandBytes)", "--service", service, "--parent",
            "\(getpid())", "--offset", "\(offset)",
        ]
        if clients != .inprocess { arguments += ["--clients", clients.rawValue] }
        if let tasks { arguments += ["--tasks", "\(tasks)"] }
        if let together { arguments += ["--together", "\(together)"] }
        if usesExecutor == true { arguments.append("--executor") }
        if let sessions { arguments += ["--sessions", "\(sessions)"] }
        if labour.steps > 0 { arguments += ["--labour", "\(labour.steps)"] }
        if let readPath { arguments += ["--read-path", readPath.rawValue] }
        if lanes > 1 { arguments += ["--lanes", "\(lanes)"] }
        if payload != .padding { arguments += ["--payload", payload.rawValue] }
        if let placement { arguments += ["--placement", placement] }
        if let listen { arguments += ["--listen", listen] }
        if let diskDelayMicroseconds { arguments += ["--disk-delay", "\(diskDelayMicroseconds)"] }
        if isQuiet { arguments.append("--quiet") }
        if !isActive { arguments.append("--idle") }
        if let namespace { arguments += ["--network-namespace", namespace] }
        if let replicasHere { arguments += ["--replicas-here", "\(replicasHere)"] }
        return arguments
    }
}
