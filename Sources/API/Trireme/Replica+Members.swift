// Changing who the members are, while the cluster works (PROTOCOL §10, members).
import TriremeControl
import TriremeCore
import TriremeRuntime

extension Replica {
    /// Gives a member's place to another machine: its present data directory is refused from then on, whoever starts it. The new machine starts with an
    /// empty directory and `joins: true`, and counts by itself once it holds what is decided.
    ///
    /// A machine that is lost and comes back at its old address with an empty directory needs no such word. A call that asks for what holds already
    /// returns at once.
    ///
    /// - Parameters:
    ///   - address: IP address or host name at which the others reach the new machine; `nil`: where they reached the former one.
    ///   - force: replace a healthy member at its own address, and ask although the others seem to be no quorum.
    /// - Throws: `invalidArgument` or `unavailable` where nothing was changed and nothing will be. `outcomeUnknown` where the change may still
    ///   take effect: call again to find out. A task that is cancelled withdraws the change.
    public func replace(_ member: Int, address: String? = nil, force: Bool = false) async throws(TriremeError) {
        try await change(member, address: address, keepsData: false, force: force)
    }

    /// Tells all members at which address a member is reached that goes on with its data directory, on this machine or on another one.
    ///
    /// - Throws: as ``replace(_:address:force:)``.
    public func move(_ member: Int, to address: String, force: Bool = false) async throws(TriremeError) {
        try await change(member, address: address, keepsData: true, force: force)
    }

    /// Whether the other members elect and decide without this one, which may be this replica. It takes a quarter of a second, so that a member
    /// which has just stopped does not count. At a host with shards, the directory and the registers must go on without the member's host too.
    ///
    /// - Throws: `invalidArgument`.
    public func isOkToStop(_ member: Int) async throws(TriremeError) -> Bool {
        await Self.pause(ReplicaHost.settlingMilliseconds)
        guard try host.refusalToStop(member) == nil, await host.keepersRefusalToStop(member) == nil else {
            return false
        }
        // The keepers may take seconds, in which a member may fail.
        return try host.refusalToStop(member) == nil
    }

    /// Adds a member to the running cluster. Start its replica afterwards, with ``configurationInForce``, an empty directory and `joins: true`.
    ///
    /// The member begins as a learner. The cluster gives it its role once it has caught up; ``ReplicaStatus/Member/role`` shows that.
    /// A repeated call returns the same number. At a loopback address it does so only until that member has started.
    ///
    /// - Parameters:
    ///   - address: IP address or host name at which the others reach the new machine.
    ///   - id: its number, 0 to 14; `nil`: the lowest vacant one.
    ///   - force: go on although the cluster would survive less than it should, or another member has that address.
    /// - Returns: the member's number.
    /// - Throws: as ``replace(_:address:force:)``.
    @discardableResult
    public func addMember(
        address: String, role: MemberRole = .voter, id: Int? = nil, force: Bool = false
    ) async throws(TriremeError) -> Int {
        try await addMember(address: address, role: role, id: id, force: force) { true }
    }
    @discardableResult
    package func addMember(address: String, role: MemberRole, id: Int?, force: Bool, provided isWanted: () -> Bool)
        async throws(TriremeError) -> Int
    {
        let found = await awayFromTasks { [host] in Result { () throws(TriremeError) in try host.address(address) } }
        return try await change(.add(address: found.get(), role: role, id: id), force: force, provided: isWanted)!
    }

    /// Removes a member for good. It may be down, the sequencer, or this replica. Its replica ends once it hears of that.
    ///
    /// - Parameters:
    ///   - quorums: those of the remaining voters and witnesses. They are needed where the present ones are not majorities.
    ///   - force: go on although the cluster would survive less than it should.
    /// - Throws: as ``replace(_:address:force:)``.
    public func removeMember(
        _ member: Int, quorums: Configuration.QuorumSystem? = nil, force: Bool = false
    ) async throws(TriremeError) {
        try await change(.assign(nil, to: member, quorums: quorums), force: force)
    }

