// AUTH and ACL, and the check of each command against the user's permission.
import NIOCore
import NIOSSL
import TriremeAccess

/// Who a connection is. Without users and TLS it never changes.
struct RespLogin {
    /// Commands need a check: the connection has not authenticated, or its user may not administer.
    fileprivate(set) var isRestricted: Bool = false
    /// The connection counts toward `connectionsMaximum`.
    fileprivate(set) var hasPlace: Bool = true
    fileprivate(set) var user: User?
    fileprivate(set) var limiter: RespGuard?
    fileprivate(set) var awaitsHandshake: Bool = false
    fileprivate var attempts: Int = 0
    fileprivate var peer: SocketAddress?

    var isLoggedOut: Bool { isRestricted && user == nil }
    var userName: String { user?.name ?? (isRestricted ? "" : User.defaultName) }
}

extension RespConnection {
    var needsUsers: Bool { loop.admission?.access.needsUsers ?? false }

    /// Before the connection is added to its channel.
    func awaitAdmission(_ limiter: RespGuard, peer: SocketAddress?) {
        login = RespLogin(isRestricted: needsUsers, hasPlace: false, limiter: limiter, peer: peer)
        login.awaitsHandshake = loop.admission?.hasTLS ?? false
    }

    // MARK: Permissions

    /// Answers the command in the parser if the connection may not run it. Returns whether it has.
    @inline(never)
    func refusesCommand() -> Bool {
        let found = loop.table.find(argument(0))
        let isValid = found?.takes(argumentCount) ?? false
        guard let user = login.user else { return refusesBeforeLogin(found?.verb, isValid: isValid) }
        // The caller refuses what is not valid.
        guard let found, isValid, found.permission > user.permission else { return false }
        let lower = argumentCount > 1 ? RespSpec.permission(of: found.verb, subcommand: word(1)) : nil
        let needed = lower ?? found.permission
        guard needed > user.permission else { return false }
        return refuseWhole(Array(RespError.notPermitted(found.spec.name, has: user.permission, needs: needed).utf8))
    }

    private func refusesBeforeLogin(_ verb: RespVerb?, isValid: Bool) -> Bool {
        guard countAttempt() else {
            reply(RespError.notAuthenticated)
            return true
        }
        if verb == .auth || verb == .hello || verb == .quit || verb == .reset { return false }
        return !isValid && isHTTP ? refuseHTTP() : refuse(RespError.notAuthenticated)
    }

    /// Returns false, and ends the connection, after too many.
    private func countAttempt() -> Bool {
        login.attempts += 1
        guard loop.admission?.policy.allows(attempts: login.attempts) == false else { return true }
        ending.stopTakingCommands()
        return false
    }

    // MARK: AUTH

    func authenticate() {
        guard argumentCount <= 3 else { return reply(RespError.syntax) }
        guard argumentCount == 3 || needsUsers else { return reply(RespError.noPassword) }
        logIn(
            name: argumentCount == 3 ? Array(argument(1)) : Array(User.defaultName.utf8),
            secret: Array(argument(argumentCount - 1))
        ) { self.reply("+OK\r\n" as StaticString) }
    }

    /// Replies with an error, or calls `succeed`, which replies. That may be later, when the parser holds another command.
    func logIn(name: [UInt8], secret: [UInt8], succeed: @escaping () -> Void) {
        guard needsUsers, let admission = loop.admission else {
            // As a Redis without a password: its only user takes any.
            return name.elementsEqual(User.defaultName.utf8) ? succeed() : reply(RespError.wrongPassword)
        }
        // The commands that are queued were checked for the present user.
        guard !isGathering else { return refuseSubcommand(Array(RespError.notInTransaction.utf8)) }
        let verdict = admission.check(name: name, secret: secret, id: id) { verdict in
            self.isPaused = false
            guard !self.isClosed else { return }
            self.finishLogin(verdict, admission, succeed)
            self.resume()
        }
        if let verdict { finishLogin(verdict, admission, succeed) } else { isPaused = true }
    }

    private func finishLogin(_ verdict: Access.Verdict, _ admission: RespAdmission, _ succeed: () -> Void) {
        // A reload may have come while the verdict was in flight.
        guard case .admitted(let user) = verdict, admission.access.isCurrent(user) else {
            admission.note(verdict == .busy ? .busy : .wrongSecret, from: login.peer)
            if login.user != nil { _ = countAttempt() }
            return reply(verdict == .busy ? RespError.busyWithSecrets : RespError.wrongPassword)
        }
        guard admit() else { return }
        login.user = user
        login.isRestricted = user.permission < .administer
        login.attempts = 0
        succeed()
    }

    /// Takes one of the places of admitted clients, or ends the connection.
    private func admit() -> Bool {
        guard login.hasPlace || loop.takePlace() else {
            replyAndEnd(RespError.tooManyClients)
            return false
        }
        login.hasPlace = true
        login.limiter?.lift()
        return true
    }

    /// The connection has the bounds of a new one again.
    func logOut() {
        guard needsUsers else { return }
        login.user = nil
        login.isRestricted = true
        login.limiter?.restrict()
    }

    /// After a reload. Commands that are in flight get their replies, except a WAIT, which may never end.
    func endIfUserChanged() {
        guard let user = login.user, loop.admission?.access.isCurrent(user) == false else { return }
        (login.user, login.isRestricted) = (nil, true)
        login.limiter?.closeAfterTimeout()
        ending.stopTakingCommands()
        stopWaiting()
        resume()
    }

    func accessControlList() {
        guard word(1) == RespOption.whoami else { return refuseSubcommand(Array(RespError.fixedUsers.utf8)) }
        guard argumentCount == 2 else { return refuseSubcommand(Array(RespError.wrongArity("acl|whoami").utf8)) }
        reply { $0.bulk(login.userName) }
    }

    // MARK: TLS

    func completeHandshake() {
        login.awaitsHandshake = false
        if !needsUsers, !admit() { resume() }
    }

    /// Logs a failed handshake. Returns whether the connection goes on.
    func survives(_ error: any Error) -> Bool {
        // The client has shut its sending side without TLS's alert. A command that is cut short is not executed.
        if case NIOSSLError.uncleanShutdown = error { return true }
        if let reason = handshakeFailure(error) { loop.admission?.note(.handshake, from: login.peer, detail: reason) }
        return false
    }
}
