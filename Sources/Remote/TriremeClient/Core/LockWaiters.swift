// Requests that have met a lock, between two attempts. Pure.
import DequeModule
import TriremeBasics

/// The service has not executed such a request, so the next attempt is a new request with the same tag.
struct LockWaiters {
    struct Waiter {
        let tag: UInt64
        let bytes: [UInt8]
        let range: Int?
        let terms: RequestTerms
    }

    /// A nearby transaction's lock is usually gone within this time, so attempts follow each other at once until then.
    private static let eagerNanoseconds: UInt64 = 10_000_000
    private static let pauseNanoseconds: UInt64 = 25_000_000
    /// Each attempt of a command goes through the log. These two keep all waiters together below 20,000 attempts and 10 MB a second.
    private static let nanosecondsForAttempt: UInt64 = 50_000
    private static let nanosecondsForByte: UInt64 = 100

    private let timeout: UInt64
    private var eager: Deque<Waiter> = Deque()
    private var pausing: Deque<(until: UInt64, waiter: Waiter)> = Deque()
    /// Each attempt moves this time forward by its cost. A waiter that pauses is not due before it.
    private var spentUntil: UInt64 = 0
    private(set) var byteCount: Int = 0
    var count: Int { eager.count + pausing.count }

    init(_ settings: RemoteSettings) {
        timeout = min(settings.timeout ?? Retries.lockTimeout, Retries.lockTimeout).wholeNanoseconds
    }

    /// The terms of the next attempt, or `nil` for a request that does not wait, or has waited long enough.
    func nextTerms(after terms: RequestTerms, now: UInt64) -> RequestTerms? {
        var next = terms
        switch terms.atLock {
        case .fails: return nil
        case .waits: next.atLock = .hasWaited(since: now)
        case .hasWaited(let since): if now.elapsed(since: since) >= timeout { return nil }
        }
        return next
    }

    mutating func add(_ waiter: Waiter, now: UInt64) {
        byteCount += waiter.bytes.count
        spentUntil =
            max(now, spentUntil) + Self.nanosecondsForAttempt + Self.nanosecondsForByte * UInt64(waiter.bytes.count)
        if case .hasWaited(let since) = waiter.terms.atLock, spentUntil.elapsed(since: since) < Self.eagerNanoseconds {
            eager.append(waiter)
        } else {
            pausing.append((max(now + Self.pauseNanoseconds, spentUntil), waiter))
        }
    }

    /// Ends the pause of one waiter.
    mutating func hasten(tag: UInt64) {
        for _ in 0..<pausing.count {
            guard let next = pausing.popFirst() else { return }
            if next.waiter.tag == tag { eager.append(next.waiter) } else { pausing.append(next) }
        }
    }

    mutating func takeDue(at now: UInt64) -> Waiter? {
        let due = !pausing.isEmpty && pausing[0].until <= now ? pausing.popFirst()?.waiter : eager.popFirst()
        byteCount -= due?.bytes.count ?? 0
        return due
    }
}
