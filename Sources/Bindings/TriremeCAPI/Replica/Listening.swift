// A replica's port for remote clients. Any thread.
import Synchronization
import Trireme
import TriremeServer

final class Listening: Sendable {
    private let listener: Mutex<ClientListener?> = Mutex(nil)

    /// Returns the port.
    fileprivate func start(_ replica: Replica, on address: String, advertising: String?) throws(TriremeError) -> Int {
        try listener.withLock { (listener) throws(TriremeError) in
            if let listener {
                throw .argument(
                    "the replica listens already, at \(listener.address): call trireme_stop_listening first")
            }
            let new = try replica.listen(on: address, advertising: advertising)
            listener = new
            return new.port
        }
    }
    /// Returns whether it listens.
    fileprivate func reloadAccess() throws(TriremeError) -> Bool {
        guard let listener = listener.withLock({ $0 }) else { return false }
        try listener.reloadAccess()
        return true
    }
    func stop() { listener.withLock { $0.take()?.stop() } }
}

@_cdecl("trireme_listen")
public func startListening(
    _ pointer: UnsafeRawPointer?, _ address: UnsafePointer<CChar>?, _ advertised: UnsafePointer<CChar>?,
    _ port: UnsafeMutablePointer<UInt16>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let handle = try ReplicaHandle.at(pointer)
        let found = try handle.listening.start(
            handle.replica, on: required(text(address), "address"), advertising: text(advertised))
        port?.pointee = UInt16(found)
    }
}

@_cdecl("trireme_reload_access")
public func reloadAccess(_ pointer: UnsafeRawPointer?, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let handle = try ReplicaHandle.at(pointer)
        // A certificate that one of them refuses must not keep a removed user in at the other.
        let admin = Result { () throws(TriremeError) in try handle.admin.reloadAccess() }
        let (listens, servesAdmin) = (try handle.listening.reloadAccess(), try admin.get())
        guard listens || servesAdmin else {
            throw .argument("the replica does not listen, so it has read no users: call trireme_listen first")
        }
    }
}

@_cdecl("trireme_stop_listening")
public func stopListening(_ pointer: UnsafeRawPointer?, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in try ReplicaHandle.at(pointer).listening.stop() }
}

/// `trireme_reload_keys`.
@_cdecl("trireme_reload_keys")
public func reloadKeys(_ pointer: UnsafeRawPointer?, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try ReplicaHandle.at(pointer).replica.reloadKeys()
    }
}
