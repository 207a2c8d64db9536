// How clients and operators get in: TLS and users.

extension Configuration {
    /// What a client on another host needs. A replica always serves its own host, and answers health checks from any host.
    public enum ClientAccess: String, Sendable, CaseIterable {
        /// The client needs TLS, and a user or a client certificate. A replica without those settings serves only its own host.
        case protected
        /// The client needs a user, and may send its secret without TLS.
        case plaintext
        /// The client needs only what `usersFile` and `tls` ask for. Without them, whoever reaches a port can read and change the state.
        case open
    }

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

    /// `nil` where clients on other hosts are served.
    package var hostRestriction: HostRestriction? {
        if access == .open || tls?.clientAuthority != nil { return nil }
        guard usersFile != nil else { return .noUsers }
        return tls == nil && access == .protected ? .noTLS : nil
    }

    func validateAccess() throws(TriremeError) {
        if controlGroup == "" {
            throw TriremeError(.invalidConfiguration, "controlGroup is empty; the name or number of a group is needed")
        }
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

/// Why a replica serves only the clients on its own host.
package enum HostRestriction: Sendable {
    case noUsers
    case noTLS

    /// What a refused client is told.
    package var sentence: String {
        switch self {
        case .noUsers:
            #"this replica serves only its own host, since it has no users: set usersFile and tls in its cluster file, or "access": "open" if you trust the whole network"#
        case .noTLS:
            #"this replica serves only its own host, since its users' secrets would travel in plaintext: set tls in its cluster file, or "access": "plaintext" if you trust the whole network"#
        }
    }
}
