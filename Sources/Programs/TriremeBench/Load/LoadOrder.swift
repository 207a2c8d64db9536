// A load that comes over TCP from other processes than the replicas: from client hosts, or for a cluster that already serves.
import TriremeConfiguration
import TriremeTerminal

/// What one client host is told.
package struct LoadOrder: Codable, Sendable {
    package struct Access: Codable, Sendable {
        package var user: String?
        package var secret: String?
        package var usesTLS: Bool = false
        /// Paths on the client host.
        package var authority: String?
        package var certificate: String?
        package var privateKey: String?
    }

    /// HOST:PORT of some members.
    package var addresses: [String] = []
    /// Otherwise it speaks Trireme's own client protocol.
    package var speaksRESP: Bool = false
    package var access: Access = Access()
    package var threads: Int = 1
    /// Of each thread to each node, with RESP.
    package var connections: Int = 16
    /// Commands in flight on a connection, in a closed loop.
    package var pipeline: Int = 16
    package var readPercent: Int = 0
    package var commandBytes: Int = 64
    package var service: String = "counter"
    package var payload: PayloadKind = .padding
    /// This host's place among the client hosts, and their number.
    package var host: Int = 0
    package var hosts: Int = 1

    package init() {}
}

package struct LoadOptions: Sendable {
    /// Without addresses, the run starts replicas of its own.
    package let order: LoadOrder
    let connect: HostsOptions.Connect

    package init(_ order: LoadOrder, connect: @escaping HostsOptions.Connect) {
        (self.order, self.connect) = (order, connect)
    }

    package var hasTarget: Bool { !order.addresses.isEmpty }

    var words: String {
        "\(order.hosts) x \(order.threads) client threads"
            + (order.speaksRESP
                ? " with \(order.connections) connections to each node, pipelines of \(order.pipeline) and \(order.readPercent) % GET"
                : "")
    }

    /// It has no address and no user, so that a report can be published.
    var json: JSON {
        .members([
            "protocol": order.speaksRESP ? "resp" : "trireme", "isServingCluster": .bool(hasTarget),
            "tls": .bool(order.access.usesTLS),
            "addresses": .integer(order.addresses.count), "hosts": .integer(order.hosts),
            "threads": .integer(order.threads),
            "connections": .integer(order.connections),
            "pipeline": .integer(order.pipeline), "readPercent": .integer(order.readPercent),
        ])
    }

    func validate(_ options: BenchOptions) throws(CLIError) {
        for (name, value, most) in [
            ("--client-threads", order.threads, 64), ("--connections", order.connections, 1_024),
            ("--pipeline", order.pipeline, 65_536),
        ]
        where !(1...most).contains(value) {
            throw CLIError("\(name) is \(value); it must be 1 to \(most)")
        }
        guard (0...100).contains(order.readPercent) else {
            throw CLIError("--reads is \(order.readPercent); it must be a whole number from 0 to 100")
        }
        if hasTarget, case let most = BenchOptions.commandBytesMaximum(batchBytes: options.batchBytes),
            options.commandBytes > most
        {
            throw CLIError("--command-bytes is \(options.commandBytes); the benchmark sends \(most) at most")
        }
        if order.speaksRESP, options.payload.kind != .padding {
            throw CLIError("a redis:// target gets SET and GET: leave --payload and --commands out")
        }
        // Made-up bytes could mean anything to somebody's service.
        if hasTarget, !order.speaksRESP, options.payload.kind != .file {
            throw CLIError("a trireme:// target runs your own service: name a file of its commands with --commands")
        }
    }
}
