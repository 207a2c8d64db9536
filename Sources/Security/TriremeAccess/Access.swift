// The users and the certificate with which one process admits clients and operators.
import Glibc
import NIOSSL
import Synchronization
import TriremeConfiguration
@_exported import TriremeTLS

/// RESP and the admin address share one. A listener for remote clients has its own.
package final class Access: Sendable {
    package enum Verdict: Sendable, Equatable {
        case admitted(User)
        case refused
        /// Too many slow hashes wait. The secret may be right.
        case busy
    }

    private struct Loaded {
        var users: UserTable?
        var context: NIOSSLContext?
        var admin: AdminTLS?
        /// Names and addresses that only the certificate before the last reload lists.
        var lostNames: [String] = []
        var review: CertificateReview?
        var refusals: [TriremeError] = []
    }

    private let usersFile: String?
    package let tls: Configuration.TLS?
    /// `nil` where clients on other hosts are served.
    package let hostRestriction: HostRestriction?
    private let address: String?
    private let loaded: Mutex<Loaded>
    private let observers: Mutex<[@Sendable () -> Void]> = Mutex([])
    private let slowChecks: SlowChecks = SlowChecks()

    /// Reads the files that `usersFile` and `tls` name. Without those settings it reads nothing.
    ///
    /// - Parameter address: this member's, which its certificate should list.
    package convenience init(_ configuration: Configuration, address: String? = nil) throws(TriremeError) {
        try self.init(
            usersFile: configuration.usersFile, tls: configuration.tls, address: address,
            hostRestriction: configuration.hostRestriction)
    }

    package init(
        usersFile: String?, tls: Configuration.TLS?, address: String? = nil, hostRestriction: HostRestriction? = nil
    ) throws(TriremeError) {
        (self.address, self.hostRestriction) = (address, hostRestriction)
        self.usersFile = usersFile.map(absolute)
        self.tls = tls.map {
            Configuration.TLS(
                certificate: absolute($0.certificate), privateKey: absolute($0.privateKey),
                authority: $0.authority.map(absolute), clientAuthority: $0.clientAuthority.map(absolute))
        }
        var first = Loaded()
        if let usersFile { first.users = UserTable(try UsersFile(path: usersFile), after: nil) }
        if let tls { first.context = try TLSFiles.serverContext(tls) }
        if let tls, let context = first.context {
            first.admin = try AdminTLS(tls, like: context)
            first.review = CertificateReview(tls, context, leaf: Self.chain(of: context)[0], address: address)
        }
        loaded = Mutex(first)
    }

    package var needsUsers: Bool { usersFile != nil }
    /// TLS 1.3 only; the newest that was loaded.
    package var serverTLS: NIOSSLContext? { loaded.withLock { $0.context } }
    package var adminTLS: AdminTLS? { loaded.withLock { $0.admin } }
    private var users: UserTable? { loaded.withLock { $0.users } }

    /// False once a reload has removed or changed the user.
    package func isCurrent(_ user: User) -> Bool { users?.contains(user) ?? false }

    // MARK: Secrets

    /// Never blocks. A generated secret, and a chosen one that has matched before, are admitted at once.
    /// - Returns: nil if a slow hash is needed. Another thread then calls `later`.
    package func check(name: [UInt8], secret: [UInt8], later: @escaping @Sendable (Verdict) -> Void) -> Verdict? {
        guard let users, name.count <= User.nameBytesMaximum, secret.count <= SecretHash.secretBytesMaximum else {
            return .refused
        }
        if let user = users.matchFast(name: name, secret: secret) { return .admitted(user) }
        guard users.hasSlowHashes else { return .refused }
        let started = slowChecks.start(
            name: name, secret: secret, check: { self.matchSlowly(name: name, secret: secret) }, completion: later)
        return started ? nil : .busy
    }

    /// A reload may come before or during the hash. The newest users decide.
    private func matchSlowly(name: [UInt8], secret: [UInt8]) -> User? {
        while let table = users {
            let user = table.matchFast(name: name, secret: secret) ?? table.matchSlowly(name: name, secret: secret)
            if table === users { return user }
        }
        return nil
    }

    // MARK: Reloading

    /// Reads the files again. What cannot be read stays as it was.
    package func reload() -> [TriremeError] {
        var errors: [TriremeError] = []
        if let usersFile {
            do {
                let table = UserTable(try UsersFile(path: usersFile), after: users)
                loaded.withLock { $0.users = table }
            } catch { errors.append(error) }
        }
        if let tls {
            do {
                let context = try TLSFiles.serverContext(tls)
                let (old, new) = (chain, Self.chain(of: context))
                try TLSFiles.checkRenewal(of: old, by: new, in: tls.certificate, now: time(nil))
                let admin = try AdminTLS(tls, like: context)
                let lost = TLSFiles.names(of: old[0]).subtracting(TLSFiles.names(of: new[0])).sorted()
                let review = CertificateReview(tls, context, leaf: new[0], address: address)
                loaded.withLock { ($0.context, $0.admin, $0.lostNames, $0.review) = (context, admin, lost, review) }
            } catch { errors.append(error) }
        }
        loaded.withLock { $0.refusals = errors }
        for observer in observers.withLock({ $0 }) { observer() }
        return errors
    }

    /// Calls `observer` after each reload, on the thread that reloads.
    package func onReload(_ observer: @escaping @Sendable () -> Void) { observers.withLock { $0.append(observer) } }

    // MARK: For the log

    private var chain: [NIOSSLCertificate] { serverTLS.map(Self.chain) ?? [] }
    private static func chain(of context: NIOSSLContext) -> [NIOSSLCertificate] {
        context.configuration.certificateChain.compactMap {
            if case .certificate(let certificate) = $0 { certificate } else { nil }
        }
    }

    /// Until the earliest expiry in the chain; negative afterwards. Nil without TLS.
    package var certificateSecondsLeft: Int? { tls.map { _ in TLSFiles.validity(of: chain).end - time(nil) } }

    /// What is in use, such as "2 users". Empty without the settings.
    package var summary: [String] {
        var parts: [String] = []
        if let users { parts.append(users.count == 1 ? "1 user" : "\(users.count) users") }
        if let leaf = chain.first { parts.append("a certificate that expires on \(TLSFiles.date(leaf.notValidAfter))") }
        return parts
    }

    /// The files that the last reload has refused.
    package var refusals: [String] {
        loaded.withLock { $0.refusals }.map {
            "the last reload was refused, so what was read before stays in use: \($0.message)"
        }
    }

    /// Why clients refuse the certificate, now or within two weeks.
    package var certificateWarnings: [String] {
        guard let tls else { return [] }
        let dates = TLSFiles.warning(about: chain, in: tls.certificate, now: time(nil))
        return (dates.map { [$0] } ?? []) + (loaded.withLock { $0.review }?.warnings(now: time(nil)) ?? [])
    }

    /// What works badly with the files in use.
    package var warnings: [String] {
        var warnings: [String] = []
        if let usersFile, users?.count == 0 {
            warnings.append(
                "the users file \(usersFile.printable) has no user, so no client gets in: add one with trireme user add"
            )
        }
        if needsUsers, tls == nil {
            warnings.append(
                "usersFile is set and tls is not, so whoever can watch the network can read the users' secrets: set tls"
            )
        }
        warnings += certificateWarnings
        let lost = loaded.withLock { $0.lostNames }
        if let tls, !lost.isEmpty {
            warnings.append(
                "the certificate in \(tls.certificate.printable) no longer lists \(lost.joined(separator: ", ").printable), so clients that connect there refuse it: check that it is this member's"
            )
        }
        return warnings
    }
}
