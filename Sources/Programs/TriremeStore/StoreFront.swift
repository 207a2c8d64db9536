// The RESP port of one replica of the key-value service, which is the process's only one or one shard of a host.
import Trireme
import TriremeCommands
import TriremeCore
import TriremeExecution
import TriremeKeyValue
import TriremeRESP
import TriremeRuntime
import TriremeShards

struct StoreFront: ReplicaFront {
    struct Shard: Sendable {
        let id: Int
        let redis: RespClusterHost
        let ports: RespHostPorts
        let signal: ShardSignal
    }

    private let place: ReplicaPlace
    private let shard: Shard?
    private let figures: [KeyValueFigures]
    private var configuration: Configuration { place.configuration }
    private var entry: Configuration.Member? { configuration.member(place.id) }

    init(_ place: ReplicaPlace, shard: Shard? = nil) {
        (self.place, self.shard) = (place, shard)
        figures = (0..<place.configuration.partitions).map { _ in KeyValueFigures() }
    }

    func makeMachine() -> StateMachines { .keyValue(configuration, figures, signal: shard?.signal) }

    func open(_ replica: Replica) throws -> any OpenFront {
        let host: ReplicaHost = replica.host
        var addresses: [String] = try entry?.listeningAddresses().map { "\($0)" } ?? []
        if addresses.isEmpty {
            addresses = entry?.usualRespAddresses(host.board.report.members[place.id].address) ?? []
        }
        // A host has one respPort, also where it is a witness of some shards.
        let port: UInt16? = shard != nil && host.isWitness ? nil : entry?.respPort
        let server: RespServer? = try port.map { port in
            let start = { try listen(at: addresses, port, after: $0, for: host) }
            return try shard.map { try $0.ports.open(Int(port), forShard: $0.id, start: start) } ?? start(nil)
        }
        server?.onEachThread { [placement = host.placement] in placement.confineFrontEnd() }
        let watch = StoreWatch(
            host, figures, server, mebibytes: configuration.storeMebibytes, directory: replica.dataDirectory,
            logger: place.logger)
        return Open(
            front: self, host: host, server: server, watch: watch,
            address: server.map { Self.words(addresses, $0.port) })
    }

    private struct Open: OpenFront {
        let front: StoreFront
        let host: ReplicaHost
        let server: RespServer?
        let watch: StoreWatch
        let address: String?

        func review() { watch.review(for: front.place.site) }

        func noteFailure() {
            guard let shard = front.shard else { return }
            shard.ports.noteEnd(ofShard: shard.id, hasLeft: host.wasRemoved)
            guard host.wasRemoved else { return }
            blocking { [server] in await server?.retire(idleMilliseconds: 250, milliseconds: 6_000) }
        }

        func retire(_ reason: ShardEnd) {
            if let shard = front.shard { shard.ports.noteEnd(ofShard: shard.id, hasLeft: reason == .dismissed) }
            // A transaction may wait 5 s for its locks.
            let timeout: Int = reason == .dismissed ? 6_000 : 2_000
            blocking { [host, server] () async -> Void in
                await host.letGo(milliseconds: 1_000)
                // On a busy machine a client may stall for a while between an answer and its next command.
                await server?.retire(idleMilliseconds: 250, milliseconds: timeout)
            }
        }

        func close() { if let server { blocking { await server.stop() } } }
    }

    private static func words(_ addresses: [String], _ port: Int) -> String {
        addresses.map { IPAddress.join($0, port) }.joined(separator: ", ")
    }

    private func listen(
        at addresses: [String], _ port: UInt16, after former: RespServer?, for host: ReplicaHost
    ) throws -> RespServer {
        let clients = host.clients
        var settings = RespConfiguration()
        (settings.access, settings.figures) = (place.access, figures)
        (settings.cluster, settings.sessions) = (host.cluster, configuration.sessions)
        settings.node = shard.map { $0.redis.node(of: $0.id, replica: host, after: former) }
        settings.unreadBytesOfAllMaximum = max(128, configuration.replyBudgetMebibytes / 2) << 20
        settings.overload = clients.overload
        settings.agreedTime = { host.agreedTime }
        let information =
            [
                ("cluster", "\(configuration.clusterID)"), ("replica", "\(place.id)"),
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
                    configuration: settings, logger: place.logger, after: former)
                settings.node?.arrive()
                return server
            } catch {
                let remedy =
                    error is RespPortError || entry?.clientAddresses.isEmpty != false
                    ? "free the port, or change respPort in \(place.source), or give --resp-port"
                    : "name addresses of this machine in clientAddresses of \(place.source), or with --client-address"
                throw TriremeError(
                    .network, "RESP cannot listen at \(Self.words(addresses, Int(port))): \(error); \(remedy)",
                    cause: error)
            }
        }
    }
}
