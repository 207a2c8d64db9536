// Checks a change of members, roles or quorums, and works out what the cluster survives after it (docs/operating/members.md). Pure.
import TriremeConfiguration
import TriremeCore
import TriremeRuntime

package struct RolePlanner {
    private let report: ReplicaReport
    private let quorums: Quorums
    private let configuration: Configuration
    private let force: Bool
    private var shape: Shape { report.shape }

    /// - Parameters:
    ///   - quorums: those of the report's roles.
    ///   - force: the operator's word that the cluster may survive less than it should.
    package init(_ report: ReplicaReport, quorums: Quorums, _ configuration: Configuration, force: Bool) {
        self.report = report
        self.quorums = quorums
        self.configuration = configuration
        self.force = force
    }

    /// - Throws: the refusal.
    package func plan(_ request: ChangeRequest) throws(TriremeError) -> MemberChangePlan {
        if let id = request.member(in: report), !(0..<Limits.members).contains(id) {
            throw Self.invalid("\(id) is not a member's number; numbers are 0 to \(Limits.members - 1)")
        }
        switch request {
        case .seat(let change):
            return try MemberChangePlan(
                change, report, quorums: quorums, announced: configuration.announcedMembers, force: force)
        case .add(let address, let role, let id): return try add(at: address, as: role, id: id)
        case .assign(let role, let id, let system): return try assign(role, to: ReplicaID(id), system)
        case .quorums(let system): return try change(to: system)
        }
    }

    // MARK: The three requests

    private func add(at address: IPAddress, as role: MemberRole, id wanted: Int?) throws(TriremeError)
        -> MemberChangePlan
    {
        let place = address.description
        // The members of a local cluster share 127.0.0.1, so only one that has not started there makes a request a repetition.
        let isShared = address == .loopback(v6: address.isV6)
        let there = report.ids.filter { id in
            let member = report.members[id]
            return member.address == address && member.nextRole != .vacant
                && (wanted.map { $0 == id } ?? (!isShared || member.awaitsSuccessor && !member.isAcceptor))
        }
        if let id = there.first(where: { report.members[$0].nextRole == role.seatRole }) {
            return .holding("Member \(id) is at \(place) already (\(report.members[id].roleText))", member: id)
        }
        if let id = there.first, !isShared {
            throw Self.invalid(
                "member \(id) is at \(place) already (\(report.members[id].roleText)): give it another role with \(.memberRole), or "
                    + "name a vacant number with \(.id) and add \(.force) if two members shall share that machine")
        }
        guard let id = wanted ?? report.lowestVacant else {
            throw Self.invalid("the cluster has \(Limits.members) members, and no more are possible: remove one first")
        }
        let change = ShapeChange.add(ReplicaID(id), as: role.seatRole, at: address, to: shape)
        let next = try step(change)
        if let reason = MemberChangePlan.refusal(of: address, for: id, report, force: force) {
            throw Self.invalid("\(place) cannot be the address of member \(id): \(reason)")
        }
        guard role != .witness || configuration.durability == .disk else {
            throw Self.invalid("a witness needs a disk, and durability is \"memory\": add a voter instead")
        }
        let naming: Sentence = "\(.memberRole), and name the new quorums with \(.quorumFlags)"
        guard role != .voter || quorums.areMajorities else {
            throw Self.invalid(
                "the quorums \(quorums) are not majorities, so the cluster cannot choose those with another voter: add the member as a "
                    + "learner, promote it with \(naming)")
        }
        let then =
            role == .learner
            ? ""
            : quorums.areMajorities
                ? ", and becomes a \(role.rawValue) once it has caught up"
                : ". The quorums are not majorities, so promote it yourself with \(naming.text)"
        return try judge(change, next, "Member \(id) at \(place) joins as a learner\(then).")
    }

    private func assign(_ role: MemberRole?, to id: ReplicaID, _ system: Configuration.QuorumSystem?)
        throws(TriremeError) -> MemberChangePlan
    {
        // A number that was never used is a slip, and no repetition.
        guard let member = report.members.dropFirst(id.index).first, member.role != .vacant || member.seat != Seat()
        else { throw refusal(.noMember, of: id) }
        var acceptors = shape.acceptors
        if role == .voter || role == .witness { acceptors.insert(id) } else { acceptors.remove(id) }
        let named = try checked(system, among: acceptors)
        let code = named?.quorums == quorums ? nil : named?.code
        // A later member finds the removed machine at this address, and can tell it.
        let change = ShapeChange.assign(
            role?.seatRole ?? .vacant, to: id, at: role == nil ? member.address : 0, quorums: code, in: shape)
        if change.holds(in: shape) {
            let state = role.map { "is a \($0.rawValue) already" } ?? "was removed already"
            return .holding("Member \(id) \(state)", member: id.index)
        }
        let next = try step(change)
        if !member.isAcceptor, acceptors.contains(id), let defect = member.defect {
            throw TriremeError(.unavailable, "member \(id) cannot vote, and nothing was changed, since it " + defect)
        }
        if !member.isAcceptor, acceptors.contains(id), !isCaughtUp(member) {
            guard !member.isDeaf else {
                throw TriremeError(
                    .unavailable,
                    "member \(id) does not hear this replica, so it cannot vote, and nothing was changed: check its firewall and its link"
                )
            }
            throw TriremeError(
                .unavailable,
                "member \(id) \(member.isPresent ? "has not caught up" : "is not heard"), so it cannot vote yet, and nothing was changed: "
                    + "try again when \(.memberList) shows it close behind")
        }
        let what = role.map { "becomes a \($0.rawValue)" } ?? "is removed for good"
        let isRunning = role == nil && member.isPresent
        return try judge(change, next, "Member \(id) \(isRunning ? "runs, and " : "")\(what).", asks: isRunning)
    }

    private func change(to system: Configuration.QuorumSystem) throws(TriremeError) -> MemberChangePlan {
        guard let named = try checked(system, among: shape.acceptors), named.quorums != quorums else {
            return .holding("The quorums are \(quorums) already", member: nil)
        }
        let change = ShapeChange.quorums(named.code, of: shape)
        return try judge(change, try step(change), "The quorums change from \(quorums).")
    }

    // MARK: Checks

    private func checked(_ system: Configuration.QuorumSystem?, among acceptors: MemberSet) throws(TriremeError)
        -> (code: QuorumCode, quorums: Quorums)?
    {
        guard let system, !acceptors.isEmpty else { return nil }
        do {
            let (plan, quorums) = try system.checked(among: acceptors.members)
            return (try QuorumCode(plan), quorums)
        } catch {
            throw TriremeError(.invalidArgument, error.description, cause: error)
        }
    }

    /// The roles after the step that the operator asks for.
    private func step(_ change: ShapeChange) throws(TriremeError) -> Shape {
        let next: Shape
        do { next = try change.applied(to: shape, quorums: quorums) } catch { throw refusal(error, of: change.member) }
        // Its promotion would put majorities in their place, or wait for ever.
        if change.quorums != nil, let joining = next.joining.members.first {
            throw TriremeError(
                .unavailable,
                "member \(joining) is joining, so the quorums cannot be named now, and nothing was changed: wait until it votes, promote it "
                    + "with \(.memberRole), or remove it")
        }
        return next
    }

    private func refusal(_ refusal: ShapeChange.Refusal, of id: ReplicaID) -> TriremeError {
        let reason: Sentence =
            switch refusal {
            case .overtaken: "the voters have changed meanwhile: look at \(.memberList), and try again"
            case .seatTaken: "member \(id) exists already: name a vacant number with \(.id), or leave that out"
            case .noMember: "\(id) is not a member; the members are \(Configuration.words(report.ids))"
            case .isLeaving: "member \(id) is being removed: wait for that, and add it again with an empty directory"
            case .otherKind:
                "member \(id) \(shape.stateless.contains(id) ? "has no state, so it can only be a witness" : "has a state, so it cannot be a witness"): "
                    + "remove it, and add it in the new role with an empty directory"
            case .lastVoter: "member \(id) is the last voter, and a cluster needs one: add another voter first"
            case .needsQuorums:
                "the quorums \(quorums) are not majorities, so the cluster cannot choose the next ones: name them with \(.quorumFlags)"
            }
        return Self.invalid(reason)
    }

    private func isCaughtUp(_ member: ReplicaReport.Member) -> Bool {
        member.isPresent && !member.isDeaf && !member.isNewcomer && !member.isNotExecuting
            && member.slotsBehind <= UInt64(Limits.votingWindowSlots)
    }

    // MARK: What the cluster survives

    /// The quorums after the change, and who is up then. Those of an added member are the ones after its promotion.
    private func result(of change: ShapeChange, _ next: Shape) throws(TriremeError) -> (Quorums, up: MemberSet) {
        do throws(QuorumError) {
            var result = quorums
            if change.quorums != nil || next.acceptors != shape.acceptors, let plan = next.quorums.plan {
                result = try plan.quorums(members: next.acceptors.count, allowSingleCopy: true).placed(
                    on: next.acceptors)
            }
            // Any other change takes effect at once, and a member that is joining may never catch up.
            let coming = change.action == .add && result.areMajorities ? next.joining : MemberSet()
            let acceptors = next.acceptors.union(coming)
            if acceptors != next.acceptors { result = try Self.majorities(of: acceptors) }
            try Configuration.checkAnnounced(configuration.announcedMembers, result, configuration.rounds)
            return (result, report.healthyVoters.union(acceptors.subtracting(shape.acceptors)).intersection(acceptors))
        } catch {
            throw TriremeError(.invalidArgument, "after this change, \(error)", cause: error)
        }
    }
    private static func majorities(of acceptors: MemberSet) throws(QuorumError) -> Quorums {
        try QuorumPlan.majorities(of: acceptors.count).quorums(members: acceptors.count, allowSingleCopy: true)
            .placed(on: acceptors)
    }

    private func judge(_ change: ShapeChange, _ next: Shape, _ what: String, asks: Bool = false) throws(TriremeError)
        -> MemberChangePlan
    {
        let (result, up) = try result(of: change, next)
        let survival = Survival.sentence(
            result, heard: up, witnesses: next.stateless, announced: configuration.announcedMembers)
        if !force { try checkSurvival(result, up: up, witnesses: next.stateless) }
        let request = MemberErrand.Change.shape(change)
        return MemberChangePlan(
            verdict: asks && !force ? .asks : .goes,
            sentence:
                "\(what) Then the members \(result.seats) vote, with the quorums \(result). \(survival)\(report.warningOfDispute)",
            member: request.member?.index, change: request)
    }

    private func checkSurvival(_ result: Quorums, up: MemberSet, witnesses: MemberSet) throws(TriremeError) {
        let now = Survival.failures(quorums, heard: report.healthyVoters, witnesses: shape.stateless)
        let then = Survival.failures(result, heard: up, witnesses: witnesses)
        // An outvoted member still votes, so the cluster can take a change that leaves its voters alone.
        if result == quorums, Survival.goesOn(quorums, report.voters, witnesses: witnesses) { return }
        guard now >= 0, then >= 0 else {
            let found =
                now < 0
                ? "the members that vote (\(MemberChangePlan.list(report.healthyVoters))) are not a quorum"
                : "the members that would vote (\(MemberChangePlan.list(up))) are not a quorum of \(result)"
            throw TriremeError(
                .unavailable,
                "\(found), so nothing was changed: bring back those that are down, with \(.join) at the same address if the data is lost; \(.memberList) shows them\(report.defects)"
            )
        }
        guard result.classic > 1 || result == quorums || configuration.allowSingleCopy else {
            throw Self.invalid(
                "with the quorums \(result), one disk may have the only copy of an acknowledged command, so nothing was changed: set "
                    + "allowSingleCopy, or add \(.force)")
        }
        let usual = (try? Self.majorities(of: result.seats)).map {
            Survival.failures($0, heard: up, witnesses: witnesses)
        }
        guard then < now, then < max(1, usual ?? 0) else { return }
        func failures(_ count: Int) -> String {
            count == 0 ? "no failure" : count == 1 ? "1 failure" : "\(count) failures"
        }
        throw Self.invalid(
            "the cluster survives \(failures(now)) now, and would survive \(failures(then)) with the quorums \(result) of the members "
                + "\(result.seats), so nothing was changed: add \(.force) if that is meant\(report.defects)")
    }

    private static func invalid(_ message: Sentence) -> TriremeError { TriremeError(.invalidArgument, message) }
}
