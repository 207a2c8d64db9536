// Notices that the decision of a lone command is overdue (PROTOCOL §3.4). Pure: time is a value, in nanoseconds.
import TriremeTransport

/// Under load the next cut or status shows that one was lost. After a lone command only the next heartbeat would, up to 5 ms later. So this
/// learns how long a decision takes, with its disk writes, and says when to ask.
struct TailProbe {
    /// After so many probes the cause is not a lost packet, and the usual timeouts take over.
    private static var probesMaximum: UInt64 { 3 }

    private var usual: AnswerTime = AnswerTime()
    private var wait: (since: UInt64, commitIndex: UInt64)?
    private var wasLate: Bool = false
    private var probes: UInt64 = 0
    private(set) var dueAt: UInt64 = .max

    /// Once in a turn. Returns whether to probe now.
    mutating func review(isWaiting: Bool, commitIndex: UInt64, now: UInt64) -> Bool {
        if let wait, commitIndex != wait.commitIndex || !isWaiting {
            // One late decision is probably a loss. Two in a row say that decisions take longer now.
            if commitIndex != wait.commitIndex, probes == 0 || wasLate { usual.noteCapped(now - wait.since) }
            wasLate = probes > 0
            (self.wait, dueAt) = (nil, .max)
        }
        guard isWaiting, wait == nil || now >= dueAt else { return false }
        probes = wait == nil ? 0 : probes + 1
        wait = wait ?? (now, commitIndex)
        dueAt = probes < Self.probesMaximum ? usual.timeout.map { now + $0 << probes } ?? .max : .max
        return probes > 0
    }
}
