// What a configuration must satisfy before anything starts. Each refusal: what, found, needed, how to mend it.
import TriremeBasics

extension Configuration {
    /// Bounds of the log's shape, in the units of the settings.
    static let segmentMebibytesAllowed = 1...4_096
    static let segmentsAllowed = 4...4_096
    /// A window is also bounded by memory: at 15 members and 60 KiB, 64 batches take about 270 MiB of receive buffers.
    static let windowBatchesAllowed = 1...64
    static let sealAfterMicrosecondsAllowed = 0...100_000
    static let pollMicrosecondsAllowed = 0...1_000_000
    static let refuseAfterMillisecondsAllowed = 0...3_600_000
    /// From what every IPv4 host carries to the longest datagram.
    static let mtuAllowed = 576...65_535
    /// A byte names a partition, and no machine has CPUs for more.
    static let partitionsAllowed = 1...64
    static let hostsMaximum: Int = 4_096

    /// Checks every rule.
    /// - Throws: ``TriremeError/Code/invalidConfiguration`` for the first one that is broken.
    public func validate() throws(TriremeError) {
        if shards.isEmpty, members.contains(where: { $0.publicKey != nil }) {
            try validateMembers(most: Limits.members)
            return try validateSettings()
        }
        try refusePublicKeys()
        guard !shards.isEmpty else {
            _ = try validatedQuorums()
            return
        }
        try validateMembers(most: Self.hostsMaximum)
        try validateSettings()
        try ShardRules(self).check()
    }

    /// An operator who lists public keys expects members that need not trust each other.
    private func refusePublicKeys() throws(TriremeError) {
        guard let member = members.first(where: { $0.publicKey != nil }) else { return }
        throw Self.invalid(
            "members: member \(member.id) has a publicKey, and this runs members that trust each other: "
                + "run a ByzantineReplica without shards, or take the keys out")
    }

    /// Checks every rule. Returns the quorums of the founders.
    package func validatedQuorums() throws(TriremeError) -> Quorums {
        try refusePublicKeys()
        guard shards.isEmpty else {
            throw Self.invalid(
                "shards is set, and this runs or describes one order: start the host \(.swift("with a ShardHost", c: "with trireme_open_host")) or trireme serve, or use one shard's "
                    + "configuration, from ofShard")
        }
        if let member = members.first(where: { !$0.disks.isEmpty }) {
            throw Self.invalid(
                "members: member \(member.id) has disks, which only a cluster with shards uses: add shards, or take it out"
            )
        }
        try validateMembers(most: Limits.members)
        try validateRoles()
        try validateSettings()
        try validateLogDevices()
        let system = founding.quorums ?? .sizes(Self.defaultQuorums(members: founding.members))
        do throws(QuorumError) {
            guard founded == nil else {
                let listed = try listedQuorums.checked(among: acceptors).quorums
                try Self.checkAnnounced(announcedMembers, listed, rounds)
                do throws(QuorumError) {
                    return try system.quorums(members: founding.members, allowSingleCopy: true)
                } catch {
                    throw QuorumError("founded.\(error)", sets: error.sets)
                }
            }
            let quorums = try system.quorums(members: members.count, allowSingleCopy: allowSingleCopy)
            // Of one member there is never more than one copy, which nobody should learn too late.
            guard quorums.classic > 1 || allowSingleCopy else { throw Quorums.singleCopy("one member alone") }
            try Self.checkAnnounced(announcedMembers, quorums, rounds)
            return quorums
        } catch {
            throw TriremeError(.invalidConfiguration, error.description, cause: error)
        }
    }

    /// The rules that do not depend on how many orders the cluster has.
    private func validateSettings() throws(TriremeError) {
        try validateGroup()
        try validateSites()
        try validateTimeouts()
        try validateEncryption()
        try validateAccess()
        try Self.check("\(.segmentMebibytes)", segmentMebibytes, Self.segmentMebibytesAllowed)
        try Self.check("\(.segments)", segments, Self.segmentsAllowed)
        try Self.check("batchBytes", batchBytes, Limits.batchBytesMinimum...Limits.batchBytesMaximum)
        guard batchBytes % Limits.pageBytes == 0 else {
            throw Self.invalid(
                "batchBytes is \(batchBytes); it must be whole pages of \(Limits.pageBytes) bytes: "
                    + "\(batchBytes / Limits.pageBytes * Limits.pageBytes) is the next lower one")
        }
        if let windowBatches { try Self.check("windowBatches", windowBatches, Self.windowBatchesAllowed) }
        try Self.check("refuseAfterMilliseconds", refuseAfterMilliseconds, Self.refuseAfterMillisecondsAllowed)
        try Self.check("partitions", partitions, Self.partitionsAllowed)
        try Self.check("maximumReplyBytes", maximumReplyBytes, 1...1 << 31)
        try Self.check(
            "maximumCommandBytes", maximumCommandBytes, Limits.batchBytesMaximum...Limits.commandBytesMaximum)
        try Self.check("replyBudgetMebibytes", replyBudgetMebibytes, 16...1 << 20)
        if let storeMebibytes { try Self.check("storeMebibytes", storeMebibytes, 1...1 << 26) }
        try Self.check("sessions.maximum", sessions.maximum, 0...Limits.sessions)
        try Self.check("sessions.replyBytes", sessions.replyBytes, 0...Limits.commandBytesMaximum)
        try Self.check("sessions.keptMebibytes", sessions.keptMebibytes, 1...1_024)
        try Self.check("feeds.eventBytes", feeds.eventBytes, 0...1 << 40)
        try Self.check("feeds.commandBytes", feeds.commandBytes, 0...1 << 40)
        try Self.check("feeds.holdBytes", feeds.holdBytes, 0...1 << 40)
        if let busyPollMicroseconds { try Self.check("busyPollMicroseconds", busyPollMicroseconds, 0...10_000) }
        if let mtu { try Self.check("mtu", mtu, Self.mtuAllowed) }
        try Self.check("catchUpPercent", catchUpPercent, 1...100)
        if let level { try Self.check("level", level, 1...Int(Versions.newestLevel)) }
        try Self.check("sealAfterMicroseconds", sealAfterMicroseconds, Self.sealAfterMicrosecondsAllowed)
        try checkRangesCanFollow()
        if let pollMicroseconds { try Self.check("pollMicroseconds", pollMicroseconds, Self.pollMicrosecondsAllowed) }
    }

