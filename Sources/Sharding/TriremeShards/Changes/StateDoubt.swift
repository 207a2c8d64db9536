// Why a new member may not take the place of an old one yet (PROTOCOL §22). Pure.
import TriremeRuntime

/// ◆ Another program, or a nondeterministic one, catches up and votes too. It must not take the place of a right state.
package enum StateDoubt {
    /// The replica that has made the report cannot judge.
    case judgeIsOutvoted
    case differs
    /// The new member may have copied the wrong side.
    case othersDiffer
    case isNotCompared
    /// The same, and no other member is heard.
    case othersAreSilent

    /// `nil` where the old member may go. A report compares only its own replica's state with the others'.
    package init?(about id: Int, replacing leaving: Int?, in report: ReplicaReport) {
        if id != report.me, report.members[report.me].isOutvoted {
            guard leaving != report.me else { return nil }
            self = .judgeIsOutvoted
            return
        }
        // A member that is silent counts too, since it may have the only right state.
        let others = report.ids.filter { $0 != report.me && report.members[$0].role != .witness }
        let isDisputed = others.contains {
            let member = report.members[$0]
            return member.isDisputed && !member.isOutvoted
                && (member.isHeard || !Self.hasMajority(without: id, in: report))
        }
        // Different programs may have equal states early in the log, so only a comparison in this epoch counts.
        let isCompared = (id == report.me ? others : [id]).contains {
            report.members[$0].stateWithoutEvents.lastEqualSlot >= max(1, report.newestEpochSlot)
                || report.members[$0].stateWithoutEvents.differs
        }
        if report.members[id].isOutvoted
            || (id == report.me ? isDisputed : report.members[id].stateWithoutEvents.differs)
        {
            self = .differs
        } else if isDisputed {
            self = .othersDiffer
        } else if !isCompared, !others.isEmpty {
            self = id != report.me || others.contains { report.members[$0].isHeard } ? .isNotCompared : .othersAreSilent
        } else {
            return nil
        }
    }

    /// Whether most of the old voters have this replica's state. A member that has died cannot say that they have outvoted it.
    private static func hasMajority(without new: Int, in report: ReplicaReport) -> Bool {
        let voters = report.ids.filter { $0 != new && report.members[$0].role == .voter }
        let alike = voters.count { voter in
            let member = report.members[voter]
            let isEqual =
                !member.isDisputed && member.stateWithoutEvents.lastEqualSlot >= max(1, report.newestEpochSlot)
            return !member.mayBeCopy && (voter == report.me || isEqual)
        }
        return 2 * alike > voters.count
    }

    /// They follow the new replica's name.
    func words(onHost judge: Int) -> String {
        switch self {
        case .judgeIsOutvoted: "cannot be compared with the outvoted one on host \(judge): resync that one"
        case .differs:
            "has a state that differs, so the old one stays: check that this host runs the right program, and resync it or cancel the change"
        case .othersDiffer:
            "waits, since the states of the other members differ: see trireme status, and resync or remove the wrong one"
        case .isNotCompared: "waits until its state is compared with the others'"
        case .othersAreSilent:
            "waits until its state is compared with the others'; if they are gone for good, remove them with trireme member remove --force"
        }
    }
}
