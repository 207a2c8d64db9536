// How a program attaches ports and pages to the replicas of its host, as the command `serve` does.
import Logging
import TriremeCore
import TriremeRuntime

/// The host starts, restarts and stops its shards. A front only surrounds them. With one, no start waits for its replica.
package protocol HostFront: Sendable {
    /// Takes the hosts and shards in force. Calls come one at a time.
    func adopt(_ configuration: Configuration) throws(TriremeError)
    /// A shard is about to start.
    func attach(to incarnation: ShardSupervisor.Incarnation, of configuration: Configuration) -> any ShardFront
    /// The shard has left this host, and its replica has closed its files.
    func drop(shard: Int)
}

/// Surrounds one start of one shard.
package protocol ShardFront: Sendable {
    var logger: Logger { get }
    /// Makes the shard's state machine, and starts its replica.
    func start(_ shard: ShardStart) async throws(TriremeError) -> Replica
    /// Ten times a second while the replica starts.
    func note(_ progress: StartProgress)
    /// Serves a replica that runs, on a thread of its own. Returns once `end` gives a reason, and the front's ports are closed.
    ///
    /// - Throws: where a port cannot be opened, or the replica has ended by itself.
    func serve(_ replica: Replica, until end: @escaping @Sendable () -> ShardEnd?) throws
    /// The replica has not started, or ``serve(_:until:)`` has thrown.
    func note(failure: any Error)
}

/// Why a shard's replica has to end.
package enum ShardEnd: Sendable {
    case hostEnds
    /// The directory has taken the shard off a host that goes on.
    case dismissed
}
