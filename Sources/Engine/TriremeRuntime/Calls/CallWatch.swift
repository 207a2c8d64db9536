// Finds a call into the state machine that does not return. It runs beside the reactor, which may be the thread in that call.
import TriremeCore

/// Sees the same call at one look after another, so the threads that execute read no clock for it. One thread at a time.
public struct CallWatch {
    /// Shorter than ``Readiness/hungNanoseconds``, so that the better reason comes first.
    static let stuckNanoseconds: UInt64 = 1_500_000_000
    /// A longer gap between two looks is a pause of the whole process.
    private static let gapNanoseconds: UInt64 = 500_000_000
    /// A crash that repeats comes before the replica has served for so long.
    private static let provenNanoseconds: UInt64 = 5_000_000_000
    private static let repeatNanoseconds: UInt64 = 30_000_000_000
    /// The others may replace a sequencer that pauses for so long. Several looks must agree, since one may follow a pause of the process.
    private static let pause: (nanoseconds: UInt64, looks: Int) = (200_000_000, 2)

    private let notes: CallNotes
    private var seen = [(number: UInt64, nanoseconds: UInt64)](repeating: (0, 0), count: CallNotes.threads)
    private var lookedAt: UInt64?
    private var readyNanoseconds: UInt64 = 0
    private var toldAt: UInt64?
    private var pauseToldAt: UInt64?
    /// The call that has lasted longest at the last look, and at how many looks in a row it was seen again.
    private var longest: (call: StuckCall, looks: Int)?
    public private(set) var stuck: StuckCall?
    /// The longest that a call in progress was seen.
    public private(set) var longestNanoseconds: UInt64 = 0

    public init(_ notes: CallNotes) { self.notes = notes }

    public mutating func look(now: UInt64) {
        let passed = min(now.elapsed(since: lookedAt ?? now), Self.gapNanoseconds)
        lookedAt = now
        let looks = longest?.looks ?? 0
        (stuck, longest, longestNanoseconds) = (nil, nil, 0)
        for thread in seen.indices {
            let present = notes.record(ofThread: thread).present
            let isSame = present?.number == seen[thread].number
            seen[thread] = (present?.number ?? 0, isSame ? seen[thread].nanoseconds + passed : 0)
            guard let call = present?.call, seen[thread].nanoseconds > longestNanoseconds else { continue }
            longestNanoseconds = seen[thread].nanoseconds
            longest = (StuckCall(call: call, nanoseconds: longestNanoseconds), looks + 1)
            if longestNanoseconds >= Self.stuckNanoseconds { stuck = longest?.call }
        }
    }

    /// Looks, and leaves the result for `trireme status`. Returns a line for the log, if one is due.
    public mutating func review(now: UInt64, isReady: Bool) -> LogLine? {
        let (former, paused) = (stuck, longest)
        if isReady { readyNanoseconds += min(now.elapsed(since: lookedAt ?? now), Self.gapNanoseconds) }
        if readyNanoseconds >= Self.provenNanoseconds { notes.stopCopying() }
        look(now: now)
        guard stuck != nil || former != nil else {
            return paused.flatMap { tell(of: $0.call, looks: $0.looks, now: now) }
        }
        for (thread, call) in seen.enumerated() {
            notes.record(ofThread: thread).stuckNanoseconds =
                call.nanoseconds >= Self.stuckNanoseconds ? call.nanoseconds : 0
        }
        guard let stuck else {
            toldAt = nil
            // ``Agents`` tells how long its calls took.
            guard former?.call.kind != .agent else { return nil }
            return former.map {
                .info(
                    "state machine: it has returned from \($0.call.text), after \(durationText(nanoseconds: $0.nanoseconds))"
                )
            }
        }
        if let toldAt, now.elapsed(since: toldAt) < Self.repeatNanoseconds { return nil }
        toldAt = now
        return .warning(
            "\(stuck.call.subject): this replica is not ready, since \(stuck.sentence); look for an endless loop, a lock or I/O in it"
        )
    }

    /// Tells of a call that was too short to count as stuck, once it has returned.
    private mutating func tell(of pause: StuckCall, looks: Int, now: UInt64) -> LogLine? {
        guard pause.call.kind != .agent, longestNanoseconds < pause.nanoseconds,
            pause.nanoseconds >= Self.pause.nanoseconds,
            looks >= Self.pause.looks,
            pauseToldAt.map({ now.elapsed(since: $0) >= Self.repeatNanoseconds }) != false
        else { return nil }
        pauseToldAt = now
        return .warning(
            "state machine: execution has paused for at least \(durationText(nanoseconds: pause.nanoseconds)) in \(pause.call.text), which is no "
                + "fault of disk or network; keep a large typed state in a LargeDictionary, and each command short")
    }
}
