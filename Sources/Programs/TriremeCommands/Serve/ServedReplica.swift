// What `trireme serve` attaches to one replica: its key-value store, its RESP port and its control. The replica is the process's only one, or
// one shard of a host.
import Logging
import Trireme
import TriremeAccess
import TriremeAdmin
import TriremeControl
import TriremeCore
import TriremeExecution
import TriremeKeyValue
import TriremeRESP
import TriremeRuntime
import TriremeShards

struct ServedReplica: Sendable {
    struct Shard: Sendable {
        let id: Int
        let redis: RespClusterHost
        let ports: RespHostPorts
        let signal: ShardSignal
        /// The whole cluster file, with the members in force.
        let fileInForce: @Sendable () -> Configuration

    }

    private let configuration: Configuration
    private let id: Int
    /// The cluster file, for messages.
    private let source: String
    private let access: Access
    private let logger: Logger
    private let site: AdminSite?
    private let shard: Shard?
    private let figures: [KeyValueFigures]

    init(
        _ configuration: Configuration, id: Int, source: String, access: Access, logger: Logger, site: AdminSite?,
        shard: Shard? = nil
    ) {
        (self.configuration, self.id, self.source, self.access) = (configuration, id, source, access)
        (self.logger, self.site, self.shard) = (logger, site, shard)
        figures = (0..<configuration.partitions).map { _ in KeyValueFigures() }
    }

    func makeMachine() -> StateMachines { .keyValue(configuration, figures, signal: shard?.signal) }

    /// Returns once `end` gives a reason, and the ports are closed. The caller then stops the replica.
    ///
    /// - Parameters:
    ///   - serves: told where RESP clients can connect from now on; `nil` for a witness.
    ///   - ends: called before anything is stopped, which may take long on a disk that fails. It gets the replica's failure, if any.
    /// - Throws: where the port cannot be opened, or the replica has ended by itself.
    func serve(_ replica: Replica, until end: () -> ShardEnd?, serves: (String?) -> Void, ends: (Sentence?) -> Void)
        throws
    {
        let (host, directory) = (replica.host, replica.dataDirectory)
        var addresses = try configuration.member(id)?.listeningAddresses().map { "\($0)" } ?? []
        if addresses.isEmpty {
            addresses = configuration.member(id)?.usualRespAddresses(host.board.report.members[id].address) ?? []
        }
        // A host has one respPort, also where it is a witness of some shards.
        let port = shard != nil && host.isWitness ? nil : configuration.member(id)?.respPort
        let server = try port.map { port in
            let start = { try listen(at: addresses, port, after: $0, for: host) }
            return try shard.map { try $0.ports.open(Int(port), forShard: $0.id, start: start) } ?? start(nil)
        }
        server?.onEachThread { [placement = host.placement] in placement.confineFrontEnd() }
        defer { if let server { blocking { await server.stop() } } }
        // The site gets the replica after its port is open, so a replica that waits for its port is not ready.
        site?.attach(host)
        let control = ReplicaControl(
            host, directory: directory, logger: logger, lead: shard.map { HostLead(file: $0.fileInForce) })
        site?.control.attach(control)
        serves(server.map { Self.words(addresses, $0.port) })
        var watch = AccessWatch(host, access, directory: directory)
        let store = StoreWatch(
            host, figures, server, mebibytes: configuration.storeMebibytes, directory: directory, logger: logger)
        var reason: ShardEnd? = end()
        while reason == nil {
            store.review(for: site)
            watch.review()
            control.serve(milliseconds: host.isResting ? 250 : 100)
            guard let failure = host.failure else {
                reason = end()
                continue
            }
            ends(failure)
            if let shard {
                shard.ports.noteEnd(ofShard: shard.id, hasLeft: host.wasRemoved)
                if host.wasRemoved { blocking { await server?.retire(idleMilliseconds: 250, milliseconds: 6_000) } }
            }
            control.finish(serves: true)
            throw TriremeError(.stopped, failure)
        }
        ends(nil)
        if let shard { shard.ports.noteEnd(ofShard: shard.id, hasLeft: reason == .dismissed) }
        // A transaction may wait 5 s for its locks.
        let timeout = reason == .dismissed ? 6_000 : 2_000
        blocking { () async -> Void in
            await host.letGo(milliseconds: 1_000)
            // On a busy machine a client may stall for a while between an answer and its next command.
            await server?.retire(idleMilliseconds: 250, milliseconds: timeout)
        }
    }

    private static func words(_ addresses: [String], _ port: Int) -> String {
        addresses.map { IPAddress.join($0, port) }.joined(separator: ", ")
    }

    private func listen(
        at addresses: [String], _ port: UInt16, after former: RespServer?, for host: ReplicaHost
    ) throws -> RespServer {
        let clients = host.clients
        var settings = RespConfiguration()
        (settings.access, settings.figures) = (access, figures)
        (settings.cluster, settings.sessions) = (host.cluster, configuration.sessions)
        settings.node = shard.map { $0.redis.node(of: $0.id, replica: host, after: former) }
        settings.unreadBytesOfAllMaximum = max(128, configuration.replyBudgetMebibytes / 2) << 20
        settings.overload = clients.overload
        settings.agreedTime = { host.agreedTime }
        let information =
            [
                ("cluster", "\(configuration.clusterID)"), ("replica", "\(id)"),
                ("durability", configuration.durability.rawValue),
            ] + (shard.map { [("shard", "\($0.id)")] } ?? [])
        settings.information = { information }
        let provider = ReplicaClients(
            clients, commandBytesMaximum: configuration.maximumCommandBytes,
            queryBytesMaximum: configuration.largestCommandBytes, copies: host.copies,
            replyBytes: shard?.redis.replyBytes)
        return try blocking { [settings] in
            do {
                let server = try await RespServer(
                    host: addresses[0], otherHosts: Array(addresses.dropFirst()), port: Int(port), provider: provider,
                    configuration: settings, logger: logger, after: former)
                settings.node?.arrive()
                return server
            } catch {
                let remedy =
                    error is RespPortError || configuration.member(id)?.clientAddresses.isEmpty != false
                    ? "free the port, or change respPort in \(source), or give --resp-port"
                    : "name addresses of this machine in clientAddresses of \(source), or with --client-address"
                throw TriremeError(
                    .network, "RESP cannot listen at \(Self.words(addresses, Int(port))): \(error); \(remedy)",
                    cause: error)
            }
        }
    }
}
