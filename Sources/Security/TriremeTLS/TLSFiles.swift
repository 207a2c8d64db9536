// Reads certificates and private keys, and says what is wrong with them.
import Glibc
import NIOSSL
import TriremeConfiguration

package enum TLSFiles {
    private static let warningDays: Int = 14
    /// What a peer may sign with, on every port. The library's defaults lack P-521 and Ed25519.
    static let signatures: [SignatureAlgorithm] = [
        .ecdsaSecp256R1Sha256, .ecdsaSecp384R1Sha384, .ecdsaSecp521R1Sha512, .ed25519, .rsaPssRsaeSha256,
        .rsaPssRsaeSha384,
        .rsaPssRsaeSha512, .rsaPkcs1Sha256, .rsaPkcs1Sha384, .rsaPkcs1Sha512, .rsaPkcs1Sha1,
    ]
    /// Follows the words that no trusted authority has signed a certificate.
    static let chainAdvice: String =
        "trust the root and not only an intermediate authority, and put intermediates after the certificate"
    private static let layoutAdvice: String =
        "copy the file again, with each BEGIN and END on a line of its own and nothing before it"

    /// TLS 1.3 only. With a `clientAuthority`, a client needs a certificate from it.
    package static func serverContext(_ tls: Configuration.TLS) throws(TriremeError) -> NIOSSLContext {
        var settings = TLSConfiguration.makeServerConfiguration(
            certificateChain: try certificates(tls.certificate).map { .certificate($0) },
            privateKey: .privateKey(try privateKey(tls.privateKey)))
        if let authority = tls.clientAuthority {
            settings.certificateVerification = .noHostnameVerification
            settings.trustRoots = .certificates(try certificates(authority))
        }
        return try context(settings, certificate: tls.certificate, privateKey: tls.privateKey)
    }

    /// TLS 1.3 only. It verifies the server's name or address.
    /// - Parameters:
    ///   - authority: nil for the authorities that the system trusts.
    ///   - identity: the paths of what the client shows to a server that asks for a certificate.
    /// - Returns: nil without `authority` on a host that has no system authorities.
    package static func clientContext(
        authority: String?, identity: (certificate: String, privateKey: String)?
    ) throws(TriremeError) -> NIOSSLContext? {
        var settings = TLSConfiguration.makeClientConfiguration()
        if let authority { settings.trustRoots = .certificates(try certificates(authority)) }
        if let identity {
            settings.certificateChain = try certificates(identity.certificate).map { .certificate($0) }
            settings.privateKey = .privateKey(try privateKey(identity.privateKey))
        }
        do {
            return try context(
                settings, certificate: identity?.certificate ?? authority ?? "", privateKey: identity?.privateKey ?? "")
        } catch {
            guard authority == nil, (try? NIOSSLContext(configuration: .makeClientConfiguration())) == nil else {
                throw error
            }
            return nil
        }
    }

    package static func context(
        _ settings: TLSConfiguration, certificate: String, privateKey: String
    ) throws(TriremeError) -> NIOSSLContext {
        var settings = settings
        settings.minimumTLSVersion = .tlsv13
        settings.verifySignatureAlgorithms = signatures
        // A peer that does not answer the closing alert keeps its connection so long.
        settings.shutdownTimeout = .seconds(1)
        do {
            return try NIOSSLContext(configuration: settings)
        } catch NIOSSLError.failedToLoadPrivateKey {
            throw keyFile(privateKey).refusal(
                "does not belong to the first certificate in \(certificate.printable): name the key that the certificate was made for, and put that certificate before those of its authorities"
            )
        } catch {
            throw certificateFile(certificate).refusal(
                "cannot be used for TLS (\(error)): make one with an ECDSA P-256 or RSA key")
        }
    }

    /// The certificates of a PEM file, at least one.
    package static func certificates(_ path: String) throws(TriremeError) -> [NIOSSLCertificate] {
        let text = try certificateFile(path).read(isPublic: true)
        guard text.contains("-----BEGIN CERTIFICATE-----") else {
            let problem =
                if (try? NIOSSLCertificate.fromDERFile(path)) != nil {
                    "is in DER format, and PEM is needed: convert it with openssl x509 -inform der -in FILE -out NEW"
                } else if text.contains("CERTIFICATE REQUEST-----") {
                    "holds a request for a certificate: name the certificate that the authority made from it"
                } else if text.contains("PRIVATE KEY-----") {
                    "holds a private key and no certificate: check that the two paths are not swapped"
                } else {
                    "holds no certificate: a PEM file with a line BEGIN CERTIFICATE is needed"
                }
            throw certificateFile(path).refusal(problem)
        }
        guard let found = try? NIOSSLCertificate.fromPEMBytes(Array(text.utf8)),
            found.count == text.ranges(of: "-----BEGIN CERTIFICATE-----").count
        else {
            throw certificateFile(path).refusal("holds a certificate that is damaged or cut short: \(layoutAdvice)")
        }
        return found
    }

    package static func privateKey(_ path: String) throws(TriremeError) -> NIOSSLPrivateKey {
        let file = keyFile(path)
        let text = try file.read()
        guard text.contains("PRIVATE KEY-----") else {
            throw file.refusal(
                text.contains("CERTIFICATE-----")
                    ? "holds a certificate and no private key: check that the two paths are not swapped"
                    : "is not in PEM format: if it is DER, convert it with openssl pkey -inform der -in FILE -out NEW")
        }
        guard !text.contains("BEGIN ENCRYPTED"), !text.contains("Proc-Type: 4,ENCRYPTED") else {
            throw file.refusal(
                "is encrypted, and Trireme cannot ask for a passphrase: decrypt it with openssl pkey -in FILE -out NEW")
        }
        guard let key = try? NIOSSLPrivateKey(bytes: Array(text.utf8), format: .pem) else {
            throw file.refusal("is damaged, or is not an ECDSA or RSA key for TLS: \(layoutAdvice)")
        }
        return key
    }

    static func privateKeyText(_ path: String) throws(TriremeError) -> [UInt8] { Array(try keyFile(path).read().utf8) }

    /// When all certificates of a chain are valid.
    package static func validity(of chain: [NIOSSLCertificate]) -> (start: time_t, end: time_t) {
        (chain.map(\.notValidBefore).max() ?? .min, chain.map(\.notValidAfter).min() ?? .max)
    }

    /// Refuses to replace a valid chain by one that is not valid now.
    package static func checkRenewal(
        of old: [NIOSSLCertificate], by new: [NIOSSLCertificate], in path: String, now: time_t
    ) throws(TriremeError) {
        let (old, new) = (validity(of: old), validity(of: new))
        guard old.start <= now, now <= old.end else { return }
        guard now <= new.end else {
            throw certificateFile(path).refusal("has a certificate that expired on \(date(new.end)): renew that one")
        }
        guard new.start <= now else {
            throw certificateFile(path).refusal(
                "is not valid before \(date(new.start)), and this host's clock says \(date(now)): correct the clock, or try again then"
            )
        }
    }

    /// The host names, in lower case, and the addresses that a certificate is for.
    package static func names(of certificate: NIOSSLCertificate) -> Set<String> {
        Set(
            certificate._subjectAlternativeNames().compactMap { name in
                switch name.nameType {
                case .dnsName: String(decoding: name.contents, as: UTF8.self).lowercased()
                case .ipAddress where [4, 16].contains(name.contents.count): "\(IPAddress(bytes: Array(name.contents)))"
                default: nil
                }
            })
    }

    /// A warning if clients refuse a certificate of the file for its dates, or soon will.
    package static func warning(about chain: [NIOSSLCertificate], in path: String, now: time_t) -> String? {
        let (start, end) = validity(of: chain)
        let subject = "a certificate in \(path.printable)"
        let renew = "renew it, and have the replica read it again (trireme serve does that at SIGHUP)"
        if end < now { return "\(subject) expired on \(date(end)), so clients refuse it: \(renew)" }
        if start > now {
            return "\(subject) is not valid before \(date(start)), so clients refuse it: check the clocks"
        }
        return end < now + warningDays * 86_400 ? "\(subject) expires on \(date(end)): \(renew)" : nil
    }

    package static func date(_ time: time_t) -> String { calendarText(unix: time, format: "%F %R UTC") }

    private static func certificateFile(_ path: String) -> SecretFile {
        SecretFile(
            path, kind: "the certificate file",
            remedy: "name a PEM file; docs/operating/security.md shows how to make one")
    }
    private static func keyFile(_ path: String) -> SecretFile {
        SecretFile(path, kind: "the private key", remedy: "name the PEM file with the key of the certificate")
    }
}
