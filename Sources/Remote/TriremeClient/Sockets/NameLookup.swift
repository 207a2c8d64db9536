// Looks a host name up on a thread of its own, since that may take seconds.
import Synchronization
import TriremeAwaits
import TriremeClientProtocol

final class NameLookup: Sendable {
    private let found: Mutex<Result<IPAddress, TriremeError>?> = Mutex(nil)

    /// - Parameter bell: rung when there is a result.
    init(_ host: String, prefersV6: Bool, bell: Bell) throws(TriremeError) {
        try detachThread(named: "trireme-lookup") { [self] in
            let result = Self.lookUp(host, prefersV6: prefersV6)
            found.withLock { $0 = result }
            bell.ring()
        }
    }

    var result: Result<IPAddress, TriremeError>? { found.withLock { $0 } }

    /// Of several addresses it takes any, so that all are tried in time.
    private static func lookUp(_ host: String, prefersV6: Bool) -> Result<IPAddress, TriremeError> {
        do { return .success(try IPAddress.all(of: host, prefersV6: prefersV6).shuffled()[0]) } catch {
            return .failure(TriremeError(.unavailable, "the name has no address (\(error.reason))"))
        }
    }
}
