// The retrying mix: clients with sessions, deadlines, timers and large commands, beside the plain ones (PROTOCOL §16).
import TriremeCore
import TriremeRuntime

package struct SessionLoad: Sendable {
    package var callers = 3
    /// Typical time between two actions of one caller.
    package var intervalNanoseconds: UInt64 = 2_000_000
    package var limits = SessionLimits(sessions: 64, replyBytes: 1_024, keptBytes: 1 << 20)
    /// One command in so many is larger than a batch.
    package var largeEvery: UInt64 = 16
    /// Of each replica's state. Each start draws how many workers execute them.
    package var partitions = 1
    /// If not, the run is an upgrade, and envelopes are refused at first.
    package var startsNewest = true
    /// Of the events that each replica keeps; `nil`: the state machine emits none. Events need a state of one partition.
    var eventBytes: Int?
    package init() {}
}

/// What the callers and the checker have met.
package struct SessionCounts: Sendable {
    package var executed = 0
    /// Copies that were sent to another replica than the one before.
    package var retries = 0
    /// Replies to a command that had one already.
    package var duplicates = 0
    package var droppedReplies = 0
    package var retiredNumbers = 0
    package var expiredCommands = 0
    package var expiredSessions = 0
    package var closedSessions = 0
    /// Outcomes that told of a session's end, and openings beyond the limit.
    package var tooLate = 0
    package var tooMany = 0
    package var timers = 0
    package var largeCommands = 0
    /// Large commands whose first pieces came with a snapshot.
    package var restoredPieces = 0
    package var restoredSessions = 0
}

extension Scenario {
    /// The run that a seed of the retrying mix stands for: one of the standard, returning or combined mix, with callers added.
    package static func retrying(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x7265_7472_7921, seed))
        var s: Scenario
        switch random.below(4) {
        case 0: s = .returning(seed: seed)
        case 1: s = .combined(seed: seed)
        default:
            s = .standard(seed: seed)
            s.mix = .retrying
            s.faults += [.crash, .handOver].filter { !s.faults.contains($0) }
            (s.settleNanoseconds, s.finalCommands) = (60_000_000, 6)
        }
        s.replay = "--mix retrying"
        s.drawSessions(&random)
        return s
    }

    /// Adds callers.
    mutating func drawSessions(_ random: inout CoreRandom) {
        // After a clock that was years ahead, a timer would wait for years.
        wallClockOffsets = wallClockOffsets.map { $0 % 20_000 }
        workload.intervalNanoseconds = max(workload.intervalNanoseconds, 3_000_000)
        // Where faults never pause, few commands are executed.
        faultIntervalNanoseconds *= random.pick([1, 3])
        var load = SessionLoad()
        load.callers = random.between(2, 4)
        load.intervalNanoseconds = healAtNanoseconds / random.pick([80, 250])
        load.limits.sessions = random.pick([3, 64, 64])
        load.limits.replyBytes = random.pick([40, 1_024])
        load.limits.keptBytes = random.pick([800, 1 << 20])
        load.largeEvery = random.pick([4, 10, 40])
        load.partitions = random.pick([1, 1, 2, 5])
        load.startsNewest = isVolatile || random.below(4) > 0
        workload.sessions = load
    }
}
