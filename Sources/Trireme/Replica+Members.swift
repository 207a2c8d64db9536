// Changing who the members are, while the cluster works (PROTOCOL §10, members).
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
    ///   - address: IPv4 address or host name at which the others reach the new machine; `nil`: where they reached the former one.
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
    /// which has just stopped does not count.
    ///
    /// - Throws: `invalidArgument`.
    public func isOkToStop(_ member: Int) async throws(TriremeError) -> Bool {
        await Self.pause(ReplicaHost.settlingMilliseconds)
        return try host.refusalToStop(member) == nil
    }

    private func change(_ member: Int, address: String?, keepsData: Bool, force: Bool) async throws(TriremeError) {
        let asked = await awayFromTasks { [host] in
            Result { () throws(TriremeError) in try host.seatChange(member, address: address, keepsData: keepsData) }
        }
        let change = try asked.get()
        await Self.pause(ReplicaHost.settlingMilliseconds)
        guard !Task.isCancelled else { throw TriremeError(.stopped, "the task was cancelled; nothing was changed") }
        guard let errand = try wording.errors({ () throws(TriremeError) in try host.begin(change, force: force) })
        else { return }
        while try !wording.errors({ () throws(TriremeError) in try host.isDone(errand) }) {
            if Task.isCancelled { errand.withdraw() }
            await Self.pause(10)
        }
    }
    /// A cancellation does not end it.
    private static func pause(_ milliseconds: Int) async {
        await Task { try? await Task.sleep(for: .milliseconds(milliseconds)) }.value
    }
}

extension ReplicaHost {
    /// After so long a member that has stopped is known not to vote.
    package static let settlingMilliseconds = Int(ReplicaReport.Member.absenceNanoseconds / 1_000_000) + 50

    /// May look up a name.
    package func seatChange(_ member: Int, address: String?, keepsData: Bool) throws(TriremeError) -> SeatChange {
        let report = board.report
        let others = report.members.indices.filter { $0 != report.me }
        guard others.contains(member) else {
            let found = member == report.me ? "this replica itself: ask another one" : "no member"
            throw TriremeError(
                .invalidArgument,
                "\(member) is \(found); the others are \(others.map(String.init).joined(separator: ", "))")
        }
        var change = SeatChange(ReplicaID(member), keepsData: keepsData)
        guard let address else { return change }
        if IPv4.parse(address) != nil || HostName.isValid(address) {
            change.address = try HostName.onlyAddress(address, "the new address is \"\(address)\"")
        }
        guard change.address != 0 else {
            throw TriremeError(
                .invalidArgument, "address is \"\(address)\"; an IPv4 address such as 10.0.0.9 or a host name is needed"
            )
        }
        guard !HostName.isBroadcast(change.address) else {
            throw TriremeError(
                .invalidArgument, "\(address) is the broadcast address of a network; that of one machine is needed")
        }
        return change
    }

    package func plan(_ change: SeatChange, force: Bool) throws(TriremeError) -> MemberChangePlan {
        try plan(change, force: force, board.report)
    }
    private func plan(_ change: SeatChange, force: Bool, _ report: ReplicaReport) throws(TriremeError)
        -> MemberChangePlan
    {
        let plan: MemberChangePlan
        do {
            plan = try MemberChangePlan(change, report, quorums: quorums, announced: announced, force: force)
        } catch {
            let isOpen = error.code == .unavailable && reactor.hasUnresolvedChange(of: change.member)
            throw isOpen ? Self.unknown(change.member) : error
        }
        guard plan.verdict == .holds || report.versions.level >= Versions.membershipLevel else {
            throw TriremeError(
                .unavailable,
                "the cluster version (level) is \(report.versions.level), and members can be changed from version \(Versions.membershipLevel) on: it rises once "
                    + "every member is up with a release that knows it")
        }
        return plan
    }

    /// Checks a change, and asks the other members to agree to it. Returns `nil` where it holds already.
    package func begin(_ change: SeatChange, force: Bool) throws(TriremeError) -> SeatErrand? {
        let report = board.report
        guard try plan(change, force: force, report).verdict != .holds else { return nil }
        let errand = reactor.begin(SeatErrand(change, expected: report.members[change.member.index].seat))
        guard errand.change == change else {
            throw TriremeError(
                .unavailable,
                "another change of member \(errand.change.member) is in flight, so nothing was changed: wait for its end"
            )
        }
        return errand
    }

    package func isDone(_ errand: SeatErrand) throws(TriremeError) -> Bool {
        let member = errand.change.member
        let isStuck = hasEnded || board.report.isUnresponsive
        if isStuck { errand.withdraw() }
        switch errand.outcome ?? (isStuck ? .unknown : nil) {
        case nil: return false
        // The call returns only when the report shows the change, so that a repetition finds it.
        case .done: return isStuck || board.report.members[member.index].seat != errand.expected
        case .withdrawn where reactor.hasUnresolvedChange(of: member): throw Self.unknown(member)
        case .withdrawn:
            throw TriremeError(
                .unavailable,
                "member \(member) was not changed, and the request is withdrawn: the other members have to be a quorum that has caught up; trireme "
                    + "member list shows them")
        case .overtaken:
            throw TriremeError(
                .unavailable,
                "somebody else has changed member \(member) meanwhile, so this request is withdrawn; trireme member list shows the result"
            )
        case .unknown: throw Self.unknown(member)
        }
    }
    private static func unknown(_ member: ReplicaID) -> TriremeError {
        TriremeError(
            .outcomeUnknown,
            "a change of member \(member) may have been proposed, and may still take effect: once a quorum is up, repeat it with --dry-run, "
                + "which says whether it holds")
    }

    private var announced: Int { reactor.options.engine.core.announced }
    package var survival: String { Survival.sentence(quorums, heard: board.report.voters, announced: announced) }

    /// Why the cluster would not go on without a member; `nil` where it would.
    package func refusalToStop(_ member: Int) throws(TriremeError) -> String? {
        let report = board.report
        guard report.members.indices.contains(member) else {
            throw TriremeError(
                .invalidArgument, "\(member) is not a member; the members are 0 to \(report.members.count - 1)")
        }
        guard !report.isUnresponsive, report.readiness != .ended else {
            return "this replica cannot tell, since \(report.reason): ask another one"
        }
        var rest = report.voters
        rest.remove(ReplicaID(member))
        guard !Survival.goesOn(quorums, rest) else { return nil }
        return
            "without member \(member), the members that vote (\(MemberChangePlan.list(rest))) are not a quorum: do not stop it yet"
    }

    /// Tells the other members where this replica serves its live page, instead of what its configuration says.
    package func announce(adminAddress: HostPort) { reactor.addresses.announce(adminAddress: "\(adminAddress)") }

    /// What a member has told of its admin address.
    package func adminAddress(of member: Int) -> HostPort? {
        reactor.addresses.introduction(of: member, at: board.report.members[member].address).adminAddress.flatMap(
            HostPort.init)
    }
}
