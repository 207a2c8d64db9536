// The options of `trireme bench` for a load that comes over TCP: from client hosts, or for a cluster that already serves.
import ArgumentParser
import Glibc
import Trireme
import TriremeBench
import TriremeTerminal

#if Programs
    import TriremeBenchSuite
#endif

struct BenchLoadOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Load a cluster that serves, and start no replicas: redis://HOST:PORT[,HOST:PORT…], also with shards, or trireme://… for a service's own listener without shards. rediss:// and triremes:// use TLS.",
            valueName: "url"))
    var target: String?
    @Option(
        help: ArgumentHelp(
            "Make the load on these hosts, where trireme bench-daemon --listen runs.", valueName: "address:port,…"))
    var clientHosts: String?
    @Option(
        help: ArgumentHelp(
            "Threads of each client host (default: 1 for redis://, otherwise one for each member).", valueName: "n"))
    var clientThreads: Int?
    @Option(help: ArgumentHelp("For redis://: connections of each thread to each node (default: 16).", valueName: "n"))
    var connections: Int?
    @Option(
        help: ArgumentHelp(
            "Commands in flight on a connection (default: 16 for redis://, otherwise 16384).", valueName: "n"))
    var pipeline: Int?
    @Option(
        help: ArgumentHelp(
            "The target's user. The secret comes from --secret-file or from TRIREME_SECRET.", valueName: "name"))
    var user: String?
    @Option(help: ArgumentHelp("A file whose only line is the user's secret.", valueName: "file"))
    var secretFile: String?
    @Option(help: ArgumentHelp("The certificate of the target's authority, on each client host.", valueName: "file"))
    var authority: String?
    @Option(help: ArgumentHelp("A client certificate, on each client host.", valueName: "file"))
    var certificate: String?
    @Option(help: ArgumentHelp("That certificate's private key.", valueName: "file"))
    var privateKey: String?

    /// All other options of `trireme bench` are about replicas that it starts.
    static let namesWithTarget: Set<Substring> = Set(
        """
        --target --client-hosts --client-threads --connections --pipeline --user --secret-file --authority --certificate --private-key --token
        --command-bytes --commands --reads --rate --seconds --warmup --json --hgrm --report --sweep --runs --versus --verbose
        """.split(whereSeparator: \.isWhitespace))

    /// - Parameter cluster: the token is beside this file, unless `token` names it.
    func apply(to options: inout BenchOptions, token: String?, cluster: String?) throws {
        guard target != nil || [user, secretFile, authority, certificate, privateKey].allSatisfy({ $0 == nil }) else {
            throw ValidationError("users and certificates are for a cluster that serves: name it with --target")
        }
        guard target != nil || clientHosts != nil else {
            if clientThreads ?? connections ?? pipeline == nil { return }
            throw ValidationError("--client-threads, --connections and --pipeline need --target or --client-hosts")
        }
        #if Programs
            var order = try target.map(order) ?? LoadOrder()
            let daemons = try daemons()
            guard daemons.isEmpty || token ?? cluster != nil else {
                throw ValidationError("--client-hosts needs the token of their daemons: name it with --token")
            }
            guard [.inprocess, .remote].contains(options.clients), options.together == nil,
                order.speaksRESP || options.readPercent == 0 && connections == nil
            else {
                throw ValidationError(
                    "these clients send commands over one connection for each thread: leave --clients, --tasks, --together, --sessions, --reads and --connections out"
                )
            }
            let members = target != nil ? order.addresses.count : options.oneLane ? 1 : options.replicas
            (order.hosts, order.threads) = (max(1, daemons.count), clientThreads ?? (order.speaksRESP ? 1 : members))
            (order.connections, order.pipeline) =
                order.speaksRESP ? (connections ?? 16, pipeline ?? 16) : (1, pipeline ?? 16_384)
            order.readPercent = exchange(&options.readPercent, with: 0)
            (options.clients, options.replicas) = (.remote, target == nil ? options.replicas : 0)
            options.load = LoadOptions(
                order, daemons: daemons, tokenPath: token ?? BenchToken.path(beside: cluster ?? ""))
        #else
            throw CLIError.needsWholeBinary(target == nil ? "--client-hosts" : "--target")
        #endif
    }

    /// `nil` where the lines of the file are the commands themselves.
    func encoder(for path: String, _ options: BenchOptions) throws(CLIError) -> CommandFile.Encoder? {
        #if Programs
            return CommandFile.isJSON(path) ? try options.load?.commandEncoder() : nil
        #else
            return nil
        #endif
    }

    private func daemons() throws -> [HostPort] {
        try (clientHosts?.split(separator: ",", omittingEmptySubsequences: false) ?? []).map { text in
            guard let (host, port) = IPAddress.split(text.filter { $0 != " " }),
                let address = try? HostName.onlyAddress(host, "")
            else {
                throw ValidationError(
                    "--client-hosts has \"\(text)\"; an IP address or a known name with a port is needed, such as 10.0.1.1:7500"
                )
            }
            return HostPort(address: address, port: port)
        }
    }

    private func order(_ target: String) throws -> LoadOrder {
        // The message does not quote it, since it may hold a secret.
        guard !target.contains("@") else {
            throw ValidationError("--target takes no user: give --user and --secret-file")
        }
        var order = LoadOrder()
        let parts = target.split(separator: "://", maxSplits: 1)
        order.addresses = parts.last?.split { ", /".contains($0) }.map(String.init) ?? []
        guard parts.count == 2, ["redis", "rediss", "trireme", "triremes"].contains(parts[0]), !order.addresses.isEmpty,
            order.addresses.allSatisfy({ IPAddress.split($0) != nil })
        else {
            throw ValidationError(
                "--target is \"\(target)\"; redis:// or trireme:// and addresses with ports are needed, such as redis://10.0.0.1:6379,10.0.0.2:6379"
            )
        }
        (order.speaksRESP, order.access.usesTLS) = (
            parts[0].hasPrefix("redis"), ["rediss", "triremes"].contains(parts[0])
        )
        guard order.access.usesTLS || authority ?? certificate == nil else {
            throw ValidationError("certificates need TLS: write \(parts[0])s://")
        }
        (order.access.authority, order.access.certificate, order.access.privateKey) = (
            authority, certificate, privateKey
        )
        if user != nil { CoreDumps.disable() }
        let secret =
            try secretFile.map {
                try SecretFile($0, kind: "secret file", remedy: "write the user's secret into it").read()
            }
            ?? user.flatMap { _ in getenv("TRIREME_SECRET") }.map { String(cString: $0) }
        guard user == nil || secret != nil else {
            throw ValidationError("--user needs a secret: give --secret-file, or set TRIREME_SECRET")
        }
        (order.access.user, order.access.secret) = (user, secret?.filter { !$0.isNewline })
        return order
    }
}
