// What the RESP front end needs to know about users and TLS.
import NIOSSL
import Trireme
import TriremeAccess

/// `Access` describes the members. Tests put a slow check of their own in its place.
package protocol RespAccess: Sendable {
    var needsUsers: Bool { get }
    var serverTLS: NIOSSLContext? { get }
    var hostRestriction: HostRestriction? { get }
    func check(name: [UInt8], secret: [UInt8], later: @escaping @Sendable (Access.Verdict) -> Void) -> Access.Verdict?
    func isCurrent(_ user: User) -> Bool
    func onReload(_ observer: @escaping @Sendable () -> Void)
}

extension Access: RespAccess {}

/// Errors about users, in Redis's words where libraries compare them.
extension RespError {
    static let notAuthenticated: StaticString = "-NOAUTH Authentication required.\r\n"
    static let helloNotAuthenticated: StaticString =
        "-NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time\r\n"
    /// It quotes no argument, since that may be a misplaced secret.
    static let helloSyntax: StaticString =
        "-ERR Syntax error in HELLO option: the options are AUTH username password, and SETNAME name\r\n"
    static let busyWithSecrets: StaticString =
        "-TRYAGAIN this replica is checking too many secrets; yours was not checked\r\n"
    static let needsTLS: StaticString =
        "-ERR this port needs TLS: switch it on in the client, as redis-cli --tls does\r\n"
    static let fixedUsers: String =
        "-ERR only ACL WHOAMI is served: 'trireme user' lists and changes the users in their file\r\n"

    static func notPermitted(_ command: String, has: Permission, needs: Permission) -> String {
        "-NOPERM this user has no permissions to run the '\(command)' command: it may \(has.word), and the command needs \(needs.word)\r\n"
    }
}
