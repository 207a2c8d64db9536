// A state machine whose snapshot throws: the replica warns, goes on, and tries again. The reactor's thread.
import TriremeCore

public struct SnapshotFailures {
    /// What those who wait for a snapshot need to know.
    public struct Report: Sendable, Equatable {
        public var count: UInt64 = 0
        /// Requests up to this one (``ShardRequests/askForSnapshot()``) are over, and the last of them have failed.
        public var lastRequest: UInt64 = 0
        public var sentence = ""
    }
    /// A snapshot that fails late costs as much as one that succeeds, so the pause grows.
    private static let pauseNanoseconds: ClosedRange<UInt64> = 1_000_000_000...8_000_000_000
    private static let repeatNanoseconds: UInt64 = 60_000_000_000

    private(set) var report = Report()
    private var pause: UInt64 = 0
    private var retryAt: UInt64 = 0
    private var toldAt: UInt64?
    private var newestRequest: UInt64 = 0

    /// The last snapshot threw.
    var isFailing: Bool { pause > 0 }
    func mayTry(now: UInt64) -> Bool { now >= retryAt }

    /// Whoever asks for a snapshot gets an attempt at once.
    mutating func note(request: UInt64) {
        if request != newestRequest { (newestRequest, retryAt) = (request, 0) }
    }

    /// Those who wait for a snapshot get none. Returns the newest request.
    mutating func failRequests() -> UInt64 {
        report.lastRequest = newestRequest
        return newestRequest
    }

    /// Returns a warning, if one is due.
    mutating func fail(_ error: any Error, slot: UInt64, now: UInt64) -> Sentence? {
        pause = min(max(2 * pause, Self.pauseNanoseconds.lowerBound), Self.pauseNanoseconds.upperBound)
        retryAt = now + pause
        report.count += 1
        report.sentence = "the state machine could not write its snapshot of slot \(slot): \(error)"
        if let toldAt, now - toldAt < Self.repeatNanoseconds { return nil }
        toldAt = now
        return
            "snapshot: \(report.sentence); the replica tries again, and refuses commands once its log is full: fix the state machine's snapshot"
    }

    /// Returns a line for the log where the snapshot before had failed.
    mutating func succeed(slot: UInt64) -> Sentence? {
        guard isFailing else { return nil }
        (pause, retryAt, toldAt) = (0, 0, nil)
        return "snapshot: the state machine has written that of slot \(slot), after the one before had failed"
    }
}
