import Trireme
import TriremeAdmin
// The admin server of `trireme serve`: there before the replica starts, so that a long start can be watched.
import TriremePlacement
import TriremeTerminal

extension ReplicaAdmin {
    /// - Parameter mustListen: whoever started this replica has no other use for the address.
    static func start(
        _ site: some AdminPages, at address: HostPort, mustListen: Bool
    ) throws(TriremeError) -> ReplicaAdmin? {
        do {
            return try blocking { try await ReplicaAdmin(site, at: address) }
        } catch {
            let message =
                address.address == 0 || Configuration.isHostAddress(address.address)
                ? "nothing can listen at adminAddress \(address) (\(error)): free the port, or change it in the cluster file"
                : "adminAddress is \(address), and this machine lacks that address: check --replica, or correct it in the cluster file. A member that was added keeps that in its directory"
            guard mustListen else {
                Announcer.warn(message)
                return nil
            }
            throw TriremeError(.network, message, cause: error)
        }
    }
}
