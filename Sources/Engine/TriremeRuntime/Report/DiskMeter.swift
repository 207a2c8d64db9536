// How long a disk takes, seen from outside: from when something was handed to it until it says that it has it. Pure: time is a value, in
// nanoseconds.

package struct DiskMeter {
    /// A disk that has been idle for so long is no longer judged by its last write alone.
    private static var idleNanoseconds: UInt64 { 2_000_000_000 }

    /// Since when the disk has had what is being timed; `nil`: nothing is.
    private(set) var since: UInt64?
    private var smoothed: UInt64 = 0
    private var last: UInt64 = 0
    private var endedAt: UInt64 = 0
    /// ``smoothed`` without the last write.
    private var before: UInt64 = 0

    package init() {}

    package mutating func begin(now: UInt64) { since = now }
    /// Returns how long it took.
    @discardableResult package mutating func end(now: UInt64) -> UInt64 {
        guard let since else { return 0 }
        let took = now - min(now, since)
        // One quick write ends the report of a stall, since a quiet cluster may not write again for long.
        before = min(smoothed, 64 * took)
        smoothed = before == 0 ? took : before - before / 8 + took / 8
        (last, endedAt) = (took, now)
        self.since = nil
        return took
    }
    /// This replica did not run for so long, so it could not see the write end.
    mutating func notePause(_ nanoseconds: UInt64, now: UInt64) { since = since.map { min(now, $0 + nanoseconds) } }
    /// The disk has written something too quickly to be timed.
    mutating func noteQuickWrite() { (last, smoothed) = (0, before == 0 ? smoothed : min(smoothed, before)) }
    /// What is being timed will never be heard of again.
    mutating func forget() { since = nil }

    /// As of late; or how long the disk has stood still, where that is more.
    package func nanoseconds(now: UInt64) -> UInt64 {
        let isIdle = before > 0 && now > endedAt + Self.idleNanoseconds
        return max(isIdle ? min(smoothed, before) : smoothed, since.map { now - min(now, $0) } ?? 0)
    }
    /// What the next write will likely take. Timeouts need it as soon as a disk turns slow, so it is not smoothed.
    func expectedNanoseconds(now: UInt64) -> UInt64 { max(last, since.map { now - min(now, $0) } ?? 0) }
    /// Whether the disk writes at least half of the time.
    func isWriting(now: UInt64) -> Bool { since != nil || now <= endedAt + last }
}
