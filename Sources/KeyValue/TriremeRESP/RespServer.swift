// The RESP front end: a TCP port, some event loops, and a replica behind them.
import Logging
import NIOCore
import NIOPosix
import Synchronization
import Trireme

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
    let sockets: RespPort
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
    ///   - former: a node on the same event loop, whose port and connections this server takes over.
    package init(
        host: String, otherHosts: [String] = [], port: Int, threads: Int = 1, provider: any RespClientProvider,
        configuration: RespConfiguration = RespConfiguration(), logger: Logger, patienceMilliseconds: Int = 5_000,
        after former: RespServer? = nil
    ) async throws {
        let node = configuration.node
        let group: any EventLoopGroup = node?.eventLoop ?? MultiThreadedEventLoopGroup(numberOfThreads: threads)
        let ownThreads = group as? MultiThreadedEventLoopGroup
        let shared = RespShared()
        let configuration = RespDescriptors.fitted(configuration.divided, threads: node == nil ? threads : 1, logger)
        var loops: [RespLoop] = []
        for eventLoop in group.makeIterator() {
            loops.append(
                try await eventLoop.submit { RespLoop(eventLoop, provider, configuration, shared, logger) }.get())
        }
        let sockets = former?.sockets ?? RespPort()
        sockets.give(to: loops)
        do {
            if former == nil {
                try await sockets.open(
                    at: [host] + otherHosts, port: port, on: group, configuration,
                    patienceMilliseconds: patienceMilliseconds, logger)
            }
        } catch {
            await sockets.close(for: loops)
            // The replica must not wake a loop that has ended.
            for loop in loops { try? await loop.eventLoop.submit { loop.close() }.get() }
            node?.leave()
            try? await ownThreads?.shutdownGracefully()
            throw error
        }
        (self.ownThreads, self.node) = (ownThreads, node)
        (self.loops, self.sockets, self.port) = (loops, sockets, sockets.number ?? port)
        shared.port.store(self.port, ordering: .relaxed)
        shared.connectionsMaximum.store(configuration.connectionsMaximum, ordering: .relaxed)
        for (old, new) in zip(former?.loops ?? [], loops) { try await old.eventLoop.submit { old.pass(to: new) }.get() }
        if configuration.keepsTime, let loop = self.loops.first { loop.eventLoop.execute { loop.startClock() } }
        logger.info(
            node?.isRedirector == true ? "RESP clients are sent to other nodes" : "RESP clients are served",
            metadata: ["address": "\(IPAddress.join(host, self.port))"])
    }

    package func onEachThread(_ job: @escaping @Sendable () -> Void) {
        for loop in loops { loop.eventLoop.execute(job) }
    }

    package var connections: (open: Int, maximum: Int) {
        (loops[0].shared.connections.load(ordering: .relaxed), loops[0].configuration.connectionsMaximum)
    }

    /// Ends listening and all connections.
    package func stop() async {
        await sockets.close(for: loops)
        for loop in loops { try? await loop.eventLoop.submit { loop.close() }.get() }
        node?.leave()
        try? await ownThreads?.shutdownGracefully()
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