    /// Makes a voter of a learner that has caught up, or a learner of a voter. A witness stays one until it is removed.
    ///
    /// The parameters and errors are those of ``removeMember(_:quorums:force:)``.
    public func setRole(
        _ role: MemberRole, of member: Int, quorums: Configuration.QuorumSystem? = nil, force: Bool = false
    ) async throws(TriremeError) {
        try await change(.assign(role, to: member, quorums: quorums), force: force)
    }

    /// Changes the quorums of the running cluster.
    ///
    /// Groups and rules name members by id. Grids and weights take the voters and witnesses in the order of their ids.
    ///
    /// - Parameter force: go on although the cluster would survive less than it should.
    /// - Throws: as ``replace(_:address:force:)``.
    public func setQuorums(_ quorums: Configuration.QuorumSystem, force: Bool = false) async throws(TriremeError) {
        try await change(.quorums(quorums), force: force)
    }

    /// This replica's configuration, with the members, roles and quorums that the cluster has now. A new member starts with it.
    public var configurationInForce: Configuration { host.configurationInForce }

    private func change(_ member: Int, address: String?, keepsData: Bool, force: Bool) async throws(TriremeError) {
        let asked = await awayFromTasks { [host] in
            Result { () throws(TriremeError) in try host.seatChange(member, address: address, keepsData: keepsData) }
        }
        try await change(.seat(asked.get()), force: force)
    }

    /// Returns the member that the request concerns.
    ///
    /// - Parameter isWanted: is asked just before the request is made, which is a while after the call.
    @discardableResult
    package func change(_ request: ChangeRequest, force: Bool, provided isWanted: () -> Bool = { true })
        async throws(TriremeError) -> Int?
    {
        await Self.pause(ReplicaHost.settlingMilliseconds)
        guard !Task.isCancelled else { throw TriremeError(.stopped, "\(.cancelled); nothing was changed") }
        guard isWanted() else { throw TriremeError(.unavailable, "the members or the request have changed meanwhile") }
        let plan = try wordedForSwift { () throws(TriremeError) in try host.plan(request, force: force) }
        guard let errand = try wordedForSwift({ () throws(TriremeError) in try host.begin(plan) })
        else { return plan.member }
        while try !wordedForSwift({ () throws(TriremeError) in try host.isDone(errand) }) {
            if Task.isCancelled { errand.withdraw() }
            await Self.pause(10)
        }
        return plan.member
    }
    /// A cancellation does not end it.
    private static func pause(_ milliseconds: Int) async {
        await Task { try? await Task.sleep(for: .milliseconds(milliseconds)) }.value
    }
}

extension ReplicaHost {
    /// After so long a member that has stopped is known not to vote. A replica at rest excuses its silence for a while first.
    package static let settlingMilliseconds: Int =
        Int(
            (ReplicaReport.Member.absenceNanoseconds + Rest.excusedNanoseconds(interval: ReactorOptions.restNanoseconds))
                / 1_000_000) + 50

    /// May look up a name.
    package func seatChange(_ member: Int, address: String?, keepsData: Bool) throws(TriremeError) -> SeatChange {
        let report = board.report
        let others = report.ids.filter { $0 != report.me }
        guard others.contains(member) else {
            let found = member == report.me ? "this replica itself: ask another one" : "no member"
            throw TriremeError(
                .invalidArgument,
                "\(member) is \(found); the others are \(others.map(String.init).joined(separator: ", "))")
        }
        var change = SeatChange(ReplicaID(member), keepsData: keepsData)
        if let address { change.address = try self.address(address) }
        return change
    }

    /// The address of one machine. May look up a name.
    package func address(_ text: String) throws(TriremeError) -> IPAddress {
        let isHost = IPAddress(text) != nil || HostName.isValid(text)
        let report = board.report
        let isV6: Bool = report.members[report.me].address.isV6
        let address = isHost ? try HostName.onlyAddress(text, "the new address is \"\(text)\"", prefersV6: isV6) : 0
        guard address != 0 else {
            throw TriremeError(
                .invalidArgument,
                "address is \"\(text)\"; an IP address such as 10.0.0.9 or fd00::9, or a host name is needed")
        }
        guard !HostName.isBroadcast(address) else {
            throw TriremeError(
                .invalidArgument, "\(text) is the broadcast address of a network; that of one machine is needed")
        }
        return address
    }

