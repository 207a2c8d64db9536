// How clients and operators get in: TLS and users.

extension Configuration {
    /// The PEM files for TLS 1.3 at the RESP port, the admin address and a listener for clients. They need the package's trait `Encryption`.
    public struct TLS: Sendable, Equatable {
        /// The path of this member's certificate. Those of intermediate authorities follow it in the file.
        public var certificate: String
        /// The path of the certificate's key. The key must not be encrypted, and other users must not be able to read it.
        public var privateKey: String
        /// The path of the authorities that members and remote commands trust for servers. `nil`: those of the system.
        public var authority: String?
        /// The path of the authorities that sign the clients' certificates. `nil`: clients need no certificate.
        public var clientAuthority: String?

        /// Names the files, and reads none of them.
        public init(certificate: String, privateKey: String, authority: String? = nil, clientAuthority: String? = nil) {
            self.certificate = certificate
            self.privateKey = privateKey
            self.authority = authority
            self.clientAuthority = clientAuthority
        }

        /// The paths by their names in a cluster file.
        package var paths: [(name: String, path: String)] {
            [
                ("certificate", certificate), ("privateKey", privateKey), ("authority", authority),
                ("clientAuthority", clientAuthority),
            ].compactMap { (name: String, path: String?) in path.map { (name, $0) } }
        }
    }

    func validateAccess() throws(TriremeError) {
        if usersFile == "" {
            throw TriremeError(
                .invalidConfiguration, "usersFile is empty; the path of a file from trireme user add is needed")
        }
        if let missing = tls?.paths.first(where: \.path.isEmpty) {
            throw TriremeError(
                .invalidConfiguration, "tls.\(missing.name) is missing or empty; the path of a PEM file is needed")
        }
    }
}
