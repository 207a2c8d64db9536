// The RESP front end: a TCP port, some event loops, and a replica behind them.
import Glibc
import Logging
import NIOCore
import NIOPosix
import Synchronization

/// Counts that all event loops share.
package final class RespShared: Sendable {
    package init() {}

    let connections = Atomic<Int>(0)
    let accepted = Atomic<UInt64>(0)
    let commands = Atomic<UInt64>(0)
    let port = Atomic<Int>(0)
    let connectionsMaximum = Atomic<Int>(0)
    private let start = ContinuousClock.now
    var uptimeSeconds: Int64 { (ContinuousClock.now - start).components.seconds }
}

/// Serves RESP2 and RESP3 on a TCP port.
///
/// Commands on the replicated state are submitted to the replica, and answered when they have been executed in order; reads
/// too. When the replica stops while a command is on its way the client gets `-UNKNOWN …`, then the connection ends: the
/// command may or may not take effect. `-TRYAGAIN …` says that the command was certainly not executed.
package final class RespServer: Sendable {
    /// The version of Redis whose words and replies these are.
    static let redisVersion = "7.0.15"

    /// `nil` for a node, which uses an event loop of its host.
    private let ownThreads: MultiThreadedEventLoopGroup?
    private let node: RespClusterNode?
    let listeners: [any Channel]
    let loops: [RespLoop]
    /// The port that it listens on.
    package let port: Int

    /// Starts listening. Throws ``RespPortError`` when the port cannot be had.
    ///
    /// - Parameters:
    ///   - port: 0 takes a free one; see ``port``.
    ///   - patienceMilliseconds: how long a port is waited for that another process has: a replica that was just told to end may
    ///     still answer its last clients.
    ///   - threads: event loops, each with a client of its own. A node has one.
    package init(
        host: String, otherHosts: [String] = [], port: Int, threads: Int = 1, provider: any RespClientProvider,
        configuration: RespConfiguration = RespConfiguration(), logger: Logger, patienceMilliseconds: Int = 5_000
    ) async throws {
        let node = configuration.node
        let group: any EventLoopGroup = node?.eventLoop ?? MultiThreadedEventLoopGroup(numberOfThreads: threads)
        let ownThreads = group as? MultiThreadedEventLoopGroup
        let shared = RespShared()
        let configuration = RespDescriptors.fitted(configuration.divided, threads: node == nil ? threads : 1, logger)
        var loops: [ObjectIdentifier: RespLoop] = [:]
        for eventLoop in group.makeIterator() {
            loops[ObjectIdentifier(eventLoop)] = try await eventLoop.submit {
                RespLoop(eventLoop, provider, configuration, shared, logger)
            }.get()
        }
        var listeners: [any Channel] = []
        do {
            let loops = loops
            let keepAlive = ChannelOptions.Types.SocketOption.Value(configuration.keepAliveSeconds)
            func makeBootstrap() -> ServerBootstrap {
                ServerBootstrap(group: group)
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
                    .childChannelInitializer { channel in
                        let id = shared.accepted.add(1, ordering: .relaxed).newValue
                        guard let loop = loops[ObjectIdentifier(channel.eventLoop)] else {
                            preconditionFailure("a connection on an event loop of another server")
                        }
                        return channel.eventLoop.makeCompletedFuture { try loop.accept(channel, id: id) }
                    }
            }
            for host in [host] + otherHosts {
                var bootstrap = makeBootstrap()
                // Otherwise :: would also take the port at every IPv4 address.
                if host.contains(":") {
                    bootstrap = bootstrap.serverChannelOption(.socket(.init(IPPROTO_IPV6), IPV6_V6ONLY), value: 1)
                }
                let port = listeners.first?.localAddress?.port ?? port
                listeners.append(try await Self.bind(bootstrap, host, port, patienceMilliseconds, logger))
            }
        } catch {
            for listener in listeners { try? await listener.close() }
            // The replica must not wake a loop that has ended.
            for loop in loops.values { try? await loop.eventLoop.submit { loop.close() }.get() }
            node?.leave()
            try? await ownThreads?.shutdownGracefully()
            throw error
        }
        (self.ownThreads, self.node) = (ownThreads, node)
        self.loops = Array(loops.values)
        self.listeners = listeners
        self.port = listeners[0].localAddress?.port ?? port
        shared.port.store(self.port, ordering: .relaxed)
        shared.connectionsMaximum.store(configuration.connectionsMaximum, ordering: .relaxed)
        if configuration.keepsTime, let loop = self.loops.first { loop.eventLoop.execute { loop.startClock() } }
        logger.info("RESP clients are served", metadata: ["address": "\(host):\(self.port)"])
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
            if waited == 0 { logger.info("RESP waits for its port", metadata: ["address": "\(host):\(port)"]) }
            try await Task.sleep(for: .milliseconds(stepMilliseconds))
            waited += stepMilliseconds
        }
    }

    package func onEachThread(_ job: @escaping @Sendable () -> Void) {
        for loop in loops { loop.eventLoop.execute(job) }
    }

    package var connections: (open: Int, maximum: Int) {
        (loops[0].shared.connections.load(ordering: .relaxed), loops[0].configuration.connectionsMaximum)
    }

    /// Ends listening and all connections.
    package func stop() async {
        for listener in listeners { try? await listener.close() }
        for loop in loops { try? await loop.eventLoop.submit { loop.close() }.get() }
        node?.leave()
        try? await ownThreads?.shutdownGracefully()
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

/// Tells a client beyond the maximum so, and ends its connection.
final class RespRefusal: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    func channelActive(context: ChannelHandlerContext) {
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(staticString: RespError.tooManyClients)), promise: nil)
        context.close(promise: nil)
    }
}
