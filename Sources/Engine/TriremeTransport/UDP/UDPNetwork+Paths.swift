// Looks after the ways to the other members while the replica runs: how long a datagram may be, and who hears multicast.
import CTrireme
import Glibc
import TriremeCore

extension UDPNetwork {
    public var probes: ProbeState { _read { yield paths.probes } }
    package var isLate: Bool { paths.isLate(now: now) }
    /// Bytes that the next datagrams may have, IP's header included.
    public var mtuBytes: Int { paths.sizes.mtuBytes }

    /// Whether this replica sends packet by packet, since the kernel has lately refused to cut its frames.
    public var isOffloadRefused: Bool { paths.isOffloadRefused }

    /// Whether a route or a path carries less than the interface.
    public var isMTUReduced: Bool { paths.isMTUReduced }
    /// See ``PathSizes/findNarrow(among:)``.
    public mutating func findNarrowPaths(among connected: MemberSet) -> MemberSet {
        paths.findNarrow(among: connected)
    }

    /// Whether multicast fails to reach a member in another subnet.
    public var isMulticastUnrouted: Bool { !options.unicastOnly && paths.lacksRoutedMulticast }

    /// Members that are sent their own copies, one bit each.
    public var unicastMembers: UInt16 {
        options.unicastOnly ? others : probes.unicastMembers | (packets?.lossyMembers.bits ?? 0)
    }

    public mutating func move(_ member: ReplicaID, to address: IPAddress) {
        // A replica that runs keeps the address that its sockets have.
        // The order may have addresses from before all cluster files were changed to the other family.
        guard member != options.origin.me, address == 0 || address.isV6 == options.isV6 else { return }
        let moved = UDPNetworkOptions.Member(id: member, address: address)
        if let place = options.members.firstIndex(where: { $0.id == member }) {
            options.members[place] = moved
        } else {
            options.members.append(moved)
        }
        framing.addresses.set(address, of: member)
        addresses.move(member, to: address)
        senders.noteMove(of: member)
        paths.follow(routedMembers: HostLink(options, interface: sockets.interface).routedMembers)
    }
    public mutating func follow(members: MemberSet, seats: Int) {
        framing.seats |= MemberSet.first(seats).bits
        let next = members.bits & ~(1 << UInt16(options.origin.me.rawValue))
        guard next != others else { return }
        let added = next & ~others
        others = next
        paths.follow(others: next, now: now)
        packetSends?.transport.follow(others: MemberSet(bits: next))
        framing.encryption?.follow(others: next)
        guard added != 0 else { return }
        // Without its own sockets a member is sent to through the shared ones. Without its groups it is heard by unicast, and they are joined again.
        for member in MemberSet(bits: added) {
            try? peerSockets.open(to: member, options, interface: sockets.interface, plan: plan, ring: ring)
        }
        _ = sockets.rejoin(options, lanes: added & options.joinedLanes)
    }

    /// Where a member is reached; 0: its name has no address.
    public func address(of member: ReplicaID) -> IPAddress { framing.addresses[member] }

    /// Tries a silent member at a second address, too. The first one from which it is heard stays.
    public mutating func seek(_ member: ReplicaID, at other: IPAddress) {
        let (me, present) = (options.origin.me, address(of: member))
        guard member != me, other.isV6 == options.isV6, !framing.addresses.accepts(other, from: member, at: me) else {
            return
        }
        guard present != 0 else { return move(member, to: other) }
        framing.addresses.set(present, formerAddress: other, of: member)
        addresses.seek(member, at: present, or: other)
    }

    /// Whether a list of the members, from an address that this replica does not know, has the sender at that address and this replica at its
    /// own. So a newcomer finds the others though its file has none of their present addresses.
    func isOwnMembership(_ body: UnsafeRawBufferPointer, from member: ReplicaID, source: IPAddress) -> Bool {
        var reader = WireReader(body)
        _ = reader.take(UInt64.self)
        let membership = reader.takeMembershipAndFounders().membership
        let me = options.origin.me
        let own = membership.seats[me.index].address
        // The order has no address for a founder that has never moved. A replica without others hears only what is sent to its own address.
        let isHere = own == address(of: me) || ((own == 0 || others == 0) && membership.shape != nil)
        return reader.isComplete && membership.seats[member.index].address == source && isHere
    }

    mutating func watchPaths() {
        paths.watchHearing(now: now)
        if paths.takeInterfaceCheck(now: now) {
            if paths.takeOffloadRetry(now: now) {
                options.segmentationOffload = true
                cutForPaths()
            }
            if sockets.isInterfaceRemade { paths.rejoinAtOnce(now: now) }
        }
        if paths.isRejoinDue(now: now) { rejoin() }
        if now >= paths.sizes.deadline { askPaths() }
    }