    package func plan(_ request: ChangeRequest, force: Bool) throws(TriremeError) -> MemberChangePlan {
        let report = board.report
        guard report.isInNewestEpoch, let quorums = report.quorums else {
            throw TriremeError(
                .unavailable,
                "this replica has not caught up with the last change of the members, so nothing was changed: ask another one"
            )
        }
        if hasFiles, case .add(_, .witness, _) = request {
            throw TriremeError(.invalidArgument, StateFileThreads.refusalOfWitness)
        }
        let plan: MemberChangePlan
        do {
            plan = try RolePlanner(report, quorums: quorums, configuration, force: force).plan(request)
        } catch {
            guard error.code == .unavailable else { throw error }
            let member = request.member(in: report).map { ReplicaID($0) }
            throw reactor.hasUnresolvedChange(of: member) ? Self.unknown(member) : error
        }
        guard plan.change != nil else {
            // A replacement is repeated while members are down, and the new machine checks its place itself.
            if case .seat = request { return plan }
            try report.checkKnowsMembers()
            return plan
        }
        return plan
    }

    /// Asks the other members to agree to a change. Returns `nil` where it holds already.
    package func begin(_ plan: MemberChangePlan) throws(TriremeError) -> MemberErrand? {
        guard let change = plan.change else { return nil }
        guard !hasEnded else {
            throw TriremeError(.unavailable, "this replica has ended, so nothing was changed: ask another one")
        }
        let errand = reactor.begin(MemberErrand(change))
        guard errand.change == change else {
            throw TriremeError(
                .unavailable,
                "another change of \(Self.subject(errand.change.member)) is in flight, so nothing was changed: wait for its end"
            )
        }
        return errand
    }

    package func isDone(_ errand: MemberErrand) throws(TriremeError) -> Bool {
        let (member, isEnded, report) = (errand.change.member, hasEnded, board.report)
        // A replica that has removed itself ends as soon as that is decided.
        if isEnded, wasRemoved, case .shape(let change) = errand.change, member?.index == report.me,
            change.role == .vacant
        {
            return true
        }
        let isStuck = isEnded || report.isUnresponsive
        if isStuck { errand.withdraw() }
        switch errand.outcome ?? (isStuck ? .unknown : nil) {
        case nil: return false
        // The call returns only when the report shows the change, so that a repetition finds it.
        case .done: return isStuck || errand.isShown(in: report)
        case .withdrawn where reactor.hasUnresolvedChange(of: member): throw Self.unknown(member)
        case .withdrawn:
            throw TriremeError(
                .unavailable,
                "\(Self.subject(member)) \(member == nil ? "were" : "was") not changed, and the request is withdrawn: the other members have to be a "
                    + "quorum that has caught up; \(.memberList) shows them\(report.defects)")
        case .overtaken:
            throw TriremeError(
                .unavailable,
                "somebody else has changed the members meanwhile, so this request is withdrawn; \(.memberList) shows the result"
            )
        case .unknown: throw Self.unknown(member)
        }
    }
    package func hasUnresolvedChange(of member: Int) -> Bool { reactor.hasUnresolvedChange(of: ReplicaID(member)) }
    package var wasRemoved: Bool { failure?.cause == .memberRemoved }

    private static func subject(_ member: ReplicaID?) -> String { member.map { "member \($0)" } ?? "the quorums" }
    private static func unknown(_ member: ReplicaID?) -> TriremeError {
        TriremeError(
            .outcomeUnknown,
            "a change of \(subject(member)) may have been proposed, and may still take effect: once a quorum is up, "
                + "\(.command("repeat it with --dry-run, which says", swift: "repeat the call, which tells")) whether it holds"
        )
    }

