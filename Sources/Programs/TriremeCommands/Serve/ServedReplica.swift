// One replica of `trireme serve` from its start to its end, with its key-value store, its RESP port and its control. It is the process's
// only one, or one shard of a host.
import Logging
import Trireme
import TriremeAccess
import TriremeAdmin
import TriremeControl
import TriremeCore
import TriremeKeyValue
import TriremeRESP
import TriremeRuntime
import TriremeShards

/// Whoever runs a ``ServedReplica``. All calls come from the thread that does.
protocol ReplicaSupervisor {
    /// Asked ten times a second while the replica starts.
    mutating func goesOn(starting progress: StartProgress) -> Bool
    /// The replica has opened its directory.
    func started(_ host: ReplicaHost)
    /// - Parameter address: where RESP clients can connect from now on; `nil` for a witness.
    func serves(at address: String?)
    func goesOn() -> Bool
    /// Whether the directory has taken the replica off a host that goes on.
    var isDismissed: Bool { get }
    /// Called before anything is stopped, which may take long on a disk that fails.
    func ends(failure: Sentence?)
}

extension ReplicaSupervisor {
    var isDismissed: Bool { false }
}

struct ServedReplica: Sendable {
    struct Shard: Sendable {
        let incarnation: ShardSupervisor.Incarnation
        let redis: RespClusterHost
        let ports: RespHostPorts
        let signals: ShardSignals
        let keepers: HostKeepers
        /// The whole cluster file, with the members in force.
        let fileInForce: @Sendable () -> Configuration

        var id: Int { incarnation.part.shard }
    }

    var configuration: Configuration
    let id: Int
    let directory: String
    /// The cluster file, for messages.
    let source: String
    let mode: HostDirectory.Mode
    let placement: Placement?
    let access: Access
    let logger: Logger
    let site: AdminSite?
    var shard: Shard?

    /// Returns when the supervisor says so, and everything is stopped.
    ///
    /// - Throws: where the replica cannot start, or has ended by itself.
    func run(under supervisor: inout some ReplicaSupervisor) throws {
        let figures = (0..<configuration.partitions).map { _ in KeyValueFigures() }
        var isEnded = false
        let host: ReplicaHost
        do {
            host = try ReplicaHost.start(
                configuration, replica: id, dataDirectory: directory, format: mode.formats, joins: mode.joins,
                machine: .keyValue(configuration, figures, signal: shard.map { $0.signals[$0.id] }),
                countersPath: directory + "/counters",
                placement: placement, logger: logger,
                beforeVoting: { [shard] in shard?.incarnation.beforeVoting() }, keeping: shard?.keepers,
                goesOn: {
                    isEnded = isEnded || !supervisor.goesOn(starting: $0)
                    return !isEnded
                })
        } catch {
            guard isEnded, error.code == .stopped else { throw error }
            return
        }
        defer { host.stop() }
        supervisor.started(host)
        if let shard, !host.isWitness {
            try shard.incarnation.route(to: Replica(host, configuration, dataDirectory: directory))
        }
        defer { shard?.incarnation.stopRouting() }
        var addresses = try configuration.member(id)?.listeningAddresses().map { "\($0)" } ?? []
        if addresses.isEmpty {
            addresses = configuration.member(id)?.usualRespAddresses(host.board.report.members[id].address) ?? []
        }
        // A host has one respPort, also where it is a witness of some shards.
        let port = shard != nil && host.isWitness ? nil : configuration.member(id)?.respPort
        let server = try port.map { port in
            let start = { try listen(at: addresses, port, after: $0, for: host, figures) }
            return try shard.map { try $0.ports.open(Int(port), forShard: $0.id, start: start) } ?? start(nil)
        }
        server?.onEachThread { [placement = host.placement] in placement.confineFrontEnd() }
        defer { if let server { blocking { await server.stop() } } }
        // The site gets the replica after its port is open, so a replica that waits for its port is not ready.
        site?.attach(host)
        let control = ReplicaControl(
            host, directory: directory, logger: logger, lead: shard.map { HostLead(file: $0.fileInForce) })
        site?.control.attach(control)
        supervisor.serves(at: server.map { Self.words(addresses, $0.port) })
        var watch = AccessWatch(host, access, directory: directory)
        let store = StoreWatch(
            host, figures, server, mebibytes: configuration.storeMebibytes, directory: directory, logger: logger)
        while supervisor.goesOn() {
            store.review(for: site)
            watch.review()
            control.serve(milliseconds: host.isResting ? 250 : 100)
            guard let failure = host.failure else { continue }
            supervisor.ends(failure: failure)
            if let shard {
                shard.ports.noteEnd(ofShard: shard.id, hasLeft: host.wasRemoved)
                if host.wasRemoved { blocking { await server?.retire(idleMilliseconds: 250, milliseconds: 6_000) } }
            }
            control.finish(serves: true)
            throw TriremeError(.stopped, failure)
        }
        supervisor.ends(failure: nil)
        if let shard { shard.ports.noteEnd(ofShard: shard.id, hasLeft: supervisor.isDismissed) }
        // A transaction may wait 5 s for its locks.
        let timeout = supervisor.isDismissed ? 6_000 : 2_000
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
        at addresses: [String], _ port: UInt16, after former: RespServer?, for host: ReplicaHost,
        _ figures: [KeyValueFigures]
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
