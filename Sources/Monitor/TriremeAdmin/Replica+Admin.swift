// How a service gives its embedded replica an admin server.
import Trireme
import TriremeCore

extension Replica {
    /// Serves the live page, `/metrics`, `/healthz`, `/readyz`, `/status` and `/cluster` over HTTP, as `trireme serve` does.
    ///
    /// ```swift
    /// let admin = try await replica.serveAdmin(on: "127.0.0.1:9100")
    /// // …
    /// await admin.stop()
    /// ```
    ///
    /// Keep the result: the server ends when nobody refers to it. Only ``Configuration/isOperable`` lets administrators send commands through it. Without a `usersFile` or a
    /// `tls.clientAuthority`, other hosts get only the health checks and the metrics, unless `access` is `open`. Those two and `tls` need the trait `Encryption`.
    /// The replica tells the other members the address, so that their live pages show it too. It keeps a loopback address to
    /// itself, unless it is a member at a loopback address.
    ///
    /// - Parameter address: an IP address of this host and a TCP port. `0.0.0.0` stands for all addresses, and port 0 for any free port.
    ///   `nil`: this member's `adminAddress` in the configuration.
    /// - Throws: `TriremeError` `invalidArgument` when the address is malformed or there is none; `network` when nothing can listen there;
    ///   `invalidConfiguration` when `tls` or `usersFile` cannot be used; `stopped` when the replica has ended.
    public func serveAdmin(on address: String? = nil) async throws(TriremeError) -> ReplicaAdmin {
        guard !hasEnded else {
            throw TriremeError(
                .stopped, "\(.notForC("serveAdmin: "))the replica has ended; call it on a replica that runs")
        }
        let report = host.board.report
        let wanted = try configuration.adminAddress(address, of: report.me)
        let site = AdminSite(
            configuration, replica: report.me, directory: dataDirectory, log: host.recentLogLines,
            wording: host.wording, gate: try AdminGate(configuration, warn: host.warn))
        site.attach(host)
        let admin = try await ReplicaAdmin.listen(site, at: wanted)
        if !wanted.address.isLoopback || report.members[report.me].address.isLoopback {
            host.announce(adminAddress: admin.hostPort)
        }
        return admin
    }
}

extension ReplicaAdmin {
    static func listen(_ site: some AdminPages, at wanted: HostPort) async throws(TriremeError) -> ReplicaAdmin {
        do {
            return try await ReplicaAdmin(site, at: wanted)
        } catch {
            throw TriremeError(
                .network,
                "\(.notForC("serveAdmin: "))nothing can listen at \(wanted) (\(error)); give an address of this host and a free port, or port 0 for any",
                cause: error)
        }
    }
}

extension Configuration {
    func adminAddress(_ given: String?, of member: Int) throws(TriremeError) -> HostPort {
        guard let text = given ?? self.member(member)?.adminAddress else {
            throw TriremeError(
                .invalidArgument,
                "\(.notForC("serveAdmin: "))member \(member) has no adminAddress in the configuration; set it, or pass one, such as on: \"127.0.0.1:9100\""
            )
        }
        guard let address = HostPort.toListen(at: text) else {
            throw TriremeError(
                .invalidArgument,
                "\(.notForC("serveAdmin: "))the address is \(text.debugDescription); an IP address and a port from 0 to 65535 are needed, such as \"127.0.0.1:9100\""
            )
        }
        return address
    }
}
