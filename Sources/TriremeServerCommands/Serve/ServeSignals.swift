// What signals mean to `trireme serve`: SIGHUP reads the secret files again where there are any, and all others end it.
import Glibc
import Logging
import Trireme
import TriremeAccess
import TriremeTerminal

final class ServeSignals {
    private let signals: SignalWatch
    private let access: Access
    private let logger: Logger
    private let reloads: Bool
    private let hasKeys: Bool
    /// Nil while the replica starts. A SIGHUP of that time is not lost: the key file is read when the start is over.
    private var host: ReplicaHost?
    private var areKeysDue: Bool = false

    /// - Parameter isManaged: a service manager has started the process. Its "reload" must never end a replica.
    init(_ signals: SignalWatch, _ configuration: Configuration, access: Access, isManaged: Bool, logger: Logger) {
        self.signals = signals
        self.access = access
        self.logger = logger
        hasKeys = configuration.encryptionInUse != .off
        reloads =
            isManaged || configuration.keyFile != nil || configuration.tls != nil || configuration.usersFile != nil
    }

    func attach(_ host: ReplicaHost) {
        self.host = host
        if areKeysDue { _ = reloadKeys() }
    }

    /// Handles a signal that has arrived. Returns false if the process shall end.
    func goesOn() -> Bool {
        guard case .end(let signal) = signals.wait(milliseconds: 0) else { return true }
        guard signal == SIGHUP, reloads else { return false }
        reloadAccess(keysAreRead: !hasKeys || reloadKeys())
        return true
    }

    /// Returns false if the replica has refused the file.
    private func reloadKeys() -> Bool {
        areKeysDue = host == nil
        do { try host?.reloadKeys() } catch {
            logger.error("SIGHUP: \(error.message); the secrets that were read before stay in use")
            return false
        }
        return true
    }

    private func reloadAccess(keysAreRead: Bool) {
        let errors = access.reload()
        for error in errors { logger.error("SIGHUP: \(error.message); what was read before stays in use") }
        for warning in access.warnings { logger.warning("\(warning)") }
        let inUse = access.summary
        guard !inUse.isEmpty else {
            if !hasKeys {
                logger.info("SIGHUP: this replica has no file to read again; a changed cluster file needs a restart")
            }
            return
        }
        let outcome = keysAreRead && errors.isEmpty ? "the files were read again" : "not all files could be read again"
        logger.info("SIGHUP: \(outcome); in use: \(inUse.joined(separator: " and "))")
    }
}
