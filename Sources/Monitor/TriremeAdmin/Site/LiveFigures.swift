// What a replica did in the last seconds, and what keeps it from doing more. Pure.
import TriremeRuntime
import TriremeText

/// Everything that a replica had counted at a moment.
struct LiveSample: Sendable {
    var nanoseconds: UInt64
    var counters: [String: UInt64]
    var answers = TimeBuckets.Counts()
    var reads = TimeBuckets.Counts()
    var disk = TimeBuckets.Counts()

    subscript(name: String) -> UInt64 { counters[name] ?? 0 }
}

package struct LiveFigures: Sendable {
    package var executedPerSecond = 0.0
    package var ownPerSecond = 0.0
    package var answers = TimeBuckets.Counts()
    package var readsPerSecond = 0.0
    package var readRoundsPerSecond = 0.0
    package var reads = TimeBuckets.Counts()
    package var disk = TimeBuckets.Counts()
    /// Processors that the process kept busy.
    package var processors = 0.0
    /// Records that waited for the log, as a mean.
    package var waitingForLog = 0.0
    package var sentBytesPerSecond = 0.0
    /// Most that it sends, since the links take no more, or while it finds out what they take; 0: no limit.
    package var paceBytesPerSecond: UInt64 = 0
    /// Part of the reactor's turns that had something to do: one that polls instead of sleeping is always busy.
    package var workingTurns = 0.0
    /// Reactor and threads that execute.
    package var threads = 1

    package init() {}

    init(from earlier: LiveSample, to now: LiveSample) {
        let seconds = Double(now.nanoseconds &- earlier.nanoseconds) / 1e9
        guard seconds > 0 else { return }
        func counted(_ name: String) -> Double {
            now[name] >= earlier[name] ? Double(now[name] - earlier[name]) : 0
        }
        executedPerSecond = counted("executedCommands") / seconds
        ownPerSecond = counted("ownCommands") / seconds
        answers = now.answers - earlier.answers
        readsPerSecond = counted("readsAnswered") / seconds
        readRoundsPerSecond = counted("readRounds") / seconds
        reads = now.reads - earlier.reads
        disk = now.disk - earlier.disk
        processors = counted("cpuNanoseconds") / seconds / 1e9
        waitingForLog = counted("logQueueSum") / max(1, counted("turns"))
        sentBytesPerSecond = counted("bytesSent") / seconds
        paceBytesPerSecond = now["paceBytesPerSecond"]
        let working = Stage.allCases.filter { $0 != .tick && $0 != .kernel }.map { counted("\($0)Runs") }.max() ?? 0
        workingTurns = working / max(1, counted("turns"))
        threads = 1 + Int(clamping: now["executionThreads"])
    }

    /// Records that wait behind each other: the disk has not kept up.
    private static let manyRecords = 8.0
    private static let busy = 0.9

    /// The bottleneck, in one sentence. The figures cover some seconds, so they say nothing of a replica that has just stopped serving.
    package func binds(_ report: ReplicaReport) -> String {
        report.readiness == .ready ? binds : "It does not serve its clients at present."
    }

    /// The same of a replica that serves.
    package var binds: String {
        guard executedPerSecond + readsPerSecond >= 1 else { return "Nothing is asked of it." }
        if waitingForLog >= Self.manyRecords {
            return "The disk is the bottleneck: \(Format.significant(waitingForLog)) batches wait for the log."
        }
        if processors >= Self.busy * Double(threads), workingTurns >= 0.5 {
            return "Its CPUs are the bottleneck: it keeps \(Format.significant(processors)) of them busy."
        }
        if paceBytesPerSecond > 0, sentBytesPerSecond >= Self.busy * Double(paceBytesPerSecond) {
            return
                "The network is the bottleneck: the links allow it \(Format.significant(Double(paceBytesPerSecond) / 1e6)) MB/s."
        }
        return "No bottleneck: its clients ask for no more."
    }
}
