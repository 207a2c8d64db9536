// When a lane's reads are due, and how long they took. The thread of the lane's clients; nothing is allocated after start.
import Trireme

/// How a benchmark's reads are served.
package enum BenchReadPath: String, Codable, Sendable {
    /// As linearizable reads, which share rounds of echoes.
    case rounds
    /// As commands, for comparison.
    case log
}

/// The schedule of one lane's reads. It relies on their outcomes coming in the order of submission.
///
/// Closed loop: reads keep their share beside the commands, and latency counts from submission. Open loop: reads have intended times of
/// their own, and latency counts from those.
package final class ReadLoad {
    private struct Sent {
        var at: UInt64
        /// The number of the read after its last one.
        var end: UInt64
    }
    /// Submissions in flight at most. A power of two.
    private static let ring = 1_024
    /// In a closed loop, commands wait while so many reads are due.
    private static let backlogMaximum: UInt64 = 4_096

    let queries: any LoadSource
    /// The length of every answer.
    let answerBytes: Int
    private let page: BenchPage
    private let offset: Double
    private let latencies: LatencyRecorder
    private let watch: ExecutionWatch
    private let sent: UnsafeMutablePointer<Sent>
    @exclusivity(unchecked) private var firstSent = 0
    @exclusivity(unchecked) private var endSent = 0
    @exclusivity(unchecked) private var percent: UInt64 = 0
    /// Nanoseconds between two intended times; 0 in a closed loop.
    @exclusivity(unchecked) private var interval = 0.0
    /// Reads of the present load that were submitted, and those that have an outcome.
    @exclusivity(unchecked) private var issued: UInt64 = 0
    @exclusivity(unchecked) private var settled: UInt64 = 0

    /// - Parameter offset: as ``LoadPlan/offset``.
    package init(page: BenchPage, queries: any LoadSource, answerBytes: Int, offset: Double) {
        self.page = page
        self.queries = queries
        self.answerBytes = answerBytes
        self.offset = offset
        latencies = page.readLatencies
        watch = ExecutionWatch(page)
        sent = .allocate(capacity: Self.ring)
        sent.initialize(repeating: Sent(at: 0, end: 0), count: Self.ring)
    }
    deinit { sent.deallocate() }

    package var outstanding: Int { Int(issued - settled) }
    /// The present load has no commands.
    var isAlone: Bool { percent == 100 }

    /// A new load begins. No read may be outstanding.
    package func begin() {
        percent = min(100, page.readPercent)
        interval = page.readsPerSecond > 0 ? 1e9 / page.readsPerSecond : 0
        (issued, settled) = (0, 0)
    }

    private func intended(_ number: UInt64) -> UInt64 { page.intended(number, every: interval, offset: offset) }
    /// Reads that a closed loop lacks for its share, after so many commands.
    private func owed(commands: UInt64) -> UInt64 { isAlone ? .max : commands * percent / (100 - percent) - issued }

    /// Whether the lane may submit further commands.
    package func allowsCommands(after commands: UInt64) -> Bool {
        !isAlone && (interval > 0 || owed(commands: commands) < Self.backlogMaximum)
    }
    /// How many reads to submit now, after so many commands of the present load.
    package func due(now: UInt64, commands: UInt64) -> Int {
        let start = page.startNanoseconds
        guard now >= start, endSent - firstSent < Self.ring else { return 0 }
        guard interval > 0 else { return Int(clamping: owed(commands: commands)) }
        let count = UInt64(max(0, Double(now - start) / interval - offset + 1))
        // The rounding of the division may put the last one a nanosecond into the future.
        let reached = count > issued && intended(count - 1) > now ? count - 1 : count
        return Int(reached - min(reached, issued))
    }
    /// When the next read of an open loop is due; `UInt64.max` in a closed loop.
    var nextIntended: UInt64 { interval > 0 ? intended(issued) : .max }

    package func noteSent(_ count: Int, now: UInt64) {
        guard count > 0 else { return }
        issued += UInt64(count)
        guard interval == 0 else { return }
        sent[endSent & (Self.ring - 1)] = Sent(at: now, end: issued)
        endSent += 1
    }

    /// The oldest reads have their outcome. Refused ones are not measured.
    package func noteOutcomes(_ count: Int, areAnswered: Bool, now: UInt64) {
        guard count > 0 else { return }
        let end = settled + UInt64(count)
        precondition(end <= issued, "a read has an outcome and was never submitted")
        if interval > 0, areAnswered {
            latencies.record(from: now - min(now, intended(settled)), every: interval, count: count)
        }
        while interval == 0, settled < end {
            let oldest = sent[firstSent & (Self.ring - 1)]
            let reached = min(end, oldest.end)
            if areAnswered { latencies.record(nanoseconds: now - min(now, oldest.at), count: reached - settled) }
            if reached == oldest.end { firstSent += 1 }
            settled = reached
        }
        settled = end
        guard areAnswered else { return }
        page.readsAnswered += UInt64(count)
        // No batch is executed, so the answers show that the replica has not stalled.
        if isAlone { watch.note() }
    }

    /// An answer had another length than ``answerBytes``.
    func noteWrongAnswer() { page.hasWrongAnswer = true }
}
