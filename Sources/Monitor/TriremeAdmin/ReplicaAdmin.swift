// The admin server of one replica or of a host's shards, embedded or in the daemon.
import Trireme

/// An HTTP server that shows a replica to browsers, Prometheus and load balancers.
///
/// It runs until ``stop()``, or until nobody refers to it any more. It does not keep its replica alive. When the replica ends, the
/// server goes on, and `/healthz` and `/readyz` answer 503.
public final class ReplicaAdmin: Sendable {
    private let server: AdminServer
    private let gate: AdminGate
    private let sampling: Task<Void, Never>

    /// - Throws: the system's error where nothing can listen at the address.
    package init(_ site: some AdminPages, at address: HostPort) async throws {
        server = try await AdminServer(at: address, gate: site.gate) { await site.answer($0) }
        gate = site.gate
        site.listens(at: server.address)
        sampling = Task.detached {
            while !Task.isCancelled {
                site.sample()
                try? await Task.sleep(for: .seconds(1))
            }
        }
    }
    deinit { sampling.cancel() }

    var hostPort: HostPort { server.address }

    /// Where the server listens, such as `"127.0.0.1:9100"`. It has the port that the system chose for port 0.
    public var address: String { server.address.description }

    /// The TCP port of ``address``.
    public var port: Int { Int(server.address.port) }

    /// Reads the files of the configuration's `tls` and `usersFile` again. New connections get the new certificate, and a user who was
    /// removed is refused from its next request on. It blocks while it reads.
    ///
    /// - Throws: `invalidConfiguration` where a file cannot be used. What was read from that file before stays in use.
    public func reload() throws(TriremeError) {
        let errors = gate.reload()
        guard !errors.isEmpty else { return }
        throw TriremeError(.invalidConfiguration, errors.map(\.message).joined(separator: "; "))
    }

    /// Closes the port and all connections, and returns when the port is free. The replica goes on. A second call does nothing.
    public func stop() async {
        sampling.cancel()
        await server.stop()
    }
}
