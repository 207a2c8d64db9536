// What is wrong with clocks, states, clusterIDs, keys, links and the load, in the words that the log and `trireme status` share.
import TriremeCore
import TriremeRuntime

public enum Alarm: Hashable, Sendable {
    case wrongClock(member: Int)
    case clocksInDoubt
    case timeLeads
    /// Of this replica itself: a majority has outvoted it.
    case stateDiffers(member: Int)
    case otherClusterID(member: Int)
    case otherHistory(member: Int)
    case wrongKey(member: Int)
    case fault(member: Int)
    case overload
    case slow(SlowMode)
    case awaited(member: Int)
    case faultyLink(member: Int)

    /// All that there can be.
    public static func all(members: Int) -> [Alarm] {
        let ofMembers: [(Int) -> Alarm] = [
            stateDiffers, otherClusterID, otherHistory, wrongKey, fault, awaited, faultyLink,
        ]
        var all = (0..<members).map(wrongClock) + [.clocksInDoubt, .timeLeads]
        for alarm in ofMembers { all += (0..<members).map(alarm) }
        return all + [.overload] + SlowMode.allCases.map(slow)
    }

    public func isRaised(in report: ReplicaReport) -> Bool {
        switch self {
        // Of two clocks nobody can tell which one is wrong.
        case .wrongClock(let member): report.members[member].isClockWrong && !report.areClocksInDoubt
        case .clocksInDoubt: report.areClocksInDoubt
        case .timeLeads: report.timeLeadNanoseconds > 0
        case .stateDiffers(let member): report.members[member].state.differs
        case .otherClusterID(let member): report.members[member].hasOtherClusterID
        case .otherHistory(let member): report.members[member].hasOtherHistory
        case .wrongKey(let member): report.members[member].keyTrouble != nil
        case .fault(let member): report.members[member].fault != .none
        case .overload: report.isOverloaded
        case .slow(let mode): report.slowModes & mode.rawValue != 0
        case .awaited(let member): report.awaitedMembers.contains(ReplicaID(member))
        case .faultyLink(let member): report.faultyLinks.contains(ReplicaID(member))
        }
    }

