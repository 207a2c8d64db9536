// What `serve` reacts to: it reads the secret files again when they change, and at SIGHUP where there are any. All other signals end it.
import Glibc
import Logging
import Trireme
import TriremeAccess
import TriremeTerminal

final class ServeSignals {
    /// A refused certificate may begin to be valid. ◆ A refused key file is not tried again: a replica that hears no majority takes any.
    private static let retryInterval: Duration = .seconds(5)

    private let signals: SignalWatch
    private var changes: FileChanges
    private let access: Access
    private let logger: Logger
    private let reloads: Bool
    private let hasKeys: Bool
    private let keyFile: String?
    private let keys: () -> [KeyReload]
    private let onReload: () -> Void
    /// Set while the users or the certificates are refused.
    private var retryAt: ContinuousClock.Instant?

    /// - Parameters:
    ///   - isManaged: a service manager has started the process. Its "reload" must never end a replica.
    ///   - keys: of the replicas in this process.
    init(
        _ signals: SignalWatch, _ changes: FileChanges, _ configuration: Configuration, access: Access, isManaged: Bool,
        logger: Logger, onReload: @escaping () -> Void = {}, keys: @escaping () -> [KeyReload]
    ) {
        (self.signals, self.changes, self.access, self.logger) = (signals, changes, access, logger)
        (self.keys, self.onReload) = (keys, onReload)
        (hasKeys, keyFile) = (configuration.encryptionInUse != .off, configuration.keyFile)
        reloads = isManaged || !configuration.secretFiles.isEmpty
    }

    /// Handles a signal that has arrived, and files that have changed. Returns false if the process shall end.
    func goesOn() -> Bool {
        guard case .end(let signal) = signals.wait(milliseconds: 0) else {
            let changed: [String] = changes.take()
            if !changed.isEmpty {
                reload(
                    because: "a change of \(changed.joined(separator: " and ").printable)",
                    withKeys: changed.contains { $0 == keyFile })
            } else if let retryAt, .now >= retryAt, changes.isSettled {
                reload(because: "another try", withKeys: false, tellsRefusals: false)
            }
            return true
        }
        guard signal == SIGHUP, reloads else {
            logger.info("signal \(signal) has come, so this process stops")
            return false
        }
        changes.skip()
        reload(because: "SIGHUP", withKeys: true)
        return true
    }

    private func reload(because cause: String, withKeys: Bool, tellsRefusals: Bool = true) {
        // Several shards refuse one key file in the same words.
        var refusals: [String] =
            hasKeys && withKeys ? Set(keys().compactMap { $0.reload(because: cause) }).sorted() : []
        let errors: [TriremeError] = access.reload()
        refusals += errors.map { "\($0.message); what was read before stays in use" }
        onReload()
        retryAt = errors.isEmpty ? nil : .now + Self.retryInterval
        guard refusals.isEmpty || tellsRefusals else { return }
        for refusal in refusals { logger.error("\(cause): \(refusal)") }
        for warning in access.warnings { logger.warning("\(warning)") }
        let inUse = access.summary
        guard !inUse.isEmpty else {
            if !hasKeys {
                logger.info("\(cause): this replica has no file to read again; a changed cluster file needs a restart")
            }
            return
        }
        let files: String = hasKeys && !withKeys ? "files of users and TLS" : "files"
        let outcome = refusals.isEmpty ? "the \(files) were read again" : "not all \(files) could be read again"
        logger.info("\(cause): \(outcome); in use: \(inUse.joined(separator: " and "))")
    }
}

extension Configuration {
    /// The files that a running replica can read again.
    var secretFiles: [String] {
        let all: [String?] = [
            keyFile, usersFile, tls?.certificate, tls?.privateKey, tls?.authority, tls?.clientAuthority,
        ]
        return Set(all.compactMap(\.self)).sorted()
    }
}
