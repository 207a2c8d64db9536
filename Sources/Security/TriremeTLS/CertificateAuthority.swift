// Makes an authority, or reads one, and signs members' certificates with it. Only the operator's commands use it.
import CTriremeCrypto
import Glibc
import NIOSSL
import TriremeConfiguration

package struct CertificateAuthority {
    /// A certificate and its private key, both as PEM text.
    package struct Identity {
        package let certificate: String
        package let privateKey: String
    }

    private static let daySeconds: time_t = 86_400
    private static let authorityDays: time_t = 3_650
    /// Apple's systems refuse a server's certificate that lasts more than 825 days.
    private static let memberDays: time_t = 730

    private let der: [UInt8]
    private let privateKey: String
    /// A certificate begins a day early, so that a client whose clock is slow accepts it at once.
    private let start: time_t
    /// When the certificates that it signs expire. They never outlast the authority.
    package let end: time_t

    private init(_ certificate: NIOSSLCertificate, der: [UInt8], privateKey: String, now: time_t) {
        (self.der, self.privateKey) = (der, privateKey)
        start = now - Self.daySeconds
        end = min(now + Self.memberDays * Self.daySeconds, certificate.notValidAfter)
    }

    /// A new authority, and what to store of it.
    ///
    /// - Parameter name: at most 64 bytes. Clients that trust several authorities tell them apart by it.
    package static func make(name: String, now: time_t) throws -> (CertificateAuthority, Identity) {
        precondition((1...64).contains(name.utf8.count))
        let key = take(trm_private_key_new())
        let text = take(trm_authority_new(key, name, Int64(now - daySeconds), Int64(now + authorityDays * daySeconds)))
        let certificate = try NIOSSLCertificate(bytes: Array(text.utf8), format: .pem)
        return (
            CertificateAuthority(certificate, der: try certificate.toDERBytes(), privateKey: key, now: now),
            Identity(certificate: text, privateKey: key)
        )
    }

    /// Reads an authority. While one authority replaces another, the file has both, and the key decides.
    package init(certificate path: String, privateKey keyPath: String, now: time_t) throws(TriremeError) {
        let certificates = try TLSFiles.certificates(path)
        // This call explains what is wrong with a key.
        _ = try TLSFiles.privateKey(keyPath)
        let key = String(decoding: try TLSFiles.privateKeyText(keyPath), as: UTF8.self)
        for certificate in certificates.sorted(by: { $0.notValidAfter > $1.notValidAfter }) {
            guard let der = try? certificate.toDERBytes(), trm_authority_has_key(der, der.count, key) else { continue }
            guard now < certificate.notValidAfter else {
                throw TriremeError(
                    .invalidConfiguration,
                    "the authority in \(path.printable) expired on \(TLSFiles.date(certificate.notValidAfter)): check this host's clock, "
                        + "or replace the authority as docs/operating/security.md shows")
            }
            self.init(certificate, der: der, privateKey: key, now: now)
            return
        }
        throw TriremeError(
            .invalidConfiguration,
            "\(path.printable) has no authority whose key is \(keyPath.printable): take both files from the folder that trireme init wrote"
        )
    }

    /// A new key, and a certificate that lists these IP addresses and host names.
    package func issue(for names: [String]) throws(TriremeError) -> Identity {
        // A comma in a name would add another one to the list.
        precondition(!names.isEmpty && names.allSatisfy { IPAddress($0) != nil || HostName.isValid($0) })
        let list = names.map { (IPAddress($0) == nil ? "DNS:" : "IP:") + $0 }.joined(separator: ",")
        let (key, subject) = (Self.take(trm_private_key_new()), String("Trireme member \(names[0])".prefix(64)))
        guard let text = trm_certificate_new(key, subject, list, Int64(start), Int64(end), der, der.count, privateKey)
        else {
            throw TriremeError(
                .invalidConfiguration, "the authority cannot sign: use one with an ECDSA, Ed25519 or RSA key")
        }
        return Identity(certificate: Self.take(text), privateKey: key)
    }

    private static func take(_ text: UnsafeMutablePointer<CChar>) -> String {
        defer { free(text) }
        return String(cString: text)
    }
}
