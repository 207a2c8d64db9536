// Keeps the log from running full behind a snapshot (WritePace), and says when it is too small for the load.
import TriremeCore
import TriremeStorage

struct LogPace {
    /// How long a partial batch waits where the log is small, and for how long that goes on after the snapshot.
    /// Both trade latency for room in the log, and wait for no answer.
    private static var packedNanoseconds: UInt64 { 10_000_000 }
    private static var packingNanoseconds: UInt64 { 3_000_000_000 }

    var writes = WritePace()
    private let me: Int
    private var packsUntil: UInt64 = 0
    var advice: LogSizeAdvice

    init(_ settings: EngineSettings) {
        (me, advice) = (settings.core.me.index, LogSizeAdvice(settings))
    }

    /// Where the log is small, batches are filled before they are sealed: a record takes whole pages, however little it holds, so the log
    /// lasts several times as long.
    func isPacking(now: UInt64) -> Bool { now < packsUntil }
    mutating func pack(now: UInt64) { packsUntil = now + Self.packingNanoseconds }
    func sealAfter(_ setting: UInt64, now: UInt64) -> UInt64 {
        isPacking(now: now) ? max(setting, Self.packedNanoseconds) : setting
    }

    /// Each turn while a snapshot of about so many blocks is written.
    ///
    /// - Parameter isOutgrown: whether the state has outgrown every estimate. The room is then spread over twice the time so far, so that it
    ///   lasts for a state of any size.
    mutating func turn<Device: StorageDevice & ~Copyable>(
        blocks: UInt64, isOutgrown: Bool, room: SnapshotRoom, now: UInt64, store: borrowing BatchStore,
        log: borrowing Log<Device>,
        core: inout ReplicaCore,
        tally: inout Tally
    ) {
        writes.turn(
            now: now, free: room.bytes, places: min(room.batches, room.slots),
            blocksLeft: isOutgrown ? 2 * blocks : blocks - min(blocks, log.snapshotBlocks.durable),
            end: log.endOffset, members: core.membership.all.count)
        if core.reports.limitsRelease { release(store: store, core: &core) }
        guard writes.isBinding(now: now) else { return }
        let line = advice.noteSlowedWrites(
            stateBytes: max(log.snapshotDescription?.lengthBytes ?? 0, log.writtenSnapshot.description.lengthBytes),
            wantedBytes: writes.bytesWanted(blocks: blocks),
            in: log.geometry)
        if let line { tally.note(line) }
    }

    /// Tells the others of their executed batches as fast as the log may grow, each in turn.
    private mutating func release(store: borrowing BatchStore, core: inout ReplicaCore) {
        var isHeld = true
        while isHeld {
            isHeld = false
            for lane in 0..<core.membership.width where lane != me {
                let executed = core.executor.cut[lane]
                if core.reports.releaseLimit[lane].generation != executed.generation {
                    core.note(.releaseLimit(lane: lane, executed))
                }
                let told = core.reports.releaseLimit[lane].sequence
                guard told < executed.sequence else { continue }
                let cell = store.cell(ReplicaID(lane), executed.generation, told + 1)
                let bytes = roundedToPages(Limits.headerBytes + Int(cell?.pointee.batch.payloadBytes ?? 0))
                guard writes.mayRelease(bytes: bytes) else { return }
                core.note(.releaseLimit(lane: lane, Position(executed.generation, told + 1, digest: 0)))
                isHeld = true
            }
        }
    }
}
