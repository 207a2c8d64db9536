// The admin server of a replica or a host. Any thread.
import Synchronization
import Trireme
import TriremeShards

#if Admin
    import TriremeAdmin

    final class AdminPort: Sendable {
        private let server: Mutex<ReplicaAdmin?> = Mutex(nil)

        /// These two return the port.
        @discardableResult func serve(_ replica: Replica, on address: String?) throws(TriremeError) -> Int {
            try serve(on: address) { () throws(TriremeError) in try await replica.serveAdmin(on: address) }
        }
        @discardableResult func serve(_ host: ShardHost, on address: String?) throws(TriremeError) -> Int {
            try serve(on: address) { () throws(TriremeError) in
                try await ReplicaAdmin.serve(
                    host: host.id, of: host.configurationInForce, on: address, inForce: { host.configurationInForce },
                    shards: { (host.replicas, host.failures) })
            }
        }
        private func serve(
            on address: String?, _ start: @escaping @Sendable () async throws(TriremeError) -> ReplicaAdmin
        )
            throws(TriremeError) -> Int
        {
            try server.withLock { (server) throws(TriremeError) in
                if let server, address != nil {
                    throw .argument("the admin page is served already, at \(server.address): pass NULL as the address")
                }
                let running = if let server { server } else { try blocking(start) }
                server = running
                return running.port
            }
        }

        /// Returns whether it serves.
        func reloadAccess() throws(TriremeError) -> Bool {
            guard let server = server.withLock({ $0 }) else { return false }
            try server.reload()
            return true
        }
        func stop() { if let server = server.withLock({ $0.take() }) { blocking { await server.stop() } } }
    }
#else
    final class AdminPort: Sendable {
        @discardableResult func serve(_: some AnyObject, on address: String?) throws(TriremeError) -> Int {
            throw TriremeError(.invalidConfiguration, "this library has no admin page: build it with the trait Admin")
        }
        func reloadAccess() throws(TriremeError) -> Bool { false }
        func stop() {}
    }
#endif

extension Configuration {
    /// Whether opening a member starts its admin server.
    func servesAdmin(at member: Int) -> Bool { isOperable && self.member(member)?.adminAddress != nil }
}

@_cdecl("trireme_serve_admin")
public func serveAdmin(
    _ pointer: UnsafeRawPointer?, _ address: UnsafePointer<CChar>?, _ port: UnsafeMutablePointer<UInt16>?,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let handle = try ReplicaHandle.at(pointer)
        guard !handle.isOfHost else {
            throw .argument(
                "this replica is a shard of a host, which has one page for all: call trireme_serve_host_admin")
        }
        let found = try handle.admin.serve(handle.replica, on: text(address))
        port?.pointee = UInt16(found)
    }
}
