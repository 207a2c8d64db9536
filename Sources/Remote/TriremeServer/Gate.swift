// Who gets in: TLS and users. Without the trait Encryption there are neither.
import Synchronization
import Trireme
import TriremeClientProtocol

#if Encryption
    import TriremeAccess
#endif

/// A client that was let in.
struct Caller: Sendable {
    var mayWrite: Bool = true
    var user: UserMark?
    /// False once its user was removed or changed.
    var isCurrent: @Sendable () -> Bool = { true }
}

enum Admission: Sendable {
    case admitted(Caller)
    case refused
    /// The secret was not checked.
    case busy
    case onlyHosts
    case otherHost(HostRestriction)
}

#if Encryption
    final class Gate: Sendable {
        let hosts: HostAdmission?
        let restriction: HostRestriction?
        private let access: Access
        private let least: Permission
        private let tls: Mutex<TLSContext?> = Mutex(nil)

        init(_ configuration: Configuration, onlyAdministrators: Bool = false, hosts: HostAdmission? = nil)
            throws(TriremeError)
        {
            (self.hosts, restriction) = (hosts, configuration.hostRestriction)
            (access, least) = (try Access(configuration), onlyAdministrators ? .administer : .read)
            try adoptCertificates()
        }

        var warnings: [String] { access.warnings }
        func makeTLS() -> TLSSession? { tls.withLock { $0 }?.session(server: nil) }

        func reload() throws(TriremeError) {
            let (before, errors) = (access.serverTLS, access.reload())
            if access.serverTLS !== before { try adoptCertificates() }
            if let error = errors.first { throw error }
        }
        private func adoptCertificates() throws(TriremeError) {
            try tls.withLock { (tls) throws(TriremeError) in
                if let model = access.serverTLS {
                    tls = try TLSContext(like: model, privateKey: access.tls?.privateKey)
                }
            }
        }

        /// - Returns: `nil` if the check takes time. Another thread then calls `later`.
        func check(user: [UInt8], secret: [UInt8], later: @escaping @Sendable (Admission) -> Void) -> Admission? {
            guard access.needsUsers else { return .admitted(Caller()) }
            guard !secret.isEmpty else { return .refused }
            return access.check(name: user.isEmpty ? Array(User.defaultName.utf8) : user, secret: secret) {
                later(self.admission($0))
            }
            .map(admission)
        }

        private func admission(_ verdict: Access.Verdict) -> Admission {
            switch verdict {
            case .admitted(let user) where user.permission < least: .refused
            case .admitted(let user):
                .admitted(
                    Caller(mayWrite: user.permission >= .write, user: .named(user.name)) { [access] in
                        access.isCurrent(user)
                    })
            case .refused: .refused
            case .busy: .busy
            }
        }
    }
#else
    final class Gate: Sendable {
        let hosts: HostAdmission?
        let restriction: HostRestriction?

        init(_ configuration: Configuration, onlyAdministrators: Bool = false, hosts: HostAdmission? = nil)
            throws(TriremeError)
        {
            (self.hosts, restriction) = (hosts, configuration.hostRestriction)
            guard configuration.tls == nil, configuration.usersFile == nil else {
                throw TriremeError(
                    .invalidConfiguration,
                    "listen: the configuration sets \(configuration.tls == nil ? "usersFile" : "tls"), which needs the trait Encryption: "
                        + "ask for traits: [\"Encryption\"] in Package.swift")
            }
        }

        var warnings: [String] { [] }
        func makeTLS() -> TLSSession? { nil }
        func reload() throws(TriremeError) {}
        func check(user: [UInt8], secret: [UInt8], later: @escaping @Sendable (Admission) -> Void) -> Admission? {
            .admitted(Caller())
        }
    }
#endif