    /// Refuses to name members where that would not be safe, or names nobody (PROTOCOL §14).
    package static func checkAnnounced(_ announced: Int, _ quorums: Quorums, _ rounds: Rounds = .classic)
        throws(QuorumError)
    {
        guard announced != 0 else { return }
        guard quorums.mayAnnounce else {
            throw QuorumError(
                "announcedMembers is \(announced), and a Q1 may have \(quorums.phase1) of \(quorums.members) members; two Q1 need to "
                    + "meet, so each needs more than half of them: raise |Q1| to \(quorums.members / 2 + 1), or leave announcedMembers out"
            )
        }
        guard (quorums.classic...quorums.members).contains(announced) else {
            throw QuorumError(
                "announcedMembers is \(announced); it must be in \(quorums.classic) ... \(quorums.members), from the smallest Q2 to all "
                    + "members, or be 0")
        }
        guard rounds != .fast, rounds != .rotating else {
            throw QuorumError(
                "announcedMembers is \(announced), and ordering is \"\(rounds.rawValue)\", whose rounds name nobody: set ordering to \"classic\" or "
                    + "\"adaptive\", or leave announcedMembers out")
        }
    }

    private func validateMembers(most: Int) throws(TriremeError) {
        try Self.check("members: their number", members.count, 1...most)
        var seen: [String: Int] = [:]
        for (place, member) in members.enumerated() {
            let index = member.id
            guard founded != nil || !shards.isEmpty || index == place else {
                // A member's directory and key belong to its id, so a shuffled list must keep its ids.
                let isShuffled = members.map(\.id).sorted() == Array(members.indices)
                throw Self.invalid(
                    "members: the one at place \(place) has id \(index); ids count up from 0 in the order of the list: "
                        + (isShuffled ? "sort the list by id" : "set it to \(place)"))
            }
            guard (0..<most).contains(index), place == 0 || index > members[place - 1].id else {
                throw Self.invalid(
                    "members: the one at place \(place) has id \(index); ids rise in the order of the list, from 0 to "
                        + "\(most - 1): \(.memberFilePrints) the right ones")
            }
            for (name, text) in [("address", member.address), ("formerAddress", member.formerAddress)] {
                if let text, !Self.isHost(text) { throw Self.refusal(of: text, as: name, of: index) }
            }
            if let text = member.bindAddress, IPAddress(text)?.isOfMachine != true {
                throw Self.invalid(
                    "members: member \(index) has bindAddress \"\(text)\"; the address that its own interface has is needed, such as 10.0.0.\(index + 1)"
                )
            }
            if let text = member.bindAddress, IPAddress.isLoopback(text), !IPAddress.isLoopback(member.address) {
                throw Self.invalid(
                    "members: member \(index) has bindAddress \(text), which no other machine reaches: give the address of its network interface"
                )
            }
            for (name, text) in [("adminAddress", member.adminAddress), ("benchAddress", member.benchAddress)] {
                guard let text, HostPort(text) == nil else { continue }
                throw Self.invalid(
                    "members: member \(index) has \(name) \"\(text)\"; an IP address and a port are needed, such as 10.0.0.\(index + 1):7500 or [fd00::\(index + 1)]:7500"
                )
            }
            try member.validateClientAddresses()
            // With shards, a clientPort begins a row of ports, which the shards' own rules check.
            for (name, port) in [
                ("respPort", member.respPort), ("clientPort", shards.isEmpty ? member.clientPort : nil),
            ] {
                guard let port else { continue }
                guard port > 0 else {
                    throw Self.invalid("members: member \(index) has \(name) 0; a port from 1 to 65535 is needed")
                }
                if let other = seen.updateValue(index, forKey: "\(member.address.lowercased()):\(port)") {
                    let users: String =
                        other == index ? "member \(index) has respPort and" : "\(other) and \(index) both have"
                    throw Self.invalid("members: \(users) \(name) \(port) at \(member.address); give each its own")
                }
            }
        }
        guard interface.utf8.count < 16 else {
            throw Self.invalid(
                "interface is \"\(interface)\"; the name of a network interface is needed (ip link lists them)")
        }
    }

