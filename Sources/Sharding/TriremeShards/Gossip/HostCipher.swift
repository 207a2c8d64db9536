// Protects what hosts send each other with the key of the members' datagrams (PROTOCOL §22). Any thread.
import Synchronization
import TriremeClientProtocol

#if Encryption
    import TriremeEncryption
#endif

package final class HostCipher: Sendable {
    /// A datagram's first byte.
    package enum Form: UInt8, Sendable {
        /// The sender's encryption is off.
        case keyless = 1
        /// The sender's encryption is `accept`, so it sends an encrypted copy, too.
        case plain
        case encrypted
    }

    let mode: Configuration.Encryption
    /// It rises whenever a secret goes. Connections from before may have used that one.
    let removals: Atomic<Int> = Atomic(0)

    package func wrap(_ message: [UInt8]) -> [[UInt8]] {
        switch mode {
        case .off: [[Form.keyless.rawValue] + message]
        case .accept: [[Form.plain.rawValue] + message, encrypt(message)]
        case .require: [encrypt(message)]
        }
    }

    package func unwrap(_ datagram: [UInt8]) -> (message: [UInt8], form: Form)? {
        guard let form = datagram.first.flatMap(Form.init) else { return nil }
        guard form == .encrypted else { return mode == .require ? nil : (Array(datagram.dropFirst()), form) }
        return decrypt(datagram).map { ($0, form) }
    }

    #if Encryption
        private static let purpose: String = "trireme hosts"
        private static let headerBytes: Int = 2 + 16
        private static let envelopeBytes: Int = Secret.byteCount + Cryptography.tagBytes

        private let path: String?
        private let secrets: Mutex<[Secret]>

        package init(_ configuration: Configuration) throws(TriremeError) {
            mode = configuration.encryptionInUse
            path = mode == .off ? nil : configuration.keyFile.map(absolute)
            secrets = Mutex(try path.map { (path) throws(TriremeError) in try KeyFile(path: path).secrets } ?? [])
        }

        /// Takes the secrets that the host's replicas hold, so that a rotation needs no step for the host. Without a replica it reads the file.
        ///
        /// - Returns: whether a secret has gone.
        func follow(_ replicas: some Collection<Replica>) -> Bool {
            guard let path else { return false }
            var held: [Secret] = replicas.isEmpty ? (try? KeyFile(path: path).secrets) ?? [] : []
            for case let secret as Secret in replicas.flatMap(\.host.secrets) where !held.contains(where: secret.isSame)
            {
                held.append(secret)
            }
            guard !held.isEmpty else { return false }
            let former = secrets.withLock { exchange(&$0, with: held.sorted { $0.number < $1.number }.suffix(8)) }
            guard former.contains(where: { !held.contains(where: $0.isSame) }) else { return false }
            removals.add(1, ordering: .sequentiallyConsistent)
            return true
        }

        /// `nil` without a key.
        package func session(isServer: Bool) -> TLSSession? {
            let keys = secrets.withLock { $0 }.map { ($0.fingerprint, $0.hmac(Array("\(Self.purpose) tls".utf8))) }
            return keys.isEmpty ? nil : TLSSession(keys: keys, isServer: isServer)
        }

        /// The message has a random key, which is encrypted under each secret. So any common secret will do.
        private func encrypt(_ message: [UInt8]) -> [UInt8] {
            let (secrets, key) = (secrets.withLock { $0 }, Cryptography.randomBytes(Secret.byteCount))
            let header =
                [Form.encrypted.rawValue, UInt8(secrets.count)] + Cryptography.randomBytes(Self.headerBytes - 2)
            return header + secrets.flatMap { $0.encrypted(key, salt: header, purpose: Self.purpose) }
                + Secret(number: 1, cipher: .chaCha, bytes: key).encrypted(message, salt: header, purpose: Self.purpose)
        }

        private func decrypt(_ datagram: [UInt8]) -> [UInt8]? {
            guard datagram.count > Self.headerBytes, datagram[1] <= 8 else { return nil }
            let (header, end) = (
                Array(datagram[..<Self.headerBytes]), Self.headerBytes + Int(datagram[1]) * Self.envelopeBytes
            )
            guard end < datagram.count else { return nil }
            for secret in secrets.withLock({ $0 }) {
                for start in stride(from: Self.headerBytes, to: end, by: Self.envelopeBytes) {
                    let envelope = datagram[start..<start + Self.envelopeBytes]
                    guard let key = secret.decrypted(envelope, salt: header, purpose: Self.purpose) else { continue }
                    return Secret(number: 1, cipher: .chaCha, bytes: key).decrypted(
                        datagram[end...], salt: header, purpose: Self.purpose)
                }
            }
            return nil
        }
    #else
        /// A replica refuses to start with a key file, and says why. A host without replicas then talks to nobody.
        package init(_ configuration: Configuration) throws(TriremeError) { mode = configuration.encryptionInUse }

        func follow(_ replicas: some Collection<Replica>) -> Bool { false }
        package func session(isServer: Bool) -> TLSSession? { nil }
        private func encrypt(_ message: [UInt8]) -> [UInt8] { [] }
        private func decrypt(_ datagram: [UInt8]) -> [UInt8]? { nil }
    #endif
}

#if Encryption
    /// For one message under each salt.
    extension Secret {
        func encrypted(_ bytes: [UInt8], salt: [UInt8], purpose: String) -> [UInt8] {
            var text = bytes + [UInt8](repeating: 0, count: Cryptography.tagBytes)
            text.withUnsafeMutableBytes {
                key(salt: salt, purpose: purpose).encrypt($0, nonce: 0, open: .init(start: nil, count: 0))
            }
            return text
        }
        func decrypted(_ bytes: ArraySlice<UInt8>, salt: [UInt8], purpose: String) -> [UInt8]? {
            var text = Array(bytes)
            let isWhole = text.withUnsafeMutableBytes {
                key(salt: salt, purpose: purpose).decrypt($0, nonce: 0, open: .init(start: nil, count: 0))
            }
            return isWhole ? text.dropLast(Cryptography.tagBytes) : nil
        }
    }
#endif
