// Whether tasks are quick enough to share one thread. Pure: times are nanoseconds.

/// Swift's pool costs some microseconds for each task, and has a thread for each core. So tasks that compute for much longer are better off there.
package struct TaskPace {
    private static var jobNanoseconds: UInt64 { 10_000 }
    /// For cold caches, and for a system call or two.
    private static var slackNanoseconds: UInt64 { 50_000 }
    /// Slow tasks get at most about a twentieth of the time on the runner's thread, to find out whether they still are slow.
    private static var pauseFactor: UInt64 { 20 }
    private static var pauseNanosecondsMaximum: UInt64 { 100_000_000 }

    private var last: (count: Int, at: UInt64) = (0, 0)
    /// One slow stretch may only mean that the thread has lost its processor.
    private var slowNanoseconds: UInt64?
    private var pausedUntil: UInt64 = 0

    package init() {}

    /// Whether the clock is read after so many jobs. It is read after the last one too.
    @inline(__always) package static func isTimed(_ count: Int) -> Bool { count <= 2 || count % 16 == 0 || count == 4 }

    /// Returns whether the runner may run jobs now.
    package mutating func begin(now: UInt64) -> Bool {
        last = (0, now)
        return now >= pausedUntil
    }

    /// The runner has run so many jobs since ``begin(now:)``. Returns whether it may go on.
    package mutating func note(_ count: Int, now: UInt64) -> Bool {
        let before: (count: Int, at: UInt64) = exchange(&last, with: (count, now))
        let took: UInt64 = now - before.at
        return note(
            took: took, isSlow: took > Self.slackNanoseconds + UInt64(count - before.count) * Self.jobNanoseconds,
            now: now)
    }

    /// A job has kept its thread until the loop got another one.
    package mutating func noteBlocked(now: UInt64) { _ = note(took: now - min(now, last.at), isSlow: true, now: now) }

    private mutating func note(took: UInt64, isSlow: Bool, now: UInt64) -> Bool {
        guard let earlier = exchange(&slowNanoseconds, with: isSlow ? took : nil), isSlow else { return true }
        pausedUntil = now + min(Self.pauseFactor * min(earlier, took), Self.pauseNanosecondsMaximum)
        return false
    }
}