    private func validateSites() throws(TriremeError) {
        for member in members {
            guard let site = member.site else { continue }
            let isName = site.utf8.allSatisfy { $0 > 32 && $0 != 127 } && (1...64).contains(site.utf8.count)
            guard isName, site != "follow", site != "anywhere" else {
                throw Self.invalid(
                    "members: member \(member.id) has site \"\(site.prefix(70))\"; a name of 1 to 64 bytes without spaces is needed, such "
                        + "as \"eu-west\", other than \"follow\" and \"anywhere\"")
            }
        }
        // The members of that site may have left.
        guard founded == nil, case .site(let wanted) = sequencer, !members.contains(where: { $0.site == wanted }) else {
            return
        }
        let sites = Set(members.compactMap(\.site)).sorted().map { "\"\($0)\"" }
        throw Self.invalid(
            "sequencer is \"\(wanted.prefix(70))\", and no member has that site; it must be \"follow\", \"anywhere\", or "
                + (sites.isEmpty
                    ? "a name that you give some members as their site" : "one of \(sites.joined(separator: ", "))"))
    }

    private func validateTimeouts() throws(TriremeError) {
        let (least, most) = timeouts.suspicionMilliseconds
        try Self.check("timeouts.suspicionMinMilliseconds", least, 1...10_000)
        try Self.check("timeouts.suspicionMaxMilliseconds", most, 1...10_000)
        guard least <= most else {
            throw Self.invalid(
                "timeouts.suspicionMaxMilliseconds is \(most), below timeouts.suspicionMinMilliseconds, which is \(least): raise the one "
                    + "or lower the other")
        }
        try Self.check("timeouts.electionMaxMilliseconds", timeouts.electionMaxMilliseconds, 1_000...600_000)
    }

    /// An address that a machine can have, or a name for one.
    private static func isHost(_ text: String) -> Bool { IPAddress(text)?.isOfMachine ?? HostName.isValid(text) }

    private static func refusal(of text: String, as setting: String, of id: Int) -> TriremeError {
        let needed: String =
            IPAddress(String(text.prefix { $0 != "%" }))?.isLinkLocalV6 == true
            ? "a link-local address does not do: give the interface one such as fd00::\(id + 1)"
            : "an IPv4 address such as 10.0.0.\(id + 1), an IPv6 address without brackets or a host name is needed"
        return invalid("members: member \(id) has \(setting) \"\(text)\"; \(needed)")
    }

    /// All addresses that members send from or to are of one family.
    private func validateFamily() throws(TriremeError) {
        let written: [(id: Int, address: IPAddress)] =
            members.flatMap { member in
                [member.address, member.formerAddress, member.bindAddress].compactMap { text in
                    text.flatMap { IPAddress($0) }.map { (member.id, $0) }
                }
            }
            + shards.flatMap(\.members).compactMap { seat in
                seat.address.flatMap { IPAddress($0) }.map { (seat.host, $0) }
            }
        guard let first = written.first else { return }
        if let other = written.first(where: { $0.address.isV6 != first.address.isV6 }) {
            let second: String = other.id == first.id ? "also" : "member \(other.id) has"
            throw Self.invalid(
                "members: member \(first.id) has \(first.address) and \(second) \(other.address); a cluster uses either IPv4 or IPv6: "
                    + "give all members addresses of one family"
            )
        }
        guard first.address.isV6 else {
            guard IPAddress(group.address)?.isV6 == true else { return }
            throw Self.invalid(
                "group.address is \(group.address), and member \(first.id) is at \(first.address); a cluster uses either IPv4 or IPv6: take a group such as 239.77.1.1"
            )
        }
        if let mtu { try Self.check("with IPv6, mtu", mtu, 1_280...Self.mtuAllowed.upperBound) }
    }

    private func validateGroup() throws(TriremeError) {
        // Two addresses a lane: data and, 16 further, control.
        let span = 16 + Limits.members
        guard let address = IPAddress(group.address), address.isMulticast, address.advanced(by: span).isMulticast else {
            throw Self.invalid(
                "group.address is \"\(group.address)\"; a multicast address with \(span) more after it is needed, such "
                    + "as 239.77.1.1 or ff15::1:0")
        }
        try Self.check("group.ttl", group.ttl, 1...255)
        try Self.check("dscp", dscp, 0...63)
        try validateFamily()
        try Self.check("group.port", Int(group.port), 1...65_535 - 2 - Limits.members)
    }

    private static func check(_ name: Sentence, _ value: Int, _ allowed: ClosedRange<Int>) throws(TriremeError) {
        guard allowed.contains(value) else {
            throw invalid("\(name) is \(value); it must be in \(allowed.lowerBound) ... \(allowed.upperBound)")
        }
    }

    private static func invalid(_ message: Sentence) -> TriremeError { TriremeError(.invalidConfiguration, message) }
}
