// What `serve`, `cluster` and `recover` need of the service that a program runs: the key-value store, or a user's typed service.
import ArgumentParser
import Logging
import Trireme
import TriremeAccess
import TriremeAdmin
import TriremeExecution
import TriremeShards

/// Its properties are the options that the service adds to `serve`.
package protocol ServedService: ParsableArguments, Sendable {
    static var port: ClientPort { get }

    /// Sets what holds in every cluster of this service.
    static func adapt(_ configuration: inout Configuration)
    /// Refuses a cluster file or a data directory of another service.
    ///
    /// - Parameter source: where the cluster file is, for messages.
    static func check(_ configuration: Configuration, source: String, directory: String, isWitness: Bool)
        throws(TriremeError)
    /// In its initial state, for a command that replays a log without a replica.
    static func makeMachine(_ configuration: Configuration) throws(TriremeError) -> StateMachines

    /// Prepares the only replica of this process.
    func makeReplica(at place: ReplicaPlace) throws(TriremeError) -> (machine: StateMachines, front: any ReplicaFront)
    /// Prepares a host with shards.
    ///
    /// - Parameter open: opens the host's directory and ports, and starts no shard.
    func makeHost(_ start: HostStart, access: Access, open: (HostStart) throws(TriremeError) -> ShardHost)
        throws(TriremeError) -> any HostService
}

/// One start of a replica, which is the process's only one or one shard of a host.
package struct ReplicaPlace: Sendable {
    package let configuration: Configuration
    package let id: Int
    package let directory: String
    /// The cluster file, for messages.
    package let source: String
    package let access: Access
    package let logger: Logger
    package let site: AdminSite?
}

/// What a service attaches to a replica that has started.
package protocol ReplicaFront: Sendable {
    /// Opens the service's own ports, and starts its tasks.
    func open(_ replica: Replica) throws -> any OpenFront
}

/// The thread that has opened it uses it.
package protocol OpenFront {
    /// Where the front's own clients connect; `nil` if it has no port.
    var address: String? { get }
    /// Several times a second. An error ends the replica.
    func review() throws
    /// The replica has ended by itself.
    func noteFailure()
    /// Lets the clients go without cutting a command off.
    func retire(_ reason: ShardEnd)
    /// Closes what is still open. It comes last, however the replica ends.
    func close()
}

/// What a service adds to a host with shards.
package protocol HostService: Sendable {
    var host: ShardHost { get }
    /// Whether this host cannot pause transactions, and the cluster is not meant to have any.
    var isWithoutTransactions: Bool { get }
    /// Whether the service's ranges can move.
    var hasRanges: Bool { get }
    /// How long a host that was removed goes on, since somebody may still be asking it.
    var lingering: Duration { get }
    func reachAll() throws(TriremeError) -> Coordinator

    /// Takes the hosts and shards in force.
    func adopt(_ configuration: Configuration) throws(TriremeError)
    /// Prepares one start of a shard.
    func makeShard(_ shard: Int, at place: ReplicaPlace) -> (start: ShardStart.Starter, front: any ReplicaFront)
    /// The first shards are about to start.
    func begin()
    /// Several times a second once the host is ready. An error ends the host.
    func review() throws
    /// The shards are about to end.
    func retire()
    /// The shards have ended. Stops the host.
    func stop()
}
