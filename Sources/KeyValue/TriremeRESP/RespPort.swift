// The sockets that listen at one TCP port. One server can take them over from another, so the port refuses nobody in between. Any thread.
import Glibc
import Logging
import NIOCore
import NIOPosix
import Synchronization
import Trireme

final class RespPort: Sendable {
    private let state: Mutex<(listeners: [any Channel], loops: [RespLoop])> = Mutex(([], []))

    var number: Int? { state.withLock { $0.listeners.first }?.localAddress?.port }

    /// They get the connections from now on, and have to be on the same event loops as their predecessors.
    func give(to loops: [RespLoop]) { _ = state.withLock { exchange(&$0.loops, with: loops) } }

    func open(
        at hosts: [String], port: Int, on group: any EventLoopGroup, _ configuration: RespConfiguration,
        patienceMilliseconds: Int, _ logger: Logger
    ) async throws {
        for host in hosts {
            var bootstrap = bootstrap(on: group, configuration, logger)
            // Otherwise :: would also take the port at every IPv4 address.
            if host.contains(":") {
                bootstrap = bootstrap.serverChannelOption(.socket(.init(IPPROTO_IPV6), IPV6_V6ONLY), value: 1)
            }
            let listener = try await Self.bind(bootstrap, host, number ?? port, patienceMilliseconds, logger)
            state.withLock { $0.listeners.append(listener) }
        }
    }

    /// It does nothing once other loops have the port.
    func close(for loops: [RespLoop]) async {
        for listener in state.withLock({ $0.loops.first === loops.first ? exchange(&$0.listeners, with: []) : [] }) {
            try? await listener.close()
        }
    }

    private func bootstrap(on group: any EventLoopGroup, _ configuration: RespConfiguration, _ logger: Logger)
        -> ServerBootstrap
    {
        let keepAlive = ChannelOptions.Types.SocketOption.Value(configuration.keepAliveSeconds)
        return ServerBootstrap(group: group)
            .serverChannelOption(.backlog, value: 1024)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandlers([
                        RespAcceptErrors(logger), AcceptBackoffHandler(shouldForwardIOErrorCaught: false),
                    ])
                }
            }
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            // Clients whose machine is gone say nothing more. Three questions a third of the time apart settle it.
            .childChannelOption(.socketOption(.so_keepalive), value: 1)
            .childChannelOption(.tcpOption(.init(rawValue: TCP_KEEPIDLE)), value: keepAlive)
            .childChannelOption(.tcpOption(.init(rawValue: TCP_KEEPINTVL)), value: max(1, keepAlive / 3))
            .childChannelOption(.tcpOption(.init(rawValue: TCP_KEEPCNT)), value: 3)
            .childChannelOption(.autoRead, value: false)
            // Else the end of the input ends the connection before the log has answered.
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .childChannelOption(.maxMessagesPerRead, value: 1)
            .childChannelOption(
                .recvAllocator,
                value: AdaptiveRecvByteBufferAllocator(
                    minimum: 4_096, initial: 16_384, maximum: configuration.readBytes)
            )
            // The system would take megabytes from each client that reads nothing, and then drop the packets of all.
            .childChannelOption(.tcpOption(.init(rawValue: TCP_NOTSENT_LOWAT)), value: 128 << 10)
            // Replies below the mark are not counted as unread.
            .childChannelOption(.writeBufferWaterMark, value: .init(low: 32_768, high: 65_536))
            .childChannelInitializer { [self] channel in
                guard let loop = state.withLock({ $0.loops.first { $0.eventLoop === channel.eventLoop } }) else {
                    preconditionFailure("a connection on an event loop of another server")
                }
                let id = loop.shared.accepted.add(1, ordering: .relaxed).newValue
                return channel.eventLoop.makeCompletedFuture { try loop.accept(channel, id: id) }
            }
    }

    private static func bind(
        _ bootstrap: ServerBootstrap, _ host: String, _ port: Int, _ patienceMilliseconds: Int, _ logger: Logger
    ) async throws -> any Channel {
        let stepMilliseconds = 20
        var waited = 0
        while true {
            do {
                return try await bootstrap.bind(host: host, port: port).get()
            } catch let error as IOError where error.errnoCode == EADDRINUSE {
                guard waited < patienceMilliseconds else {
                    throw RespPortError(host: host, port: port, waitedMilliseconds: waited)
                }
            }
            if waited == 0 {
                logger.info("RESP waits for its port", metadata: ["address": "\(IPAddress.join(host, port))"])
            }
            try await Task.sleep(for: .milliseconds(stepMilliseconds))
            waited += stepMilliseconds
        }
    }

}

/// Another process listens at the port.
package struct RespPortError: Error, CustomStringConvertible {
    let host: String
    let port: Int
    let waitedMilliseconds: Int
    package var description: String {
        "another process listens there, and still did after \(waitedMilliseconds) ms; `ss -ltnp 'sport = :\(port)'` shows which"
    }
}
