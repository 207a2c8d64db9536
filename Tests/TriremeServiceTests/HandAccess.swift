// Users without a file, whose slow checks end when a test says so.
import NIOSSL
import Trireme
import TriremeAccess
import TriremeRESP

/// The users `read`, `write` and `administer` may do that, and `default` may write. All have the secret `secret`.
final class HandAccess: RespAccess, @unchecked Sendable {
    let needsUsers: Bool = true
    var serverTLS: NIOSSLContext?
    var hostRestriction: HostRestriction?
    var isSlow: Bool = false
    var isBusy: Bool = false
    private var users: [User] = ["read", "write", "administer", "default"].map {
        UsersFile.Entry(name: $0, permission: Permission(word: $0) ?? .write, hash: SecretHash(of: [], rounds: 0)).user
    }
    private var checks: [() -> Void] = []
    private var observer: () -> Void = {}

    func harness(_ change: (inout RespConfiguration) -> Void = { _ in }) -> RespHarness {
        var configuration = RespConfiguration()
        configuration.access = self
        change(&configuration)
        return RespHarness(configuration)
    }

    func check(name: [UInt8], secret: [UInt8], later: @escaping @Sendable (Access.Verdict) -> Void) -> Access.Verdict? {
        guard !isBusy else { return .busy }
        let user = users.first { name.elementsEqual($0.name.utf8) && secret.elementsEqual("secret".utf8) }
        let verdict = user.map(Access.Verdict.admitted) ?? .refused
        guard isSlow else { return verdict }
        checks.append { later(verdict) }
        return nil
    }
    func isCurrent(_ user: User) -> Bool { users.contains(user) }
    func onReload(_ observer: @escaping @Sendable () -> Void) { self.observer = observer }

    /// Returns whether there were any.
    @discardableResult func finishChecks() -> Bool {
        let due = checks
        checks = []
        for finish in due { finish() }
        return !due.isEmpty
    }

    func remove(_ name: String) {
        users.removeAll { $0.name == name }
        observer()
    }
}
