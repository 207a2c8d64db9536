// Keeps the directory in step with the members of one shard, and replaces those that the directory wants replaced (PROTOCOL §22).
import TriremePlacement
import TriremeRuntime

/// The shard's own log decides who its members are. The directory adds which hosts they are.
struct ShardMembers {
    private let shard: Int
    private let replica: Replica
    private let report: ReplicaReport
    private let base: HostBase
    /// Whether this host does the shard's share of the directory's work. It is no harm if two do.
    let isInCharge: Bool

    /// `nil` while the replica may not know the present members.
    init?(of shard: Int, _ replica: Replica, _ base: HostBase) {
        let report = replica.host.board.report
        guard report.readiness == .ready, (try? report.checkKnowsMembers()) != nil else { return nil }
        (self.shard, self.replica, self.report, self.base) = (shard, replica, report, base)
        isInCharge = Self.isInCharge(of: shard, report, base)
    }

    /// That is the sequencer's host. The first voter takes over from a witness, and from a host that the directory's news does not reach.
    private static func isInCharge(of shard: Int, _ report: ReplicaReport, _ base: HostBase) -> Bool {
        func isCutOff(_ member: Int) -> Bool {
            guard member != report.me, let directory = base.store.directory,
                let seat = directory.layout.shard(shard)?.members.first(where: { $0.id == member })
            else { return false }
            // A host that is cut off itself takes all others for dead.
            return base.network.health(of: seat.host) == .dead && base.proposer.hasQuorum(in: directory)
        }
        guard let sequencer = report.sequencer, report.members[sequencer].role == .witness || isCutOff(sequencer) else {
            return report.role == .sequencer
        }
        return report.me
            == report.ids.first {
                report.members[$0].role == .voter && ($0 == report.me || report.members[$0].isHeard) && !isCutOff($0)
            }
    }

    /// It changes whenever ``record()`` may have something to do.
    func fingerprint(at version: UInt64) -> [UInt64] {
        [version, UInt64(report.newestEpoch), isInCharge ? 1 : 0]
            + report.ids.flatMap { id -> [UInt64] in
                let address: IPAddress = report.members[id].address
                return [
                    UInt64(id), report.members[id].isAcceptor ? 1 : 0, address.high, UInt64(address.middle),
                    UInt64(address.low),
                ]
            }
    }

    // MARK: Recording

    func record() async throws(TriremeError) {
        let (inForce, addresses) = (replica.configurationInForce, base.network.addresses)
        guard replica.host.board.report.newestEpoch == report.newestEpoch, inForce.members.map(\.id) == report.ids
        else {
            throw TriremeError(.unavailable, "its members are changing")
        }
        try await base.proposer.change { directory in
            guard let known = directory.layout.shard(shard), report.newestEpoch >= known.epoch,
                isInCharge
                    || known.seat(of: base.id)?.id != report.me && known.members.contains(where: { $0.id == report.me })
            else { return }
            var (present, hosts) = (inForce, [Int: Int]())
            // A replica that has the founders as its members again describes them as the founders.
            if present.founded == nil, known.founded != nil {
                (present.founded, present.epoch) = (known.founded, Int(report.newestEpoch))
            }
            for (place, member) in inForce.members.enumerated() {
                let host = self.host(of: member.id, besides: Array(hosts.values), known, addresses, &directory)
                hosts[member.id] = host.id
                let (seat, found) = (known.seat(of: host.id), report.members[member.id])
                // Only an address that the shard's log has is in force at all members.
                let usual = seat?.address ?? host.address
                let isUsual = found.seat.address == 0 || addresses.number(of: usual) ?? found.address == found.address
                present.members[place].address = isUsual ? usual : found.address.description
                present.members[place].logDevice = member.id == report.me ? member.logDevice : seat?.logDevice
            }
            directory.layout.adopt(present, asShard: shard) { hosts[$0.id] }
        }
    }

