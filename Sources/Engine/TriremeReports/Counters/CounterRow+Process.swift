// The counters of the reactor and its process.
import CTrireme
import TriremeRuntime
import TriremeStorage

extension CounterRow {
    static let turns: [CounterRow] = [
        CounterRow("elections", "Times that this replica tried to become the sequencer.") { $0.engine.elections },
        CounterRow("turns", "Turns of the reactor's loop.") { $0.engine.turns },
        CounterRow("waits", "System calls in which the reactor was allowed to sleep.") { $0.ring.waits },
        CounterRow("enterCalls", "System calls for I/O: io_uring_enter, or those of epoll and threads.") {
            $0.ring.enter_calls
        },
        CounterRow("submissions", "I/O operations handed to the kernel.") { $0.ring.submitted },
        CounterRow("statusesSent", "Status messages sent.") { $0.engine.statusesSent },
        CounterRow("proposalsSent", "Proposals sent as the sequencer, or in a fast or rotating round.") {
            $0.engine.proposalsSent
        },
        CounterRow("refusedByOverload", "Commands and reads that were refused because they would have waited too long.")
        {
            $0.refusedByOverload
        },
    ]
    static let process: [CounterRow] = [
        CounterRow("residentBytes", "Resident memory of the process.", .gauge) { $0.residentBytes },
        CounterRow("configuredBytes", "Memory that the settings ask for as buffers.", .gauge) { $0.configuredBytes },
        CounterRow("cpuNanoseconds", "CPU time of the process.") { $0.cpuNanoseconds },
    ]
    static let system: [CounterRow] = [
        CounterRow("systemCalls", "System calls of the reactor's thread.") {
            $0.ring.enter_calls &+ $0.systemCalls
        },
        CounterRow(
            "sparedCalls", "System calls that the reactor avoided by reading memory that it shares with the kernel."
        ) { $0.ring.spared_calls },
        CounterRow("completions", "I/O operations that the kernel has completed.") { $0.ring.completed },
        CounterRow("fixedWrites", "Writes from memory that is registered with the kernel.") { $0.ring.fixed_writes },
        CounterRow("plainWrites", "Writes from memory that is not registered with the kernel.") {
            $0.ring.plain_writes
        },
        CounterRow("logWrites", "Writes to the log.") { $0.log.writes },
        CounterRow("logBytesWritten", "Bytes written to the log.") { $0.log.bytes },
        CounterRow("logBatchesWritten", "Batches written to the log.") { $0.log.batches },
        CounterRow("logWritesPeak", "Most writes to the log that were in flight at once.", .peak) {
            $0.log.inFlightPeak
        },
        CounterRow("pollNanoseconds", "Time in which the reactor polled and had no work.") { $0.pollNanoseconds },
        CounterRow("timedTurns", "Turns of the reactor in which its stages were timed: one of 32.") {
            $0.stages.timedTurns
        },
        CounterRow("completionsPeak", "Most I/O completions that the reactor found at once.", .peak) {
            $0.stages.completionsPeak
        },
        CounterRow("submissionsPeak", "Most I/O operations that the reactor handed to the kernel at once.", .peak) {
            $0.stages.submissionsPeak
        },
        CounterRow("windowSum", "Own batches in flight, summed over all turns of the reactor.") { $0.stages.windowSum },
        CounterRow("logQueueSum", "Records that wait for the log, summed over all turns of the reactor.") {
            $0.stages.logQueueSum
        },
    ]
    static let stages: [CounterRow] =
        Stage.allCases.flatMap { stage in
            [
                CounterRow("\(stage)Runs", "Turns in which the reactor's stage \"\(stage)\" had work.") {
                    $0.stages.runs[stage.rawValue]
                },
                CounterRow("\(stage)Work", "Work of the reactor's stage \"\(stage)\": \(stage.unit).") {
                    $0.stages.work[stage.rawValue]
                },
                CounterRow(
                    "\(stage)TimedNanoseconds", "Time of the reactor's stage \"\(stage)\" in the turns that were timed."
                ) {
                    $0.stages.timedNanoseconds[stage.rawValue]
                },
            ]
        }
}
