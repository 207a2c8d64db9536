// The TLS contexts of an admin address.
import NIOSSL
import TriremeConfiguration

package struct AdminTLS: Sendable {
    /// It verifies a client's certificate, and also accepts a client that shows none: the health checks are open.
    package let server: NIOSSLContext
    /// For asking other members, with this replica's own certificate as the client's. Nil where the host has no authority to trust.
    package let member: NIOSSLContext?
    /// Whether the server has to refuse a client without a certificate itself.
    package let needsCertificates: Bool

    /// - Parameter strict: from ``TLSFiles/serverContext(_:)``, so that RESP and the admin address show the same certificate.
    init(_ tls: Configuration.TLS, like strict: NIOSSLContext) throws(TriremeError) {
        needsCertificates = tls.clientAuthority != nil
        var settings = strict.configuration
        if needsCertificates { settings.certificateVerification = .optionalVerification }
        server = try TLSFiles.context(settings, certificate: tls.certificate, privateKey: tls.privateKey)
        member = try TLSFiles.clientContext(authority: tls.authority, identity: (tls.certificate, tls.privateKey))
    }
}
