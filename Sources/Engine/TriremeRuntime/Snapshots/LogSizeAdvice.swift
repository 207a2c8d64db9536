// Tells the operator how many segments the log needs for this state and this load (PROTOCOL §8). Pure.
import TriremeCore
import TriremeStorage

/// Each line names a size that suits the state, and that is larger than any size before it. So the last line is the one to follow.
package struct LogSizeAdvice {
    private let snapshotBytes: UInt64
    private var segmentsTold: UInt64 = 0

    package init(_ settings: EngineSettings) { snapshotBytes = settings.snapshotBytes }

    /// A snapshot has followed the one before it after `loggedBytes`.
    package mutating func noteSnapshot(stateBytes: UInt64, loggedBytes: UInt64, in log: LogGeometry) -> Sentence? {
        guard stateBytes >= LargeState.turnBytes, loggedBytes >= snapshotBytes / 2, stateBytes > snapshotBytes,
            let remedy = remedy(bytes: 3 * stateBytes, log)
        else { return nil }
        return
            "log: a snapshot of \(stateBytes >> 20) MiB follows every \(snapshotBytes >> 20) MiB of commands, since the log is small for this state; \(remedy)"
    }

    /// Writes wait for a snapshot. A log of `wantedBytes` would let them through.
    package mutating func noteSlowedWrites(stateBytes: UInt64, wantedBytes: UInt64, in log: LogGeometry) -> Sentence? {
        let segment = UInt64(log.segmentBytes)
        let forLoad = max(UInt64(log.segments) * segment, wantedBytes) + segment
        return remedy(bytes: max(forLoad, 3 * stateBytes), log).map {
            "log: clients wait a little for each command, since the log is small for this state under this load; \($0)"
        }
    }

    private mutating func remedy(bytes: UInt64, _ log: LogGeometry) -> Sentence? {
        let needed = (bytes + UInt64(log.segmentBytes) - 1) / UInt64(log.segmentBytes)
        // The state grows, and a little more is not worth a line.
        guard needed > max(UInt64(log.segments), segmentsTold + segmentsTold / 2) else { return nil }
        segmentsTold = needed
        return "set \(.segments) to \(needed) or more at each replica (now \(log.segments))"
            + (needed > 1_024
                ? "; beyond 4096 segments, or 1024 on a device, replace each member by one with a larger \(.segmentMebibytes)"
                : "")
    }
}
