// Keeps the log from running full behind a snapshot (WritePace), and says when it is too small for the load.
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// How long a partial batch waits where the log is small, and for how long that goes on after the load has fallen.
    /// Both trade latency for room in the log, and wait for no answer.
    private static var packedNanoseconds: UInt64 { 10_000_000 }
    private static var packingNanoseconds: UInt64 { 60_000_000_000 }

    /// Where the log is small, batches are filled before they are sealed: a record takes whole pages, however little it holds, so the log
    /// lasts several times as long.
    var isPacking: Bool { now < snapshots.packsUntil }
    var sealAfterNanoseconds: UInt64 {
        isPacking ? max(settings.sealAfterNanoseconds, Self.packedNanoseconds) : settings.sealAfterNanoseconds
    }

    /// Each turn, before anything is sealed.
    mutating func considerPace() {
        guard log.device.isDurable else { return }
        if counters.turns % 16 == 0, logIsSmall { snapshots.packsUntil = now + Self.packingNanoseconds }
        guard snapshots.inFlight != nil else {
            snapshots.pace.rest(now: now, end: log.endOffset)
            core.reports.limitsRelease = false
            return
        }
        let blocks = expectedBlocks(since: snapshots.takenBefore)
        snapshots.pace.turn(
            now: now, free: log.freeBytes, blocksLeft: blocks - min(blocks, log.snapshotBlocks.durable),
            end: log.endOffset)
        release()
        let isBinding = snapshots.pace.isBinding(now: now)
        // What is kept for those who were away may be needed by nobody.
        if isBinding || logRunsShort, everybodyHasSnapshot { _ = giveUpPrevious() }
        if isBinding { tellSmallLog(blocks) }
    }

    /// Tells the others of their executed batches as fast as the log may grow, each in turn.
    private mutating func release() {
        guard core.reports.limitsRelease else { return }
        var isHeld = true
        while isHeld {
            isHeld = false
            for lane in 0..<settings.core.members where lane != settings.core.me.index {
                let executed = core.executor.cut[lane]
                if core.reports.releaseLimit[lane].generation != executed.generation {
                    core.reports.releaseLimit[lane] = executed
                }
                let told = core.reports.releaseLimit[lane].sequence
                guard told < executed.sequence else { continue }
                let cell = store.cell(ReplicaID(lane), executed.generation, told + 1)
                let bytes = roundedToPages(Limits.headerBytes + Int(cell?.pointee.batch.payloadBytes ?? 0))
                guard snapshots.pace.mayRelease(bytes: bytes) else { return }
                core.reports.releaseLimit[lane].sequence = told + 1
                isHeld = true
            }
        }
    }

    /// Of the next snapshot: what the durable one has, and what the state has likely gained since that was taken at `offset`.
    private func expectedBlocks(since offset: UInt64) -> UInt64 {
        let former = log.snapshotDescription?.lengthBytes ?? 0
        let (end, taken) =
            snapshots.inFlight == nil ? (log.endOffset, 0) : (snapshots.takenAt, snapshots.schedule.takenBytes)
        let length = snapshots.estimate.length(former: former, appended: end - min(end, offset), taken: taken)
        return length / UInt64(log.snapshotBlockBytes) + 1
    }
    /// What this load appends while the next snapshot is written.
    var bytesForNextSnapshot: UInt64 {
        snapshots.pace.bytesDuring(blocks: expectedBlocks(since: snapshots.takenAt))
    }
    /// Whether this load would fill the log before the next snapshot is durable, if that were not begun now.
    var snapshotIsLate: Bool { log.device.isDurable && log.freeBytes < bytesForNextSnapshot }
    /// Whether snapshots follow each other without a pause, or nearly so.
    var logIsSmall: Bool { log.usableBytes / 3 < bytesForNextSnapshot }

    /// Whether all members have executed what the durable snapshot covers.
    private var everybodyHasSnapshot: Bool {
        (0..<settings.core.members).allSatisfy {
            $0 == settings.core.me.index || core.status(of: ReplicaID($0)).pointee.executedSlot >= core.snapshot.slot
        }
    }

    private mutating func tellSmallLog(_ blocks: UInt64) {
        let wanted = snapshots.pace.bytesWanted(blocks: blocks)
        let segment = UInt64(log.geometry.segmentBytes)
        let segments = max(UInt64(log.geometry.segments) + 1, (wanted + segment - 1) / segment + 1)
        // The state grows, and so does what it wants; a little more is not worth a line.
        guard segments > snapshots.segmentsTold + snapshots.segmentsTold / 2 else { return }
        snapshots.segmentsTold = segments
        note(
            "log: clients wait a little for each command, since the log is small for a state of \(blocks * UInt64(log.snapshotBlockBytes) >> 20) MiB "
                + "under this load; set log.segments to \(segments) at each replica (now \(log.geometry.segments))")
    }
}
