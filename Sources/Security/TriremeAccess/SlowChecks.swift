// Runs slow hashes one at a time, away from the event loops.
import Dispatch
import Glibc
import Synchronization
import TriremeEncryption

/// Equal attempts share one check, so a pool of connections costs one hash. Wrong secrets use at most half a processor.
final class SlowChecks: Sendable {
    typealias Completion = @Sendable (Access.Verdict) -> Void

    private static let attemptsMaximum: Int = 16
    private static let waitersMaximum: Int = 4_096

    private let queue: DispatchQueue = DispatchQueue(label: "trireme-secrets")
    private let key: [UInt8] = Cryptography.randomBytes(Cryptography.hashBytes)
    /// By a keyed hash of the attempt, so that the time of a lookup tells nothing of a secret.
    private let waiters: Mutex<[[UInt8]: [Completion]]> = Mutex([:])

    /// Returns false, and never calls `completion`, if too many wait.
    func start(
        name: [UInt8], secret: [UInt8], check: @escaping @Sendable () -> User?, completion: @escaping Completion
    ) -> Bool {
        let attempt = Cryptography.hmac(key: Cryptography.hmac(key: key, name), secret)
        return waiters.withLock { waiters in
            let isNew = waiters[attempt] == nil
            guard !isNew || waiters.count < Self.attemptsMaximum,
                waiters[attempt]?.count ?? 0 < Self.waitersMaximum
            else { return false }
            waiters[attempt, default: []].append(completion)
            if isNew { queue.async { self.run(attempt, check) } }
            return true
        }
    }

    private func run(_ attempt: [UInt8], _ check: () -> User?) {
        let start = ContinuousClock.now
        let user = check()
        let microseconds = max(0, start.duration(to: .now) / .microseconds(1))
        for completion in waiters.withLock({ $0.removeValue(forKey: attempt) }) ?? [] {
            completion(user.map(Access.Verdict.admitted) ?? .refused)
        }
        if user == nil { usleep(UInt32(min(microseconds, 999_999))) }
    }
}
