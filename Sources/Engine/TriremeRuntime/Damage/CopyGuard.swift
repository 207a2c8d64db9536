// Stores how far this replica has seen the others, and tells why a copied directory waits (PROTOCOL §9, copies). The reactor's thread.
import TriremeCore
import TriremeStorage

/// Each write of the superblock competes with the log for the disk. So sightings are written when the load pauses, and rarely while it lasts.
struct CopyGuard {
    /// Members that start together log nothing.
    private static let noticeNanoseconds: UInt64 = 2_000_000_000

    private let lookNanoseconds: UInt64
    private var lookAt: UInt64 = 0
    private var last: Sightings = Sightings()
    private var looksSinceWrite: Int = 0
    private var startedAt: UInt64?
    private var toldAwaited: MemberSet = MemberSet()

    init(_ settings: EngineSettings) { lookNanoseconds = settings.sightingNanoseconds }

    mutating func turn<Device: StorageDevice & ~Copyable>(
        now: UInt64, core: borrowing ReplicaCore, log: inout Log<Device>, tally: inout Tally
    ) {
        guard lookNanoseconds > 0, now >= lookAt, log.device.isDurable else { return }
        (lookAt, startedAt) = (now + lookNanoseconds, startedAt ?? now)
        guard core.recalling.isProven else { return tellWait(now: now, core: core, tally: &tally) }
        let sightings: Sightings = core.sightings
        let hasPaused: Bool = exchange(&last, with: sightings) == sightings
        looksSinceWrite += 1
        // A new incarnation is rare, and exposes every copy that was made while its member was stopped.
        let isDue: Bool = looksSinceWrite >= (hasPaused ? 4 : 40) || sightings.hasOtherStarts(than: log.sightings)
        guard isDue, sightings != log.sightings else { return }
        looksSinceWrite = 0
        log.note(sightings)
    }

    /// Before an orderly end.
    func store<Device: StorageDevice & ~Copyable>(core: borrowing ReplicaCore, log: inout Log<Device>) {
        guard lookNanoseconds > 0, log.device.isDurable, core.sightings != log.sightings else { return }
        log.note(core.sightings)
    }

    private mutating func tellWait(now: UInt64, core: borrowing ReplicaCore, tally: inout Tally) {
        let awaited: MemberSet = core.awaitedByCopy
        guard now - (startedAt ?? now) >= Self.noticeNanoseconds, !awaited.isEmpty,
            exchange(&toldAwaited, with: awaited) != awaited
        else { return }
        tally.note(
            "copy: this data directory was copied or moved, and an old copy must not vote. So this replica waits for \(awaited.words), which may "
                + "have seen it further. If that member is lost, and no replica has run on the original since the copy was made, delete the file "
                + "origin in this directory, and restart")
    }
}

extension MemberSet {
    /// Such as "member 2", or "members 0, 2".
    var words: String { (count == 1 ? "member " : "members ") + members.map(String.init).joined(separator: ", ") }
}