    /// What an operator should know next, if anything.
    public mutating func takePathChange(now: UInt64) -> PathChange? {
        let overrun = packets?.slowMembers ?? MemberSet()
        let change = paths.takeChange(now: now, usesMulticast: !options.unicastOnly, overrun: overrun)
        if case .unicast = change { counters.multicastLosses &+= 1 }
        return change
    }

    // MARK: How long a datagram may be

    private mutating func askPaths() {
        readInterface()
        guard let round = paths.beginRound(now: now) else { return }
        for peer in 0..<Limits.members where others & 1 << UInt16(peer) != 0 {
            let sizes = paths.sizes.questions(to: ReplicaID(peer))
            // A full queue drops the last packets of a burst. If those were the largest, the path would seem narrow.
            for bit in (0..<sizes.bitWidth).reversed() where sizes >> bit & 1 != 0 {
                ask(PathQuestion(boot: probes.boot, round: round, mtuBytes: paths.sizes.size(bit)), peer)
            }
        }
        cutForPaths()
    }

    private mutating func ask(_ question: PathQuestion, _ peer: Int) {
        withUnsafeTemporaryAllocation(byteCount: PathQuestion.bytes, alignment: 8) { body in
            question.write(to: body.baseAddress!)
            sendControl(
                .pathQuestion, UnsafeRawBufferPointer(body), address: addresses.next(for: peer),
                port: options.port + 2 + UInt16(peer),
                datagramBytes: question.datagramBytes(ipBytes: options.ipBytes))
        }
    }

    private mutating func readInterface() {
        guard let interface = presentInterface else { return }
        paths.review(interfaceBytes: Int(interface.mtu_bytes), now: now) { [options] in
            HostLink(options, interface: interface).mtuBytes
        }
    }
    /// The interface with the MTU that it has now, or with the operator's if that is less.
    private var presentInterface: trm_interface? {
        guard let mtu = sockets.interfaceMTU() else { return nil }
        var interface = sockets.interface
        interface.mtu_bytes = UInt32(min(mtu, options.mtuBytes ?? .max))
        return interface
    }

    /// Cuts frames for what the paths carry, if that has changed.
    mutating func cutForPaths() {
        let offloads = options.segmentationOffload
        let next = options.plan(mtuBytes: mtuBytes)
        guard next != plan else { return }
        // What was made for the kernel to cut has to be with it before the socket cuts otherwise.
        _ = trm_ring_submit(ring)
        sockets.cut(next, offloads: offloads)
        peerSockets.cut(segmentBytes: Sockets.segmentBytes(next, offloads: offloads))
        framing.plan = next
        paths.noteCut(now: now)
    }

    /// The kernel would not cut a frame: the interface carries less than before (EMSGSIZE, EINVAL), or leaves the cutting to no one (EIO: no
    /// checksum offload, before Linux 6.11; a tunnel).
    mutating func cuttingRefused(error: Int32) {
        guard !paths.expectsRefusals(now: now), let interface = presentInterface else { return }
        let routeBytes = HostLink(options, interface: interface).mtuBytes
        let tooLong = error == EMSGSIZE && plan.fragmentsPerSend == 1 ? mtuBytes : nil
        let isExplained = paths.noteRefusal(
            interfaceBytes: Int(interface.mtu_bytes), routeBytes: routeBytes, tooLong: tooLong, now: now)
        if isExplained { cutForPaths() } else { stopOffloading() }
    }

    /// Cuts frames here for a while. While the socket has a segment size the kernel refuses single datagrams, too. It costs speed only.
    public mutating func stopOffloading() {
        guard options.segmentationOffload, plan.fragmentsPerSend > 1 else { return }
        options.segmentationOffload = false
        paths.noteOffloadRefused(now: now)
        counters.segmentationOffloadsRefused &+= 1
        cutForPaths()
    }

    // MARK: Who hears multicast

    /// Members are heard by unicast only: the interface may have been made anew, or a switch without a querier has forgotten who joined.
    private mutating func rejoin() {
        // A new interface has none of the groups, also not those of members that are silent.
        let lost = sockets.isInterfaceRemade ? others & options.joinedLanes : paths.unheardByMulticast(now: now)
        if lost != 0, sockets.rejoin(options, lanes: lost) { counters.groupsRejoined &+= 1 }
        paths.endRejoin(wasNeeded: lost != 0, now: now)
    }
}