    package var survival: String {
        let report = board.report
        guard report.isInNewestEpoch else {
            return "This replica catches up, and does not know yet how the others fare."
        }
        if !quorums.isClassic(report.healthyVoters), quorums.isClassic(report.voters) {
            return "Too few members are healthy, so no further replica may fail\(report.defects.text)."
        }
        return Survival.sentence(
            quorums, heard: report.healthyVoters, witnesses: report.shape.stateless,
            announced: configuration.announcedMembers) + report.warningOfDispute
    }

    /// Its paths are absolute, so that they mean the same in a file elsewhere.
    package var configurationInForce: Configuration {
        let report = board.report
        var file = configuration.inForce(report, hostName: hostName, adminAddress: adminAddress)
        for id in report.ids {
            file.take(reactor.addresses.introduction(of: id, at: report.members[id].address), of: id)
        }
        return file.withAbsolutePaths
    }

    /// Why the cluster would not go on without a member; `nil` where it would.
    package func refusalToStop(_ member: Int) throws(TriremeError) -> String? {
        let report = board.report
        guard report.ids.contains(member) else {
            throw TriremeError(
                .invalidArgument, "\(member) is not a member; the members are \(Configuration.words(report.ids))")
        }
        guard !report.isUnresponsive, report.readiness != .ended else {
            return "this replica cannot tell, since \(report.reason.text): ask another one"
        }
        guard report.isInNewestEpoch else { return "this replica cannot tell, since it catches up: ask another one" }
        var rest = report.healthyVoters
        rest.remove(ReplicaID(member))
        guard Survival.goesOn(quorums, rest, witnesses: report.shape.stateless) else {
            let idle: [Int] = report.ids.filter {
                $0 != member && report.members[$0].isAcceptor && report.members[$0].isPresent
                    && !report.members[$0].isVoting
            }
            return
                "without member \(member), the members that vote (\(MemberChangePlan.list(rest))) are not a quorum: do not stop it yet\(report.defects.text)"
                + (idle.first.map {
                    ". Member \($0) runs and does not vote: if that lasts, its log says why, or asks for trireme member readmit"
                } ?? "")
        }
        let copying = report.ids.first {
            $0 != member && report.members[$0].isHeard && report.members[$0].isCopyingFeeds
        }
        return copying.map { "member \($0) still copies kept events from the others: do not stop member \(member) yet" }
    }

    /// The same for what the member's host keeps beside its shards.
    func keepersRefusalToStop(_ member: Int) async -> String? {
        guard let shard = configuration.share?.shard else { return nil }
        return await keeping?.refusalToStop(member: member, ofShard: shard)
    }

    /// Tells the other members where this replica serves its live page, instead of what its configuration says.
    package func announce(adminAddress: HostPort) { reactor.addresses.announce(adminAddress: "\(adminAddress)") }

    /// Tells the other members where remote clients reach this replica.
    package func announce(clientAddress: String) { reactor.addresses.announce(clientAddress: clientAddress) }
    /// What a member has told of its address for remote clients.
    package func clientAddress(of member: Int, in report: ReplicaReport) -> String? {
        reactor.addresses.introduction(of: member, at: report.members[member].address).clientAddress
    }

    package func announce(access: String) { reactor.addresses.announce(access: access) }
    package func access(of member: Int, in report: ReplicaReport) -> String? {
        reactor.addresses.introduction(of: member, at: report.members[member].address).access
    }
    /// The name that a member has given for itself.
    package func hostName(of member: Int) -> String? {
        board.report.members.dropFirst(member).first.flatMap {
            reactor.addresses.introduction(of: member, at: $0.address).hostName
        }
    }
    /// What a member has told of its admin address.
    package func adminAddress(of member: Int) -> HostPort? {
        let members = board.report.members
        guard members.indices.contains(member) else { return nil }
        return reactor.addresses.introduction(of: member, at: members[member].address).adminAddress.flatMap(
            HostPort.init)
    }
}