    /// A member at an address that no host has becomes a new host.
    private func host(
        of member: Int, besides taken: [Int], _ known: Configuration.Shard, _ addresses: HostAddresses,
        _ directory: inout Directory
    ) -> Configuration.Member {
        let (layout, found) = (directory.layout, report.members[member])
        func isThere(_ address: String) -> Bool { addresses.number(of: address) == found.address }
        if member == report.me, let own = layout.member(base.id) { return own }
        let seat = known.members.first { $0.id == member && $0.host != base.id }
        let former = seat.flatMap { layout.member($0.host) }
        if let former, found.seat.address == 0 || isThere(seat?.address ?? former.address) || isThere(former.address) {
            return former
        }
        let free = layout.members.filter {
            isThere($0.address) && known.seat(of: $0.id) == nil && !(taken + [base.id]).contains($0.id)
        }
        let arriving = directory.records.replacements.filter { $0.shard == shard }.compactMap { work in
            free.first { $0.id == work.arriving }
        }
        // A member that has moved keeps its data, and so its host.
        if let host = arriving.first ?? free.first ?? (found.awaitsSuccessor ? nil : former) { return host }
        directory.layout.members.append(
            Configuration.Member(id: directory.records.nextHost, address: found.address.description))
        directory.layout.equip(
            at: layout.members.count, like: layout.member(base.id) ?? layout.members[0], adminAddress: nil)
        directory.noteNewHosts()
        return directory.layout.members[layout.members.count]
    }

    // MARK: Replacing

    /// Does the next step. The directory has the present members.
    ///
    /// - Returns: what the replacement waits for.
    func advance(_ replacement: Directory.Replacement, in directory: Directory) async throws(TriremeError) -> String? {
        guard let known = directory.layout.shard(shard), known.members.map(\.id) == report.ids else { return nil }
        // ◆ Otherwise a cancellation would remove the new member while the old one leaves.
        guard !report.ids.contains(where: { report.members[$0].nextRole == .vacant }) else { return nil }
        guard !replacement.isCancelled else {
            if let added = known.seat(of: replacement.arriving) {
                return try await remove(added.id, for: replacement)
            } else if !replica.host.hasUnresolvedChange(of: vacancy) {
                try await base.proposer.change { directory in
                    guard isCurrent, directory.layout.shard(shard)?.seat(of: replacement.arriving) == nil else {
                        return
                    }
                    directory.records.replacements.removeAll { $0 == replacement }
                }
            }
            return nil
        }
        if let arriving = directory.layout.member(replacement.arriving) {
            let role = MemberRole(rawValue: replacement.role) ?? .voter
            guard let seat = known.seat(of: arriving.id) else {
                // With its number, a repetition adds no second member. Hosts may share a machine, which needs force.
                try await replica.addMember(address: arriving.address, role: role, id: vacancy, force: true) {
                    isWanted(replacement)
                }
                return nil
            }
            let member = report.members[seat.id]
            guard member.isPresent else { return "waiting for its replica on host \(arriving.id) to start" }
            // Such a member is not promoted.
            guard !member.isOutvoted else {
                return "its replica on host \(arriving.id) \(StateDoubt.differs.words(onHost: arriving.id))"
            }
            // ◆ The old replica stays until the new one has the state.
            guard seat.role == role,
                role == .learner ? !member.isNewcomer && member.slotsBehind < 1_000 : member.isVoting
            else {
                return "its replica on host \(arriving.id) catches up, and is \(member.slotsBehind) slots behind"
            }
            let leaving = known.seat(of: replacement.leaving)?.id
            if role != .witness, let doubt = StateDoubt(about: seat.id, replacing: leaving, in: report) {
                return "its replica on host \(arriving.id) \(doubt.words(onHost: base.id))"
            }
        }
        if known.seat(of: replacement.arriving) != nil, let leaving = known.seat(of: replacement.leaving) {
            return try await remove(leaving.id, for: replacement)
        }
        return nil
    }

    private var vacancy: Int { (0...report.ids.count).first { !report.ids.contains($0) } ?? 0 }
    private var isCurrent: Bool {
        ShardMembers(of: shard, replica, base).map { $0.isInCharge && $0.report.newestEpoch == report.newestEpoch }
            == true
    }
    private func isWanted(_ replacement: Directory.Replacement) -> Bool {
        isCurrent && base.store.directory?.records.replacements.contains(replacement) == true
    }

    private func remove(_ member: Int, for replacement: Directory.Replacement) async throws(TriremeError) -> String? {
        let staying = replacement.isCancelled ? replacement.leaving : replacement.arriving
        guard await base.steering.pass(clientsOf: shard, from: replacement.losing, to: staying) else {
            return "its replica on host \(replacement.losing) answers its last commands"
        }
        // The shard then survives as much as it did before the new member came.
        let isWhole = report.ids.allSatisfy {
            $0 == member || !report.members[$0].isAcceptor || report.members[$0].isHealthy
        }
        try await replica.change(.assign(nil, to: member, quorums: nil), force: isWhole) { isWanted(replacement) }
        return nil
    }
}
