// How a reactor waits for its next turn: whether it polls, and for how long it sleeps. Pure: time is a value, in nanoseconds.
// Its durations describe the local CPU, and no member or disk.

/// Applies an ``IdleStrategy``, and remembers what that needs from one rest to the next.
public struct Idling: Sendable {
    public enum Rest: Sendable, Equatable {
        /// Begin the next turn at once.
        case skip
        /// Look for work until `until`, and let other threads run between two looks.
        case poll(until: UInt64)
        /// Sleep until work comes, or until `until`.
        case sleep(until: UInt64)
    }

    /// The longest sleep while commands flow. A processor that idles for longer wakes up slowly, with cold caches.
    /// Naps take a fifth off the median of `trireme bench --durability memory --rate 1000`; naps of 250 µs gained less than half as much.
    private static let napNanoseconds: UInt64 = 170_000
    /// Commands flow for so long after the last executed batch, so a lone command costs a dozen naps at most.
    private static let flowNanoseconds: UInt64 = 2_000_000
    /// The longest sleep, so that a missed deadline can never become a standstill.
    private static let sleepNanoseconds: UInt64 = 1_000_000_000

    private let strategy: IdleStrategy
    /// Until when the reactor polls after its last work; nil while it has not rested since.
    private var spinUntil: UInt64?
    private var budget = PollBudget()
    /// Whether the last poll for a decision found nothing, and no work has come since.
    private var hasPolledInVain = false

    public init(_ strategy: IdleStrategy) { self.strategy = strategy }

    /// - Parameters:
    ///   - due: when the engine wants its next turn at the latest.
    ///   - lightLoadAt: when it last executed a batch; nil if naps would not help it.
    public mutating func rest(now: UInt64, due: UInt64, lightLoadAt: UInt64?, expectsDecisionSoon: Bool) -> Rest {
        guard now < due else { return .skip }
        switch strategy {
        case .block: break
        case .spin: return .skip
        case .adaptive(let spin): if now < endOfSpin(spin, now: now) { return .skip }
        case .yielding(let spin):
            // A long poll is cut into short ones, because only a turn sees new clients, and room for replies.
            let end = min(due, now + PollBudget.pollNanoseconds)
            let spinEnd = endOfSpin(spin, now: now)
            if now < spinEnd { return .poll(until: min(end, spinEnd)) }
            guard budget.mayPoll(now: now) else { break }
            if expectsDecisionSoon, !hasPolledInVain { return .poll(until: end) }
            if let lightLoadAt, now < lightLoadAt + Self.flowNanoseconds {
                return .sleep(until: min(due, now + Self.napNanoseconds))
            }
        }
        return .sleep(until: min(due, now + Self.sleepNanoseconds))
    }

    /// Accounts for a poll. One that the strategy's own time covers is free.
    public mutating func polled(from start: UInt64, to end: UInt64, foundWork: Bool) {
        guard start >= spinUntil ?? 0, end > start else { return }
        budget.polled(from: start, to: end, foundWork: foundWork)
        hasPolledInVain = !foundWork
    }

    /// Work has come: the time of polling begins anew.
    public mutating func noteWork() {
        spinUntil = nil
        hasPolledInVain = false
    }

    private mutating func endOfSpin(_ spin: UInt64, now: UInt64) -> UInt64 {
        let end = spinUntil ?? now + spin
        spinUntil = end
        return end
    }
}
