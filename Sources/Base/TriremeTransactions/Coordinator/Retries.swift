// When a caller tries again after it has met a lock.

package struct Retries {
    /// Without a timeout, a caller waits so long for a lock.
    package static let lockTimeout: Duration = .seconds(10)
    private static let longestPause: Duration = .milliseconds(100)

    private let timeout: Duration?
    private let begin: ContinuousClock.Instant
    private var attemptBegin: ContinuousClock.Instant?
    private var attempts: Int = 0

    /// - Parameter elapsed: since the first attempt began.
    package init(timeout: Duration?, elapsed: Duration = .zero) {
        (self.timeout, begin) = (timeout.map { min(max(.zero, $0), .seconds(1 << 32)) }, Tasks.now - elapsed)
    }

    /// For the next attempt.
    package var timeLeft: Duration? { timeout.map { max(.zero, $0 - begin.duration(to: attemptBegin ?? begin)) } }

    package mutating func beginAttempt() { attemptBegin = Tasks.now }

    /// Until then a caller may wait in a queue, and still has time for one attempt.
    package var waitsUntil: ContinuousClock.Instant { begin + (timeout ?? Self.lockTimeout) * 0.85 }

    /// Returns whether to try again, without a pause.
    mutating func repeatAtOnce() -> Bool {
        let now = Tasks.now
        guard now + (attemptBegin ?? begin).duration(to: now) * 4 < waitsUntil, !Task.isCancelled else { return false }
        beginAttempt()
        return true
    }

    /// Sleeps for a random time that grows with each attempt, so that rivals do not meet again. Returns whether to try again.
    ///
    /// - Parameter hasQueued: the last attempt has waited in a queue, so its time says little about the next one's.
    package mutating func pause(hasQueued: Bool = false) async -> Bool {
        let (now, limit) = (Tasks.now, timeout ?? Self.lockTimeout)
        let last = min((attemptBegin ?? begin).duration(to: now), hasQueued ? Self.longestPause : limit)
        attempts += 1
        var dice = Tasks.Dice()
        let pause =
            min(last * (1 << min(attempts, 12)), max(last, Self.longestPause)) * Double.random(in: 0...1, using: &dice)
        // An attempt that runs out of time would turn "no effect" into "unknown".
        guard begin.duration(to: now) + pause + max(last * 4, limit / 10) < limit else { return false }
        try? await Tasks.sleep(for: pause)
        beginAttempt()
        return !Task.isCancelled
    }
}
