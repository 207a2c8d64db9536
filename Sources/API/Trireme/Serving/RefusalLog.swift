// What RESP, the admin address and the listener for remote clients log about the clients that they refuse.
import CTrireme
import Synchronization

/// Logs each kind once a minute at most, so that a client cannot fill the log.
package final class RefusalLog: Sendable {
    /// The raw value is the line in the log.
    package enum Kind: String, Sendable {
        case plaintext = "a client sent plaintext to a port with TLS: switch TLS on in the client"
        case unexpectedTLS = "a client sent TLS to a port without it: set tls in the cluster file"
        case handshake =
            "a TLS handshake failed: the client needs TLS 1.3, must trust the certificate, and needs one of its own if tls.clientAuthority is set"
        case noCertificate = "a client showed no certificate, and tls.clientAuthority is set"
        case otherHost = "a client on another host was refused"
        case wrongSecret = "a client gave a wrong name or secret"
        case busy = "a secret was not checked, since too many wait for a slow hash; generated secrets never wait"
        case notPermitted = "a user without the permission administer sent a command that needs it"
        case timeout = "a connection was closed, since it did not authenticate in time"
        case tooManyBytes = "a connection was closed, since it sent too much before it authenticated"
        case crowded = "a connection was closed to make room, since too many have not authenticated"
        case full = "a request was refused, since too many authenticated connections are open"
        case malformed = "a connection was closed, since it does not follow the client protocol"
        case unread = "a connection was closed, since all clients together have left too many replies unread"
        case unfinished = "a connection was closed, since it stopped within a large message"
        case noDescriptor =
            "no connection is accepted, since the process has no free descriptor: raise the limit of open files"
        case http = "a connection was closed, since it carries an HTTP request"
    }

    private static let intervalNanoseconds: UInt64 = 60_000_000_000

    private let source: String
    private let warn: @Sendable (String) -> Void
    private let notes: Mutex<[Kind: (loggedAt: UInt64, omitted: Int)]> = Mutex([:])

    /// - Parameter source: begins each line.
    package init(_ source: String, warn: @escaping @Sendable (String) -> Void) {
        self.source = source
        self.warn = warn
    }

    /// - Parameter detail: never a name that has not authenticated, since a client may have sent its secret as that.
    package func note(
        _ kind: Kind, from client: String?, detail: String? = nil, at now: UInt64 = trm_monotonic_nanoseconds()
    ) {
        let omitted = notes.withLock { notes -> Int? in
            let last = notes[kind]
            if let last, now < last.loggedAt + Self.intervalNanoseconds {
                notes[kind]?.omitted += 1
                return nil
            }
            notes[kind] = (now, 0)
            return last?.omitted ?? 0
        }
        guard let omitted else { return }
        let details = [
            "client \(client ?? "unknown")", detail, omitted > 0 ? "\(omitted) more since the last line" : nil,
        ]
        warn("\(source): \(kind.rawValue) (\(details.compactMap { $0 }.joined(separator: "; ")))")
    }
}
