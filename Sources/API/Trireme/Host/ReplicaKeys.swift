// A replica's key file: read at the start, and again on request.
import TriremeTransport

#if Encryption
    import TriremeEncryption
#endif

struct ReplicaKeys: Sendable {
    let ring: KeyRing
    private let path: String

    /// Nil where encryption is off.
    init?(_ configuration: Configuration) throws(TriremeError) {
        guard configuration.encryptionInUse != .off, let path = configuration.keyFile else { return nil }
        #if Encryption
            ring = try KeyFile(path: path).ring(isRequired: configuration.encryptionInUse == .require)
            self.path = absolute(path)
        #else
            throw TriremeError(
                .invalidConfiguration,
                "keyFile is set, and this program was built without the trait Encryption: add it to the dependency on trireme in Package.swift, as traits: [\"Encryption\"]"
            )
        #endif
    }

    /// Returns a line for the log.
    func reload() throws(TriremeError) -> String {
        #if Encryption
            var isTaken = false
            defer { ring.isFileRefused = !isTaken }
            let file = try KeyFile(path: path)
            guard ring.replace(by: file.secrets) else {
                throw TriremeError(
                    .invalidConfiguration,
                    "the key file \(path.printable) has no secret that most members hold, so it was not taken: put the old secret's line back until every member holds the new one; a restart with this file would cut the replica off"
                )
            }
            isTaken = true
            return "encryption: read the key file again; it holds "
                + file.secrets.map { "\($0) (fingerprint \($0.fingerprint))" }.joined(separator: ", ")
        #else
            preconditionFailure("keys without the trait")
        #endif
    }
}

extension Replica {
    /// Reads ``Configuration/keyFile`` again. The replica holds its secrets, and no others, a moment later.
    ///
    /// To rotate the key, add a secret to every member's file and call this there. Then remove the old secret in the same way.
    ///
    /// - Throws: `invalidConfiguration` when encryption is off, when the file cannot be used, or when it would cut this replica off from
    ///   most members. The replica then keeps the secrets that it had.
    public func reloadKeys() throws(TriremeError) { try host.reloadKeys() }
}
