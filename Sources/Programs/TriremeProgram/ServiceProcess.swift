// What a program's own task gets of the process that it runs in.
import Logging

/// The running process of a ``ServiceProgram``. Its cluster file decides whether it is one replica, or a host with shards.
public struct ServiceProcess<Service: ReplicatedService>: Sendable {
    /// Which of the cluster file's members this process is.
    public let id: Int
    /// Writes to the process's log, in its format. The live page shows those lines too. A call never waits.
    public let logger: Logger
    /// A `ServiceReplica` or a `ServiceHost`.
    let endpoint: any Sendable

    /// The process's only replica.
    ///
    /// - Throws: `invalidConfiguration` in a cluster with shards.
    public var replica: ServiceReplica<Service> {
        get throws(TriremeError) {
            guard let replica = endpoint as? ServiceReplica<Service> else {
                throw TriremeError(
                    .invalidConfiguration,
                    "the program's task uses process.replica, and the cluster has shards: use process.host, or a cluster file without shards"
                )
            }
            return replica
        }
    }
}

extension ServiceProcess where Service: ShardedService {
    /// The host, which reaches all shards.
    ///
    /// - Throws: `invalidConfiguration` in a cluster without shards.
    public var host: ServiceHost<Service> {
        get throws(TriremeError) {
            guard let host = endpoint as? ServiceHost<Service> else {
                throw TriremeError(
                    .invalidConfiguration,
                    "the program's task uses process.host, and the cluster has no shards: use process.replica, or a cluster file with shards"
                )
            }
            return host
        }
    }
}