    /// What is wrong, and what to do.
    public func sentence(_ report: ReplicaReport) -> Sentence {
        switch self {
        case .otherClusterID(let member):
            return
                "member: replica \(member) runs with another clusterID, so its datagrams are dropped. All members need the same file: copy that of the members whose data you want to keep to "
                + "every host. Move the other members' directories aside, and start those once with \(.join)"
        case .otherHistory(let member):
            return
                "member: replica \(member) has another history: the cluster was founded twice with this clusterID. Both sides keep their data, and drop each other's "
                + "datagrams. Decide whose data stay. Move the other members' directories aside, and start those once with \(.join)"
        case .fault(let member) where report.members[member].fault == .fullLog:
            return
                "log: \(Self.name(member, report)) takes no commands, since its log is full; check whether its disk is full or stalls, and whether its snapshots fail; otherwise raise \(.segments)"
        case .fault(let member) where report.members[member].fault == .narrowPath:
            return
                "network: the path between \(Self.name(member, report)) and this replica carries short datagrams, but none of 1,280 bytes, so batches may not arrive; check the MTU and the firewall of both"
        case .fault(let member):
            return report.members[member].fault == .unsentBatches
                ? "network: the batches of \(Self.name(member, report)) reach no other member, so its clients wait; check its link, its MTU and its firewall"
                : "member: \(Self.name(member, report)) has failed to get commands decided as the sequencer, so the others avoid it for a while; check its link and its disk"
        case .overload:
            return
                "overload: clients ask for more than the cluster answers in time, so this replica refuses some requests; lower the load, or fix the bottleneck"
        case .slow(.smallLog):
            return
                "log: writes are slowed, so that the log lasts until a snapshot is written; raise \(.segments) to avoid that"
        case .slow(.noOffload):
            return
                "network: this replica sends packet by packet, which costs CPU time, since the kernel has refused to cut its frames; check the interface's offloads with ethtool -k"
        case .slow(.smallMTU):
            return
                "network: packets are shorter than the interface allows, since a route or a path has a smaller MTU; pathMtuBytes has their size"
        case .slow(.unroutedMulticast):
            return
                "network: members in another subnet get copies by unicast, since multicast does not cross the router; raise group.ttl at all members and turn multicast routing on, or set dissemination to unicast"
        case .awaited(let member):
            return
                "catch-up: writes are slowed, so that the logs last until \(Self.name(member, report)) has caught up; raise \(.segments) to avoid that next time"
        case .faultyLink(let member):
            return
                "network: the link to replica \(member) loses packets at any pace down to 500 a second, so it is faulty or very slow; check its rate, its cable, its switch port and any policer"
        case .wrongKey(let member):
            return report.members[member].keyTrouble.map { KeyAdvice.sentence($0, of: member, report) } ?? ""
        case .wrongClock(let member):
            let offset = report.members[member].clockOffsetNanoseconds ?? 0
            return
                "clock: the clock of \(Self.name(member, report)) is \(Self.span(offset.magnitude)) \(offset > 0 ? "ahead of" : "behind") the members' "
                + "median; the agreed time does not follow it. Check that host's time service"
        case .clocksInDoubt:
            let known = report.members.indices.filter { report.members[$0].clockOffsetNanoseconds != nil }
            let offsets = report.members.compactMap(\.clockOffsetNanoseconds)
            let gap = (offsets.max() ?? 0).magnitude + (offsets.min() ?? 0).magnitude
            let names = known.map { Self.name($0, report) }.joined(separator: " and ")
            return known.count < 2
                ? "clock: only two clocks are known, and they disagree; this replica waits for a third"
                : "clock: only the clocks of \(names) are known, and they differ by \(Self.span(gap)); the agreed time goes on at its own pace. "
                    + "Correct the wrong one"
        case .timeLeads:
            return
                "clock: the agreed time is \(Self.span(report.timeLeadNanoseconds)) ahead of the members' clocks, which were ahead before or made the "
                + "backup. It never falls, and runs a tenth slower until they catch up: spans run out, but absolute deadlines come early"
        case .stateDiffers(let member):
            let state = report.members[member].state
            let slots =
                (state.lastEqualSlot > 0
                    ? "last equal after slot \(state.lastEqualSlot)" : "not seen equal since a start")
                + ", first unequal after slot \(state.firstUnequalSlot)"
            guard !report.members[member].hasOtherEvents else {
                return
                    "state: the events of replica \(member) and this replica differ (\(slots)), so a consumer that changes replicas may miss some, "
                    + "or get some twice. Look for events that are not deterministic, such as those in the order of a Dictionary. Then \(.run) \(.resyncFrom) "
                    + "at each member whose events are wrong, before you restart it: a restart only ends this alarm"
            }
            if report.shape.joining.contains(ReplicaID(member)),
                member == report.me || !report.members[report.me].state.differs
            {
                return "state: member \(member) joins, and \(ReplicaReport.Member.joinerDefect) (\(slots))"
            }
            guard member == report.me else {
                return "state: the states of replica \(member) and this replica differ (\(slots))"
                    + (report.members[report.me].state.differs
                        ? ""
                        : report.ids.count == 2
                            ? "; decide whose is right, and \(.run) \(.resyncFrom) at the other one"
                            : "; trireme status there says whether it is outvoted. If no majority agrees, decide whose is right, and \(.run) \(.resyncFrom) at the others")
            }
            let cause =
                state.lastEqualSlot > 0
                ? ""
                : "If you have just restored a backup at this member and not at the others, restore all of them. That discards what was written since, so back up the others first. Otherwise: "
            return
                "state: this replica's state differs from the majority's (\(slots)). \(cause)Look for a state machine that is not deterministic, or bad "
                + "memory. "
                + (report.isRepairing
                    ? "It fetches the majority's state by itself" : "Then \(.resync) fetches the majority's state")
        }
    }

    /// That it is over.
    func relief(_ report: ReplicaReport) -> String? {
        switch self {
        case .wrongClock(let member):
            let isRight = report.members[member].clockOffsetNanoseconds != nil && !report.members[member].isClockWrong
            return isRight ? "clock: the clock of \(Self.name(member, report)) agrees with the others again" : nil
        case .otherClusterID, .otherHistory, .wrongKey, .fault, .slow, .faultyLink: return nil
        case .awaited(let member): return "catch-up: writes no longer wait for \(Self.name(member, report))"
        case .overload: return "overload: over; this replica takes all requests again"
        case .clocksInDoubt: return "clock: the members' clocks give the agreed time again"
        case .timeLeads: return "clock: the members' clocks have caught up with the agreed time"
        case .stateDiffers(let member):
            let slot = report.members[member].state.lastEqualSlot
            let other = member == report.me ? "the majority" : "replica \(member)"
            return slot > 0 ? "state: this replica's state equals that of \(other) again, after slot \(slot)" : nil
        }
    }

    private static func name(_ member: Int, _ report: ReplicaReport) -> String {
        member == report.me ? "this replica" : "replica \(member)"
    }
    /// With the unit that suits it, from microseconds to years.
    public static func span(_ nanoseconds: UInt64) -> String {
        let second: UInt64 = 1_000_000_000
        let units: [(size: UInt64, name: String)] = [
            (31_557_600 * second, "years"), (86_400 * second, "days"), (3_600 * second, "h"), (60 * second, "min"),
            (second, "s"), (1_000_000, "ms"),
        ]
        // What rounds to a whole unit gets that unit.
        guard let unit = units.first(where: { nanoseconds >= $0.size - $0.size / 2_000 }) else {
            return "\(nanoseconds / 1_000) µs"
        }
        let tenths = (nanoseconds / (unit.size / 100) + 5) / 10
        return "\(tenths / 10).\(tenths % 10) \(unit.name)"
    }
}
