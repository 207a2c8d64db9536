// Which site uses each range of one shard. It follows from the hosts' reports, and is not in snapshots: its loss only delays a move. Pure.
import TriremeConfiguration

/// A site wins a range with three quarters of its commands in both halves of a window.
struct UsageTable {
    /// With fewer commands in half a window, chance would often decide.
    private static let commandsMinimum: UInt64 = 30
    /// A range that has come stays for so many windows.
    private static let restWindows: UInt64 = 10

    private var halfBegin: UInt64?
    private var counts: [Int: [String: UInt64]] = [:]
    private var leaders: [Int: String] = [:]
    private var winners: [Int: String] = [:]
    private var arrivals: [Int: UInt64] = [:]

    /// By site.
    var wishes: [String: KeyRanges] {
        Dictionary(grouping: winners.keys) { winners[$0] ?? "" }.mapValues { KeyRanges($0) }
    }

    mutating func note(_ report: UsageReport, at now: UInt64, isOwn: (Int) -> Bool) {
        let (window, begin) = (report.windowMicroseconds, halfBegin ?? now)
        if now - min(now, begin) >= window / 2 {
            // Counts from before a silence say nothing of the present.
            if now - min(now, begin) >= window { counts = [:] }
            endHalf(restingSince: now - min(now, Self.restWindows &* window))
        }
        halfBegin = halfBegin ?? now
        for count in report.counts where count.range < KeyRange.count && isOwn(Int(count.range)) {
            counts[Int(count.range), default: [:]][report.site, default: 0] += UInt64(count.commands)
        }
    }

    private mutating func endHalf(restingSince time: UInt64) {
        let present = counts.compactMapValues { sites -> String? in
            let total = sites.values.reduce(0, +)
            return total < Self.commandsMinimum ? nil : sites.first { 4 * $0.value >= 3 * total }?.key
        }
        arrivals = arrivals.filter { $0.value >= time }
        winners = present.filter { leaders[$0.key] == $0.value && arrivals[$0.key] == nil }
        (leaders, counts, halfBegin) = (present, [:], nil)
    }

    mutating func noteMove(of ranges: KeyRanges, at now: UInt64) {
        for range in ranges.all {
            (counts[range], leaders[range], winners[range], arrivals[range]) = (nil, nil, nil, now)
        }
    }
}
