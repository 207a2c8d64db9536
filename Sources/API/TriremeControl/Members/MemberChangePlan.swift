// What a change of a member would do, worked out before anything is asked of the others. Pure.
import TriremeConfiguration
import TriremeCore
import TriremeRuntime

package struct MemberChangePlan {
    package enum Verdict: String {
        /// Nothing has to change.
        case holds
        case goes
        /// It takes a healthy member out, so a person at a terminal is asked first.
        case asks
    }
    package let verdict: Verdict
    package let sentence: String
    /// `nil` where only the quorums change.
    package let member: Int?
    /// What the others are asked; `nil` where it holds.
    package let change: MemberErrand.Change?

    static func holding(_ reason: String, member: Int?) -> MemberChangePlan {
        MemberChangePlan(verdict: .holds, sentence: "\(reason), so nothing has to change.", member: member, change: nil)
    }
}

extension MemberChangePlan {
    /// Plans a replacement or a move.
    ///
    /// - Parameter force: the operator's word that the checks which guard against slips do not apply.
    /// - Throws: the refusal.
    package init(
        _ change: SeatChange, _ report: ReplicaReport, quorums: Quorums, announced: Int = 0, force: Bool
    ) throws(TriremeError) {
        let id = change.member.index
        let member = report.members[id]
        let place = (change.address == 0 ? member.address : change.address).description
        if let reason = Self.reasonItHolds(change, member, place: place), !force || change.keepsData {
            self = .holding("Member \(id) \(reason)", member: id)
            return
        }
        if change.address != 0, let reason = Self.refusal(of: change.address, for: id, report, force: force) {
            throw TriremeError(.invalidArgument, "\(place) cannot be the address of member \(id): " + reason)
        }
        let staysInPlace = change.address == 0 || change.address == member.address
        // Without an address, a machine that has joined is itself given the place.
        let isSpared = change.address == 0 && member.isNewcomer && !member.isSeated
        if !force, !change.keepsData, member.isPresent, staysInPlace, !isSpared {
            throw TriremeError(
                .invalidArgument,
                "member \(id) \(member.isVoting && member.isHealthy ? "is healthy" : "runs") at \(place), and replacing it shuts that machine out for good, so nothing was changed: check the number, "
                    + "stop the member first, or add \(.force)")
        }
        var rest = report.healthyVoters
        rest.remove(change.member)
        guard force || Survival.goesOn(quorums, rest, witnesses: report.shape.stateless) else {
            throw TriremeError(
                .unavailable,
                "without member \(id), the members that vote (\(Self.list(rest))) are not a quorum, so nothing was changed: check the number, and bring "
                    + "back those that are down, with \(.join) at the same address if the data is lost; \(.memberList) shows them\(report.defects)"
            )
        }
        self.member = id
        self.change = .seat(change, expected: member.seat)
        let isHealthy = member.isHealthy
        let isBehind = member.isPresent && (member.isLagging || member.isLinkSlow)
        verdict = (isHealthy || isBehind || member.isVoting) && !force ? .asks : .goes
        sentence =
            "Member \(id) " + (isHealthy ? "is healthy. It " : isBehind ? "runs, and catches up. It " : "")
            + (change.keepsData
                ? "would be reached at \(place)" : "would be replaced for good by a machine at \(place)")
            + ". Until it runs there: "
            + Survival.sentence(quorums, heard: rest, witnesses: report.shape.stateless, announced: announced)
            + report.warningOfDispute
    }

    private static func reasonItHolds(_ change: SeatChange, _ member: ReplicaReport.Member, place: String) -> String? {
        let isRecorded = change.address != 0 && change.address == member.seat.address
        guard !change.keepsData else {
            let isThere = member.seat.address == 0 && member.address == change.address && member.isHeard
            return isRecorded || isThere ? "is reached at \(place) already" : nil
        }
        let wasAdded = member.seat.arrival.wasAdded
        if member.awaitsSuccessor, isRecorded || change.address == 0 {
            return "was \(wasAdded ? "added" : "replaced already"), and waits for its new machine at \(place)"
        }
        guard !wasAdded else { return nil }
        let isCatchingUp =
            member.isSeated && member.isAcceptor && !member.isVoting && !member.isLinkSlow && !member.isLagging
            && !member.isNotExecuting
            && [0, member.address].contains(change.address)
        return member.isPresent && (isCatchingUp || (isRecorded && member.isAcceptor && member.seat.since != .zero))
            ? "was replaced already, and its new machine runs at \(place)" : nil
    }

    /// Why a member cannot be at an address.
    package static func refusal(of address: IPAddress, for member: Int, _ report: ReplicaReport, force: Bool)
        -> Sentence?
    {
        guard !address.isLinkLocalV6 else { return "it is link-local; give the interface one such as fd00::9" }
        guard address.isOfMachine, address.isV6 || address.low >> 24 != 0 else {
            return "no single machine has it; name the one on its interface"
        }
        let own = report.members[report.me].address
        guard address.isV6 == own.isV6 else {
            return
                "this replica is at \(own), and a cluster uses either IPv4 or IPv6; a backup can be restored into the other family"
        }
        guard address.isLoopback == own.isLoopback else {
            return "this replica is at \(own), and a loopback address reaches loopback addresses only"
        }
        let owners = report.ids.filter { report.members[$0].address == address }
        guard let owner = owners.first, !force, !address.isLoopback, !owners.contains(member) else { return nil }
        return "member \(owner) is there; add \(.force) if both shall share that machine"
    }

    package static func list(_ members: MemberSet) -> String {
        members.isEmpty
            ? "none"
            : (members.count == 1 ? "only member " : "") + members.members.map(String.init).joined(separator: ", ")
    }
}

extension ReplicaReport {
    /// Empty, or a further sentence for a change that may take a member out.
    package var warningOfDispute: String { dispute.map { " Keep every member's directory, since \($0)." } ?? "" }
}
