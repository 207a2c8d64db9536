// A report as counters, since another process reads it from the counters page.
import TriremeCore
import TriremeTransport

extension ReplicaReport {
    private static let own = [
        "readiness", "sequencer", "progressBytes", "progressTotalBytes", "way", "electionObstacle",
        "suspicionTimeoutNanoseconds", "electionTimeoutNanoseconds", "timeLeadNanoseconds", "areClocksInDoubt",
        "hasDiverged", "schemaEdition", "schemaAwaitedMembers", "clientsWithoutSchema", "oldestNeededVersion",
        "holdsUpgrades", "ordering", "isOverloaded", "slowModes", "awaitedMembers", "faultyLinks",
    ]
    private static func names(ofMember member: Int) -> [String] {
        [
            "SilentNanoseconds", "SlotsBehind", "DiskNanoseconds", "IsByUnicast", "Level", "StateMachineVersion",
            "RoundTripNanoseconds", "IsSlow", "IsDeaf", "ClockOffsetNanoseconds", "LastEqualSlot", "FirstUnequalSlot",
            "IsVoting", "IsOfOtherCluster", "Secret", "OldestSecret", "NewestSecret", "RequiresEncryption",
            "KeyTrouble", "TroubledSecret", "OffersCompression", "Role", "NextRole", "LossPerMillion",
            "PacketRoundTripNanoseconds", "WindowBytes", "IsMulticastLossy", "IsLinkSlow", "Fault", "IsOutvoted",
            "HasOtherEvents",
        ]
        .map { "member\(member)\($0)" }
    }
    /// What these counters mean, for ``CounterRow``'s readers.
    public static let explanations: [(name: String, sentence: String)] = [
        ("readiness", "0 while this replica is ready; otherwise a code for the reason, which trireme status prints."),
        ("sequencer", "ID of the sequencer, plus 1; 0: none is known."),
        ("progressBytes", "While a replica starts or catches up: bytes read so far."),
        ("progressTotalBytes", "While a replica starts or catches up: bytes to read in all; 0: not known."),
        (
            "way",
            "How batches reach the others: 0 by multicast, 1 by unicast, 2 along a ring, 3 along a ring since multicast does not work."
        ),
        (
            "electionObstacle",
            "While no sequencer is known: a code for what blocks the election; 0: nothing that is known."
        ),
        ("suspicionTimeoutNanoseconds", "How long the sequencer may leave a question unanswered at present."),
        ("electionTimeoutNanoseconds", "How long a candidate for sequencer may take at present."),
        ("timeLeadNanoseconds", "How far the agreed time is ahead of the members' clocks; 0 while it follows them."),
        ("areClocksInDoubt", "1 while only two members' clocks are known, and they disagree."),
        ("hasDiverged", "1 while this replica's state differs from that of a majority which agrees."),
        ("schemaEdition", "Of a typed service: rises whenever other types come into force; 0: no schema yet."),
        ("schemaAwaitedMembers", "One bit for each member that keeps this program's types from coming into force."),
        (
            "clientsWithoutSchema",
            "Of a typed service: remote clients at this replica that have not compared their types."
        ),
        ("oldestNeededVersion", "Version of the state machine under which a restart would begin to execute the log."),
        ("holdsUpgrades", "1 while this replica lets no new version or schema of the service come into force."),
        ("ordering", "The present round: 1 classic, 2 fast, 3 rotating."),
        (
            "isOverloaded",
            "1 while this replica refuses requests that would wait too long, and for 3 s after the last one."
        ),
        (
            "slowModes",
            "One bit for each fallback that holds: 1 writes wait for a snapshot, 2 the kernel cuts no frames, 4 the MTU is lowered, 8 multicast does not cross a router."
        ),
        ("awaitedMembers", "One bit for each member for whose catch-up this replica slows its writes."),
        ("faultyLinks", "One bit for each member whose link loses this replica's packets at any pace."),
        (
            "member0SilentNanoseconds",
            "How long the member has not been heard; 0 for this replica. Each member has its own set of member counters."
        ),
        ("member0SlotsBehind", "Decided slots that the member has not executed."),
        ("member0DiskNanoseconds", "How long the member's disk takes for a batch."),
        ("member0IsByUnicast", "1 while the member gets unicast copies instead of multicast."),
        ("member0Level", "Highest cluster version that the member offers."),
        (
            "member0StateMachineVersion",
            "Newest version of the state machine that the member has."
        ),
        ("member0RoundTripNanoseconds", "Shortest recent round trip to the member; 0: not measured."),
        (
            "member0IsSlow",
            "1 while the member pauses all the time, or its disk or link is far slower than the others'."
        ),
        ("member0IsDeaf", "1 while this replica hears the member, and the member does not hear this replica."),
        (
            "member0ClockOffsetNanoseconds",
            "How far the member's clock is ahead of the members' median; signed, and the least value means not known."
        ),
        (
            "member0LastEqualSlot",
            "Last slot after which the member's state equalled this replica's; for this replica, a majority's."
        ),
        (
            "member0FirstUnequalSlot",
            "First slot after which the member's state differed from this replica's; for this replica, from a majority's. 0: none."
        ),
        (
            "member0IsVoting",
            "1 while the member's votes count: it is heard and hears, has lost no data, and its disk works."
        ),
        (
            "member0IsOfOtherCluster",
            "1 while the member is silent, and datagrams from its address have another clusterID. 2 while they have another history."
        ),
        (
            "member0Secret",
            "Number of the secret with which the member encrypts; 0: it sends plaintext, or that is not known."
        ),
        ("member0OldestSecret", "Lowest number of the secrets that the member holds; 0: none is known."),
        ("member0NewestSecret", "Highest number of the secrets that the member holds; 0: none is known."),
        ("member0RequiresEncryption", "1 while the member is known to refuse plaintext."),
        (
            "member0KeyTrouble",
            "0, or why the member's datagrams are refused: 1 its secret differs, 2 this replica lacks its secret, 3 it sends plaintext, 5 NAT changes its address. Of this replica: 4 it has refused its key file."
        ),
        ("member0TroubledSecret", "Number of the secret that the member's key trouble concerns."),
        ("member0OffersCompression", "1 while the member offers compression: its setting is on or automatic."),
        ("member0Role", "The member's role: 1 learner, 2 witness, 3 voter. 0: its number is vacant."),
        (
            "member0NextRole",
            "The role that the member gets once it has joined, or 0 while it leaves; otherwise its role."
        ),
        ("member0LossPerMillion", "Share of the latest packets to the member that was lost, in millionths."),
        (
            "member0PacketRoundTripNanoseconds",
            "Round trip of packets to the member, with their queues; 0: not measured."
        ),
        ("member0WindowBytes", "Bytes that may be in flight to the member; 0: not measured."),
        ("member0IsMulticastLossy", "1 while the member gets unicast because multicast loses too much."),
        ("member0IsLinkSlow", "1 while the member is behind because its link is too slow."),
        (
            "member0Fault",
            "1 while the member's batches reach nobody; 2 after it has failed as the sequencer; 3 while its link carries only short datagrams; 4 while its log is full."
        ),
        ("member0IsOutvoted", "1 while a majority has outvoted the member's state."),
        ("member0HasOtherEvents", "1 while the member's events differ from this replica's, and its state does not."),
    ]
    /// Whether a counter is a signed number. Its least value stands for none.
    public static func isSigned(_ name: String) -> Bool { name.hasSuffix("ClockOffsetNanoseconds") }
    public static func names(members: Int) -> [String] { own + (0..<members).flatMap(names(ofMember:)) }
    /// Whether a counter is part of a report, which people read as sentences.
    public static func holds(_ name: String) -> Bool {
        own.contains(name) || name.wholeMatch(of: /member\d+[A-Z]\w+/) != nil
    }

