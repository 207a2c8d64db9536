// Takes a report of the engine, leaves it for other threads, and hands it to the observer.
import TriremeCore
import TriremeStorage
import TriremeTransport

struct Reporter {
    /// How fresh reports are.
    static let everyNanoseconds: UInt64 = 10_000_000
    /// Longer than the pause between two probes.
    private static let otherClusterNanoseconds: UInt64 = 3_000_000_000
    private let observer: any ReactorObserver
    private let onOldCopy: @Sendable () -> Void
    private(set) var report: ReplicaReport
    /// The board and the observer keep the last report's list of members. Two lists take turns, so that a report allocates nothing.
    private var spareMembers: [ReplicaReport.Member]

    init(_ options: ReactorOptions, observer: any ReactorObserver) {
        (self.observer, onOldCopy) = (observer, options.onOldCopy)
        report = ReplicaReport(starting: options.engine.core)
        spareMembers = report.members
    }

    mutating func report<Device: StorageDevice & ~Copyable>(
        _ engine: inout Engine<Device, UDPNetwork>, board: ReportBoard, now: UInt64
    ) {
        // A report that shows a new member has to show its address.
        engine.outbox.followMembers(core: engine.core, network: &engine.network)
        swap(&report.members, &spareMembers)
        engine.report(unicastMembers: engine.network.unicastMembers, into: &report)
        if engine.network.isOffloadRefused { report.slowModes |= SlowMode.noOffload.rawValue }
        if engine.network.isMTUReduced { report.slowModes |= SlowMode.smallMTU.rawValue }
        if engine.network.isMulticastUnrouted { report.slowModes |= SlowMode.unroutedMulticast.rawValue }
        var connected = MemberSet()
        for member in engine.core.membership.all
        where report.members[member.index].isHeard && !report.members[member.index].isDeaf { connected.insert(member) }
        for member in engine.network.findNarrowPaths(among: connected)
        where report.members[member.index].fault != .unsentBatches {
            report.members[member.index].fault = .narrowPath
        }
        func isRecent(_ time: UInt64) -> Bool { time > 0 && now < time + Self.otherClusterNanoseconds }
        for member in report.members.indices where report.members[member].role != .vacant {
            let isSilent: Bool = !report.members[member].isHeard
            report.members[member].address = engine.network.address(of: ReplicaID(member))
            report.members[member].hasOtherClusterID =
                isSilent && isRecent(engine.network.senders.otherClusterAt[member])
            report.members[member].hasOtherHistory = isSilent && isRecent(engine.network.senders.otherHistoryAt[member])
            let (keys, trouble) = engine.network.keys(of: ReplicaID(member), isHeard: report.members[member].isHeard)
            report.members[member].keys = keys
            report.members[member].keyTrouble = trouble
        }
        report.idleAt = engine.gateway.hasWaitingClients ? 0 : now
        report.note(stuck: board.stuck)
        if engine.disk.readmission.isOldCopy { onOldCopy() }
        board.put(report)
        observer.note(report, now: now)
    }
}
