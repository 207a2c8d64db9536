// What the log tells when members come, go or get another role, and when the quorums change. Pure.
import TriremeCore
import TriremeRuntime

struct RoleNews {
    /// Of the last report that knew the members.
    private var shape: Shape?
    private var quorums: Quorums?

    /// The lines for what has changed since the last report.
    mutating func take(_ report: ReplicaReport) -> [String] {
        // A replica that joins first reads epochs that ended before it came.
        guard report.newestEpoch > 0 else { return [] }
        var lines: [String] = []
        if report.shape != shape {
            let me = ReplicaID(report.me)
            if let former = shape {
                lines = former.members.union(report.shape.members).compactMap {
                    Self.change(of: $0, from: former, report)
                }
            } else if report.shape.joining.contains(me) {
                lines = [
                    "this replica is a learner, and becomes a \(report.members[me.index].nextRole) once it has caught up"
                ]
            } else if report.shape.role(of: me) != .voter {
                lines = ["this replica is a \(report.shape.role(of: me))"]
            }
            shape = report.shape
        }
        if report.isInNewestEpoch, let present = report.quorums, present != quorums {
            if quorums != nil { lines.append("the quorums are \(present) of the members \(present.seats) from now on") }
            quorums = present
        }
        return lines
    }

    private static func change(of member: ReplicaID, from former: Shape, _ report: ReplicaReport) -> String? {
        let name = member.index == report.me ? "this replica" : "member \(member)"
        let now = report.members[member.index]
        switch (former.role(of: member), now.role) {
        case (_, .vacant): return "\(name) was removed"
        case (.vacant, _) where now.isJoining:
            return "\(name) was added, and becomes a \(now.nextRole) once it has caught up"
        case (.vacant, let role): return "\(name) was added as a \(role)"
        case _ where now.nextRole == .vacant:
            return former.leaving.contains(member) ? nil : "\(name) leaves, and votes no more"
        case (.learner, .voter), (.learner, .witness): return "\(name) was promoted to \(now.role)"
        case (let before, let role): return before == role ? nil : "\(name) is a \(role) from now on"
        }
    }
}