    /// In the order of ``names(members:)``.
    public func forEachValue(_ body: (UInt64) -> Void) {
        body(readiness.rawValue)
        // 0: nobody is known to be.
        body(sequencer.map { UInt64($0) + 1 } ?? 0)
        body(progressBytes)
        body(progressTotalBytes)
        body(way.rawValue)
        body(obstacle.rawValue)
        body(suspicionNanoseconds)
        body(electionNanoseconds)
        body(timeLeadNanoseconds)
        body(areClocksInDoubt ? 1 : 0)
        body(members[me].state.differs ? 1 : 0)
        body(schema.edition)
        body(schema.awaitedMembers)
        body(schema.uncheckedClients)
        body(schema.oldestNeededVersion)
        body(schema.holdsUpgrades ? 1 : 0)
        body(ordering.rawValue)
        body(isOverloaded ? 1 : 0)
        body(slowModes)
        body(UInt64(awaitedMembers.bits))
        body(UInt64(faultyLinks.bits))
        for member in members {
            body(member.silentNanoseconds)
            body(member.slotsBehind)
            body(member.diskNanoseconds)
            body(member.isByUnicast ? 1 : 0)
            body(UInt64(member.knows.level))
            body(UInt64(member.knows.machine))
            body(member.roundTripNanoseconds)
            body(member.isSlow ? 1 : 0)
            body(member.isDeaf ? 1 : 0)
            body(UInt64(bitPattern: member.clockOffsetNanoseconds ?? .min))
            body(member.state.lastEqualSlot)
            body(member.state.firstUnequalSlot)
            body(member.isVoting ? 1 : 0)
            body(member.hasOtherClusterID ? 1 : member.hasOtherHistory ? 2 : 0)
            body(UInt64(member.keys.inUse))
            body(UInt64(member.keys.oldest))
            body(UInt64(member.keys.newest))
            body(member.keys.isRequired ? 1 : 0)
            body(member.keyTrouble?.kind.rawValue ?? 0)
            body(UInt64(member.keyTrouble?.secret ?? 0))
            body(member.knows.compresses ? 1 : 0)
            body(UInt64(member.role.rawValue))
            body(UInt64(member.nextRole.rawValue))
            body(member.link.lossPerMillion)
            body(member.link.roundTripNanoseconds)
            body(member.link.windowBytes)
            body(member.link.isMulticastLossy ? 1 : 0)
            body(member.isLinkSlow ? 1 : 0)
            body(member.fault.rawValue)
            body(member.isOutvoted ? 1 : 0)
            body(member.hasOtherEvents ? 1 : 0)
        }
    }

