// The admin server of `trireme serve`: there before the replica starts, so that a long start can be watched.
import Glibc
import Trireme
import TriremeService
import TriremeTerminal

/// Ends with ``stop()``.
final class ReplicaAdmin: Sendable {
    private let server: AdminServer
    private let sampling: Task<Void, Never>

    /// - Parameter mustListen: whoever started this replica has no other use for the address.
    static func start(
        _ site: AdminSite, at address: HostPort, mustListen: Bool
    ) throws(TriremeError) -> ReplicaAdmin? {
        do {
            let server = try blocking { try await AdminServer(at: address) { await site.answer($0) } }
            return ReplicaAdmin(server, site)
        } catch {
            let message =
                "nothing can listen at adminAddress \(address) (\(error)): free the port, or change it in the cluster file"
            guard mustListen else {
                Terminal.complain("trireme serve: \(message)")
                return nil
            }
            throw TriremeError(.network, message, cause: error)
        }
    }

    private init(_ server: AdminServer, _ site: AdminSite) {
        self.server = server
        sampling = Task.detached {
            while !Task.isCancelled {
                site.sample()
                try? await Task.sleep(for: .seconds(1))
            }
        }
    }
    func stop() {
        sampling.cancel()
        blocking { [server] in await server.stop() }
    }
}
