// The RESP ports of a host with shards. Clients remember ports, so one stays open when its replica leaves, and sends them on.
import Logging
import NIOCore
import Synchronization
import Trireme

/// A *redirector* is a node without a replica. It describes the cluster, answers `MOVED`, and runs transactions. Any thread that may block.
package final class RespHostPorts: Sendable {
    private struct NoReplica: RespClientProvider {
        let commandBytesMaximum: Int
        let queryBytesMaximum: Int
        var copies: ClosedRange<Int> { 1...1 }
        func makeClient(copies: Int, onOutcomes: @escaping @Sendable () -> Void) -> any RespClient {
            ReplicaClients.Portless()
        }
    }

    private let host: RespClusterHost
    private let access: (any RespAccess)?
    private let logger: Logger
    /// By port; `nil` after the end. The lock is held while a port changes hands.
    private let redirectors: Mutex<[Int: RespServer]?> = Mutex([:])
    /// By shard.
    private let nodes: Mutex<[Int: RespServer]> = Mutex([:])

    package init(_ host: RespClusterHost, access: (any RespAccess)?, logger: Logger) {
        (self.host, self.access, self.logger) = (host, access, logger)
    }

    /// - Parameter start: makes the replica's server, after the redirector that has its port.
    package func open(_ port: Int, forShard shard: Int, start: (RespServer?) throws -> RespServer) throws -> RespServer
    {
        let former = redirectors.withLock { $0?.removeValue(forKey: port) }
        defer { Self.end(former.map { [$0] } ?? []) }
        let server = try start(former)
        nodes.withLock { $0[shard] = server }
        return server
    }

    /// The caller ends the shard's server afterwards.
    package func noteEnd(ofShard shard: Int, hasLeft: Bool) {
        guard let server = nodes.withLock({ $0.removeValue(forKey: shard) }), hasLeft else { return }
        redirect(server.port, ofShard: shard, after: server)
    }

    /// Opens the host's `respPort` unless a replica needs it, and closes the ports that something else needs now.
    package func review() {
        let file = host.configuration
        Self.end(
            redirectors.withLock { all in
                (all ?? [:]).keys.filter { file.needsElsewhere(port: $0, ofHost: host.id) }.compactMap {
                    all?.removeValue(forKey: $0)
                }
            })
        let first = file.shards.first { $0.portOffset ?? $0.id == 0 }
        guard let port = file.member(host.id)?.respPort.map(Int.init), port != 0,
            first?.servingHosts.contains(host.id) != true,
            !file.needsElsewhere(port: port, ofHost: host.id),
            !nodes.withLock({ $0.values.contains { $0.port == port } })
        else { return }
        redirect(port, ofShard: first?.id ?? 0, after: nil)
    }

    /// Whether a connection still waits for the shard's replica on this host.
    package func isBusy(_ shard: Int) async -> Bool {
        guard let loop = nodes.withLock({ $0[shard] })?.loops.first else { return false }
        let isBusy = loop.eventLoop.submit {
            loop.openConnections.contains { $0.outstanding > ($0.isPaused ? 1 : 0) || $0.waiting.isUnderWay }
        }
        return (try? await isBusy.get()) == true
    }

    /// For a removed host: refuses new scans, and returns whether an earlier one may go on. A library sends all its pages to one node.
    package func awaitsScans() -> Bool {
        host.hasLeft.store(true, ordering: .relaxed)
        return redirectors.withLock { ($0 ?? [:]).values.flatMap(\.loops) }.contains { loop in
            let isRecent = loop.eventLoop.submit {
                loop.scannedAt.map { loop.eventLoop.now < $0 + .seconds(10) } == true
            }
            return (try? isRecent.wait()) == true
        }
    }

    package func stop() { Self.end(redirectors.withLock { $0.take() }.map { Array($0.values) } ?? []) }

    private func redirect(_ port: Int, ofShard shard: Int, after former: RespServer?) {
        let file = host.configuration
        let provider = NoReplica(
            commandBytesMaximum: file.maximumCommandBytes, queryBytesMaximum: file.largestCommandBytes)
        redirectors.withLock { all in
            guard all != nil, all?[port] == nil, let own = file.member(host.id) else { return }
            var settings = RespConfiguration()
            (settings.access, settings.keepsTime, settings.node) = (
                access, false, host.redirector(of: shard, after: former)
            )
            do {
                let usual: [String] = own.usualRespAddresses(file.address(of: own.address))
                let addresses = try own.listeningAddresses(and: own.clientAddresses.isEmpty ? usual : [])
                    .map {
                        "\($0)"
                    }
                all?[port] = try blocking { [settings, logger] in
                    try await RespServer(
                        host: addresses[0], otherHosts: Array(addresses.dropFirst()), port: port, provider: provider,
                        configuration: settings, logger: logger, patienceMilliseconds: 0, after: former)
                }
            } catch {
                logger.warning("RESP: clients that begin at port \(port) cannot be sent to other nodes (\(error))")
            }
        }
    }

    private static func end(_ servers: [RespServer]) {
        guard !servers.isEmpty else { return }
        blocking {
            await withDiscardingTaskGroup { group in
                for server in servers {
                    group.addTask {
                        await server.retire(idleMilliseconds: 250, milliseconds: 6_000)
                        await server.stop()
                    }
                }
            }
        }
    }
}
