// Every connection takes a descriptor of the process, of which the system allows a number that is often too small.
import Glibc
import Logging
import NIOCore

enum RespDescriptors {
    /// For connections that only hear that there are too many, and for what else the process opens later.
    private static let reserve = 32
    /// The same for each further shard of the host, which may not have started yet.
    private static let shardReserve: Int = 64
    /// With shards, an operator is warned if each node gets fewer connections than this.
    private static let nodeConnectionsMinimum: Int = 500

    /// The configuration with as many connections as there can be. Those that are not admitted have descriptors of their own.
    static func fitted(_ configuration: RespConfiguration, threads: Int, _ logger: Logger) -> RespConfiguration {
        var fitted = configuration
        let extra = configuration.restrictsAccess ? configuration.admission.connections : 0
        let wanted = configuration.connectionsMaximum + extra
        let possible = connections(wanted, nodes: configuration.node?.host.nodeCount ?? 1, logger)
        let unadmitted = possible == wanted ? extra : min(extra, possible / 4)
        fitted.connectionsMaximum = min(configuration.connectionsMaximum, possible - unadmitted)
        fitted.admission.connections = max(1, unadmitted / threads)
        return fitted
    }

    /// Has the system allow as many as it does without an operator. Returns how many connections there can be, `wanted` at most.
    /// The nodes of a host get equal parts.
    private static func connections(_ wanted: Int, nodes: Int, _ logger: Logger) -> Int {
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        var limit = rlimit()
        guard getrlimit(resource, &limit) == 0 else { return wanted }
        let open = opened + reserve + (nodes - 1) * shardReserve
        let needed = rlim_t(wanted * nodes + open)
        if limit.rlim_cur < needed {
            limit.rlim_cur = min(needed, limit.rlim_max)
            setrlimit(resource, &limit)
            getrlimit(resource, &limit)
        }
        guard limit.rlim_cur < needed else { return wanted }
        let connections = max(1, (Int(limit.rlim_cur) - open) / nodes)
        guard nodes == 1 || connections < nodeConnectionsMinimum else { return connections }
        logger.warning(
            "RESP: fewer clients than usual can connect, since this process may open few files: raise LimitNOFILE of its unit, or ulimit -n",
            metadata: ["clients": "\(connections)", "usual": "\(wanted)", "files": "\(limit.rlim_cur)"])
        return connections
    }

    private static var opened: Int {
        guard let directory = opendir("/proc/self/fd") else { return 64 }
        defer { closedir(directory) }
        var count = 0
        while readdir(directory) != nil { count += 1 }
        return count
    }
}

/// Says that connections cannot be taken. `AcceptBackoffHandler` behind it waits a second before it tries again.
final class RespAcceptErrors: ChannelInboundHandler {
    typealias InboundIn = any Channel
    private let logger: Logger
    private var toldAt: NIODeadline?

    init(_ logger: Logger) { self.logger = logger }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        let now = NIODeadline.now()
        if toldAt.map({ now - $0 >= .seconds(60) }) ?? true {
            toldAt = now
            logger.error(
                "RESP: a client's connection cannot be taken; it is tried again every second",
                metadata: ["error": "\(error)"])
        }
        context.fireErrorCaught(error)
    }
}
