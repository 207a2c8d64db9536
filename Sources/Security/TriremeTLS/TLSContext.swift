// TLS for connections that have no event loop.
import CTriremeCrypto
import NIOSSL
import TriremeConfiguration

/// The certificates of one end. It never changes, so threads may share it.
package final class TLSContext: @unchecked Sendable {
    /// Where Linux distributions keep the authorities that they trust.
    private static let systemAuthorities: [String] = [
        "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem",
    ]

    private let handle: OpaquePointer = trm_tls_context_new(
        TLSFiles.signatures.map(\.rawValue), TLSFiles.signatures.count)

    deinit { trm_tls_context_free(handle) }

    /// The same certificates and authorities as a context from ``TLSFiles``.
    ///
    /// - Parameter privateKey: its path. The library cannot hand an Ed25519 key out again.
    package init(like model: NIOSSLContext, privateKey: String?) throws(TriremeError) {
        let settings = model.configuration
        var isUsable = true
        for case .certificate(let certificate) in settings.certificateChain {
            isUsable = isUsable && add(try? certificate.toDERBytes(), with: trm_tls_context_add_certificate)
        }
        if case .privateKey(let key) = settings.privateKey {
            isUsable =
                isUsable
                && (add(try? key.derBytes, with: trm_tls_context_set_key)
                    || add(try? privateKey.map(TLSFiles.privateKeyText), with: trm_tls_context_set_key_text))
        }
        if case .certificates(let authorities) = settings.trustRoots {
            isUsable = isUsable && authorities.allSatisfy { add(try? $0.toDERBytes(), with: trm_tls_context_trust) }
        }
        guard isUsable else {
            throw TriremeError(
                .invalidConfiguration,
                "the certificates cannot be used for TLS: make them with an ECDSA P-256 or RSA key")
        }
    }

    /// For a client. Without `authority` it trusts those of the system.
    package convenience init(authority: String?, identity: (certificate: String, privateKey: String)?)
        throws(TriremeError)
    {
        let missing = TriremeError(
            .invalidConfiguration,
            "this host trusts no certificate authority: name the members' authority in tls.authority")
        guard let model = try TLSFiles.clientContext(authority: authority, identity: identity) else { throw missing }
        try self.init(like: model, privateKey: identity?.privateKey)
        guard authority != nil || Self.systemAuthorities.contains(where: { trm_tls_context_trust_file(handle, $0) })
        else {
            throw missing
        }
    }

    private func add(_ der: [UInt8]?, with call: (OpaquePointer, UnsafeRawPointer, Int) -> Bool) -> Bool {
        der.map { call(handle, $0, $0.count) } ?? false
    }

    /// - Parameter server: for a client, the name or address that the certificate must have.
    package func session(server: String?) -> TLSSession { TLSSession(trm_tls_new(handle, server)) }
}

/// One end of one connection.
package final class TLSSession {
    package enum Failure: Error {
        case closed
        case refused(TLSRefusal)
    }

    private let handle: OpaquePointer

    /// Whether both ends prove that they hold one of the cluster's keys.
    package let isKeyed: Bool

    fileprivate init(_ handle: OpaquePointer) { (self.handle, isKeyed) = (handle, false) }
    /// - Parameter keys: up to eight, each with a name of 8 characters and 32 bytes.
    package init(keys: [(name: String, bytes: [UInt8])], isServer: Bool) {
        let all = keys.flatMap { Array($0.name.utf8) + $0.bytes }
        precondition(all.count == keys.count * Int(TRM_TLS_KEY_NAME_BYTES + TRM_TLS_KEY_BYTES))
        (handle, isKeyed) = (trm_tls_new_keyed(all, keys.count, isServer), true)
    }
    deinit { trm_tls_free(handle) }

    package func received(_ encrypted: UnsafeRawPointer, count: Int) { trm_tls_received(handle, encrypted, count) }
    /// What waits for the socket.
    package var encryptedBytes: Int { trm_tls_encrypted_bytes(handle) }
    package func takeEncrypted(to: UnsafeMutableRawPointer, capacity: Int) -> Int {
        trm_tls_take_encrypted(handle, to, capacity)
    }

    /// Returns 0 while the peer has to send more.
    package func read(to: UnsafeMutableRawPointer, capacity: Int) throws(Failure) -> Int {
        try count(trm_tls_read(handle, to, Int32(capacity)))
    }
    /// Returns 0 during the handshake.
    package func write(_ plain: UnsafeRawPointer, count: Int) throws(Failure) -> Int {
        try self.count(trm_tls_write(handle, plain, Int32(count)))
    }

    private func count(_ result: Int32) throws(Failure) -> Int {
        guard result < 0 else { return Int(result) }
        guard result != TRM_TLS_CLOSED else { throw .closed }
        let reason = String(cString: trm_tls_failure(handle))
        switch Int(trm_tls_failure_kind(handle)) {
        case TRM_TLS_NO_COMMON_KEY: throw .refused(TLSRefusal(.noCommonKey, reason))
        case TRM_TLS_DATES: throw .refused(TLSRefusal(.dates, reason))
        case TRM_TLS_NO_ISSUER:
            throw .refused(
                TLSRefusal(.other, "\(reason), so no trusted authority has signed it: \(TLSFiles.chainAdvice)"))
        default: throw .refused(TLSRefusal(.other, reason))
        }
    }
}
