// The large tables and the timers, without a replica.
import Foundation
import Trireme

private nonisolated(unsafe) var sink: Int = 0

/// The least of some runs, since other work only adds time.
@inline(__always) private func measure(_ row: String, operations: Int, _ body: () -> Int) {
    guard isWanted(row) else { return }
    let repeats: Int = max(1, 200_000 / operations)
    let times: [Double] = (0..<3).map { _ in
        let start: Double = nanoseconds(of: CLOCK_THREAD_CPUTIME_ID)
        for _ in 0..<repeats { sink &+= body() }
        return nanoseconds(of: CLOCK_THREAD_CPUTIME_ID) - start
    }
    report(row, (times.min() ?? 0) / Double(repeats * operations))
}

/// The longest call, while a copy is made from time to time as for a snapshot.
private func longestSet(of timers: [UInt64]) -> Double {
    var (growing, copy, longest): (Timers, Timers, Double) = (Timers(), Timers(), 0)
    for id in timers.indices {
        if id % 100_000 == 0 { copy = growing }
        let start: Double = nanoseconds(of: CLOCK_THREAD_CPUTIME_ID)
        growing.set(UInt64(id), at: timers[id])
        longest = max(longest, nanoseconds(of: CLOCK_THREAD_CPUTIME_ID) - start)
    }
    sink &+= copy.count
    return longest
}

func measureTables() {
    for count in [1_000, 50_000, 1_000_000] {
        let rows: [String] = ["iterate", "mapValues", "text-keys", "timers", "longest-timer"].map { "\($0):\(count)" }
        guard rows.contains(where: isWanted) else { continue }
        let table: LargeDictionary<Int, Int> = LargeDictionary(uniqueKeysWithValues: (0..<count).map { ($0, $0) })
        measure(rows[0], operations: count) { table.reduce(0) { $0 &+ $1.value } }
        measure(rows[1], operations: count) { table.mapValues { 2 &* $0 }.count }
        let texts: [String] = (0..<min(count, 50_000)).map { "customer/\($0)/balance" }.shuffled()
        let sorted = LargeSortedDictionary<String, Int>(uniqueKeysWithValues: texts.map { ($0, 1) })
        if texts.count == count { measure(rows[2], operations: count) { texts.reduce(0) { $0 &+ (sorted[$1] ?? 0) } } }
        let times: [UInt64] = (0..<UInt64(count)).shuffled()
        measure(rows[3], operations: count) {
            var timers: Timers = Timers()
            for id in times.indices { timers.set(UInt64(id), at: times[id]) }
            while timers.takeDue(at: .max) != nil {}
            return timers.count
        }
        if isWanted(rows[4]), count == 1_000_000 { report(rows[4], longestSet(of: times)) }
    }
}
