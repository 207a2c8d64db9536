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
    private let keys: () -> [KeyReload]
    private let onReload: () -> Void

    /// - Parameters:
    ///   - isManaged: a service manager has started the process. Its "reload" must never end a replica.
    ///   - keys: of the replicas in this process.
    init(
        _ signals: SignalWatch, _ configuration: Configuration, access: Access, isManaged: Bool, logger: Logger,
        onReload: @escaping () -> Void = {}, keys: @escaping () -> [KeyReload]
    ) {
        (self.keys, self.onReload) = (keys, onReload)
        self.signals = signals
        self.access = access
        self.logger = logger
        hasKeys = configuration.encryptionInUse != .off
        reloads =
            isManaged || configuration.keyFile != nil || configuration.tls != nil || configuration.usersFile != nil
    }

    /// Handles a signal that has arrived. Returns false if the process shall end.
    func goesOn() -> Bool {
        guard case .end(let signal) = signals.wait(milliseconds: 0) else { return true }
        guard signal == SIGHUP, reloads else { return false }
        reloadAccess(keysAreRead: !hasKeys || !keys().map { $0.reload() }.contains(false))
        return true
    }

    private func reloadAccess(keysAreRead: Bool) {
        let errors = access.reload()
        onReload()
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