    /// A program that tells nothing of them knows the first ones.
    private static func versions(_ level: UInt64?, _ machine: UInt64?) -> Versions {
        Versions(level: max(1, UInt8(clamping: level ?? 1)), machine: max(1, UInt16(clamping: machine ?? 1)))
    }

    /// From the counters of a page; `nil` where an earlier version wrote it.
    public init?(_ counters: [(name: String, value: UInt64)], isLive: Bool, isHung: Bool = false) {
        let values = Dictionary(counters.map { ($0.name, $0.value) }, uniquingKeysWith: { first, _ in first })
        guard let readiness = values["readiness"].flatMap(Readiness.init) else { return nil }
        var count = 0
        while values[Self.names(ofMember: count)[0]] != nil { count += 1 }
        self.init(members: count)
        self.readiness = !isLive ? .ended : isHung && readiness != .starting ? .hung : readiness
        sequencer = values["sequencer"].flatMap { $0 == 0 ? nil : Int(clamping: $0 - 1) }
        round = UInt32(clamping: values["ballotRound"] ?? 0)
        commitIndex = values["commitIndex"] ?? 0
        executedSlot = values["executedSlot"] ?? 0
        progressBytes = values["progressBytes"] ?? 0
        progressTotalBytes = values["progressTotalBytes"] ?? 0
        versions = Self.versions(values["level"], values["stateMachineVersion"])
        versions.compresses = values["isCompressionInForce"] == 1
        way = values["way"].flatMap(Way.init) ?? .multicast
        ordering = values["ordering"].flatMap(Ordering.init) ?? .unknown
        obstacle = values["electionObstacle"].flatMap(ElectionObstacle.init(rawValue:)) ?? .none
        suspicionNanoseconds = values["suspicionTimeoutNanoseconds"] ?? 0
        electionNanoseconds = values["electionTimeoutNanoseconds"] ?? 0
        timeLeadNanoseconds = values["timeLeadNanoseconds"] ?? 0
        areClocksInDoubt = values["areClocksInDoubt"] == 1
        isOverloaded = values["isOverloaded"] == 1
        slowModes = values["slowModes"] ?? 0
        awaitedMembers = MemberSet(bits: UInt16(truncatingIfNeeded: values["awaitedMembers"] ?? 0))
        faultyLinks = MemberSet(bits: UInt16(truncatingIfNeeded: values["faultyLinks"] ?? 0))
        schema.edition = values["schemaEdition"] ?? 0
        schema.awaitedMembers = values["schemaAwaitedMembers"] ?? 0
        schema.uncheckedClients = values["clientsWithoutSchema"] ?? 0
        schema.oldestNeededVersion = values["oldestNeededVersion"] ?? 0
        schema.holdsUpgrades = values["holdsUpgrades"] == 1
        epoch = UInt32(clamping: values["epoch"] ?? 1)
        role = values["isForgetful"] == 1 ? .observer : values["isSequencer"] == 1 ? .sequencer : .follower
        for member in 0..<count {
            let found = Self.names(ofMember: member).map { values[$0] ?? 0 }
            members[member].silentNanoseconds = found[0]
            members[member].slotsBehind = found[1]
            members[member].diskNanoseconds = found[2]
            members[member].isByUnicast = found[3] == 1
            members[member].knows = Self.versions(found[4], found[5])
            members[member].knows.compresses = found[20] == 1
            members[member].roundTripNanoseconds = found[6]
            members[member].isSlow = found[7] == 1
            members[member].isDeaf = found[8] == 1
            members[member].clockOffsetNanoseconds = values[Self.names(ofMember: member)[9]]
                .map(Int64.init(bitPattern:)).flatMap { $0 == .min ? nil : $0 }
            members[member].state = Comparison(lastEqualSlot: found[10], firstUnequalSlot: found[11])
            members[member].isVoting =
                values[Self.names(ofMember: member)[12]].map { $0 == 1 } ?? members[member].isHeard
            members[member].hasOtherClusterID = found[13] == 1
            members[member].hasOtherHistory = found[13] == 2
            members[member].keys = MemberKeys(
                inUse: UInt16(clamping: found[14]), oldest: UInt16(clamping: found[15]),
                newest: UInt16(clamping: found[16]),
                isRequired: found[17] == 1)
            members[member].keyTrouble = KeyTrouble.Kind(rawValue: found[18]).map {
                KeyTrouble($0, secret: UInt16(clamping: found[19]))
            }
            // Earlier releases have voters only.
            let roles = Self.names(ofMember: member)[21...22].map { name in
                values[name].flatMap { SeatRole(rawValue: UInt8(clamping: $0)) } ?? .voter
            }
            (members[member].role, members[member].nextRole) = (roles[0], roles[1])
            members[member].link.lossPerMillion = found[23]
            members[member].link.roundTripNanoseconds = found[24]
            members[member].link.windowBytes = found[25]
            members[member].link.isMulticastLossy = found[26] == 1
            members[member].isLinkSlow = found[27] == 1
            members[member].fault = MemberFault(rawValue: found[28]) ?? .none
            (members[member].isOutvoted, members[member].hasOtherEvents) = (found[29] == 1, found[30] == 1)
            if found[0] == 0 { me = member }
        }
        if count > 0, members[me].role == .learner { role = .observer }
    }
}
