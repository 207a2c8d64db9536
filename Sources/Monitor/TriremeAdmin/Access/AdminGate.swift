// Who gets in at an admin address: TLS, client certificates and users. Without the trait Encryption there are none of these.
import NIOCore
import Trireme
import TriremeCore

#if Encryption
    import NIOSSL
    import TriremeAccess
#endif

/// Somebody who has passed the gate, and may read.
package struct AdminCaller: Sendable {
    /// `nil` without a users file.
    package var name: String?
    var mayAdminister: Bool = false
    var credentials: BasicCredentials?
    #if Encryption
        fileprivate var user: User?
    #endif
}

package struct AdminGate: Sendable {
    enum Verdict: Sendable {
        case admitted(AdminCaller)
        /// With the line for the log, if the refusal is worth one.
        case refused(AdminAnswer, RefusalLog.Kind?)
    }

    private(set) var usesTLS: Bool = false
    private(set) var needsUsers: Bool = false
    private var restriction: HostRestriction?
    private(set) var refusals: RefusalLog = RefusalLog("admin") { _ in }
    #if Encryption
        private var access: Access?
    #endif

    /// Lets everybody in.
    package init() {}

    var isOpen: Bool { !usesTLS && !needsUsers }
    package var scheme: String { usesTLS ? "https" : "http" }

    /// Refuses a request from another host, where the replica serves only its own. Metrics stay open unless they need a user.
    func refusal(of peer: String?, at path: String) -> Verdict? {
        guard let restriction, path != "/metrics" || needsUsers, restriction.refuses(peer.flatMap { IPAddress($0) })
        else { return nil }
        return .refused(.text(restriction.sentence + "\n", status: 403), .otherHost)
    }
}

#if Encryption
    extension AdminGate {
        /// - Parameter warn: takes a line for the log, on any thread.
        package init(_ access: Access, warn: @escaping @Sendable (String) -> Void) {
            self.access = access
            refusals = RefusalLog("admin", warn: warn)
            usesTLS = access.adminTLS != nil
            needsUsers = access.needsUsers
            restriction = access.hostRestriction
        }
        /// For an embedded replica. It logs what works badly with the files, now and after each reload.
        init(_ configuration: Configuration, warn: @escaping @Sendable (String) -> Void) throws(TriremeError) {
            let access = try Access(configuration)
            self.init(access, warn: warn)
            access.warnings.forEach(warn)
            access.onReload { [weak access] in access?.warnings.forEach(warn) }
        }

        func reload() -> [TriremeError] { access?.reload() ?? [] }
        var certificateSecondsLeft: Int? { access?.certificateSecondsLeft }
        var troubles: (refusedFiles: Int, certificate: Int) {
            (access?.refusals.count ?? 0, access?.certificateWarnings.count ?? 0)
        }

        func noteFailedHandshake(_ error: any Error, from peer: String?) {
            if let reason = handshakeFailure(error) { refusals.note(.handshake, from: peer, detail: reason) }
        }

        /// Returns what ``isCurrent(tls:)`` takes.
        func addTLS(to pipeline: ChannelPipeline.SynchronousOperations) throws -> AnyObject? {
            guard let context = access?.adminTLS?.server else { return nil }
            try pipeline.addHandler(NIOSSLServerHandler(context: context))
            return context
        }
        func isCurrent(tls: AnyObject?) -> Bool { tls === access?.adminTLS?.server }
        func isCurrent(_ caller: AdminCaller) -> Bool { caller.user.map { access?.isCurrent($0) == true } ?? true }

        /// How this replica asks another member. Nil where it cannot verify any certificate.
        func client(for place: OtherMembers.Place) -> AdminClient? {
            let (host, port) = (place.address.host, Int(place.address.port))
            guard let tls = access?.adminTLS else { return AdminClient(host: host, port: port) }
            return tls.member.map {
                AdminClient(host: host, port: port, tls: $0, name: place.name, needsName: place.isLookedUp)
            }
        }

        /// Never blocks. It calls `finish` at once, or on another thread after a slow hash.
        func check(
            _ credentials: BasicCredentials?, hasCertificate: Bool, finish: @escaping @Sendable (Verdict) -> Void
        ) {
            guard hasCertificate || access?.adminTLS?.needsCertificates != true else {
                return finish(
                    .refused(
                        .text(AdminRefusal.needsCertificate.rawValue + " is needed here\n", status: 403), .noCertificate
                    ))
            }
            guard let access, needsUsers else { return finish(.admitted(AdminCaller())) }
            // A browser's first request has none.
            guard let credentials else {
                return finish(.refused(Self.challenge("a user's name and secret are needed here"), nil))
            }
            let checked: @Sendable (Access.Verdict) -> Void = { finish(Self.verdict($0, for: credentials)) }
            if let verdict = access.check(name: credentials.name, secret: credentials.secret, later: checked) {
                checked(verdict)
            }
        }

        private static func verdict(_ found: Access.Verdict, for credentials: BasicCredentials) -> Verdict {
            switch found {
            case .admitted(let user):
                .admitted(
                    AdminCaller(
                        name: user.name, mayAdminister: user.permission == .administer, credentials: credentials,
                        user: user))
            case .refused: .refused(challenge("the user's name or secret is wrong"), .wrongSecret)
            case .busy: .refused(.text("too many secrets wait for their check: try again later\n", status: 503), .busy)
            }
        }

        private static func challenge(_ sentence: String) -> AdminAnswer {
            AdminAnswer.text(sentence + "\n", status: 401).with(
                "WWW-Authenticate", #"Basic realm="Trireme", charset="UTF-8""#)
        }
    }
#else
    extension AdminGate {
        init(_ configuration: Configuration, warn: @escaping @Sendable (String) -> Void) throws(TriremeError) {
            guard configuration.tls == nil, configuration.usersFile == nil else {
                throw TriremeError(
                    .invalidConfiguration,
                    "\(.notForC("serveAdmin: "))the configuration sets \(configuration.tls == nil ? "usersFile" : "tls"), which needs the trait Encryption: ask for traits: [\"Admin\", \"Encryption\"] in Package.swift"
                )
            }
            (restriction, refusals) = (configuration.hostRestriction, RefusalLog("admin", warn: warn))
        }

        func reload() -> [TriremeError] { [] }
        var certificateSecondsLeft: Int? { nil }
        var troubles: (refusedFiles: Int, certificate: Int) { (0, 0) }
        func addTLS(to pipeline: ChannelPipeline.SynchronousOperations) throws -> AnyObject? { nil }
        func isCurrent(tls: AnyObject?) -> Bool { true }
        func isCurrent(_ caller: AdminCaller) -> Bool { true }
        func noteFailedHandshake(_ error: any Error, from peer: String?) {}
        func client(for place: OtherMembers.Place) -> AdminClient? {
            AdminClient(host: place.address.host, port: Int(place.address.port))
        }
        func check(
            _ credentials: BasicCredentials?, hasCertificate: Bool, finish: @escaping @Sendable (Verdict) -> Void
        ) {
            finish(.admitted(AdminCaller()))
        }
    }
#endif
