// Keeps changes of one kind from filling the log: five lines at once, then one a minute. Pure: time is a value, in nanoseconds.
import TriremeRuntime

/// An operator takes the last line about a subject for its present state. So the end of a logged trouble needs no turn, and a trouble
/// that was left out is logged later if it lasts.
struct LineLimit<Subject: Equatable> {
    private static var burst: Int { 5 }
    private static var refillNanoseconds: UInt64 { 60_000_000_000 }

    private var used: Int = 0
    private var refilledAt: UInt64 = 0
    private var leftOut: Int = 0
    /// The newest line of each subject that waits for its turn.
    private var waiting: [(subject: Subject, line: LogLine, since: UInt64)] = []

    mutating func add(_ line: LogLine, about subject: Subject, now: UInt64) {
        _ = withdraw(subject)
        waiting.append((subject, line, now))
    }

    /// The subject's trouble is over. Returns whether its line was still waiting, so that its end needs none.
    mutating func withdraw(_ subject: Subject) -> Bool {
        guard let index = waiting.firstIndex(where: { $0.subject == subject }) else { return false }
        waiting.remove(at: index)
        leftOut += 1
        return true
    }

    /// The next line whose turn has come.
    mutating func take(now: UInt64) -> LogLine? {
        guard let since = waiting.first?.since else { return nil }
        let earned = (now - min(now, refilledAt)) / Self.refillNanoseconds
        used -= min(used, Int(clamping: earned))
        if earned > 0 || used == 0 { refilledAt = now }
        guard used < Self.burst else { return nil }
        used += 1
        var line = waiting.removeFirst().line
        if now > since { line.sentence.append(" (\(durationText(nanoseconds: now - since)) ago)") }
        if leftOut > 0 {
            line.sentence.append(" (\(exchange(&leftOut, with: 0)) lines like this one were left out before it)")
        }
        return line
    }
}
