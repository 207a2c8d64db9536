// Who sends in a member's name from another address: what is told of it, and that nothing else comes of it.
import CTrireme
import Testing
import TriremeCore
import TriremeTransport

@Suite struct StrangerNoticeTests {
    static let second: UInt64 = 1_000_000_000
    static func stranger(_ last: UInt32, _ member: Int = 1) -> Stranger {
        Stranger(address: IPAddress(v4: 10 << 24 | last), member: ReplicaID(member))
    }

    @Test func eachIsToldOnceAndAgainAfterAnHour() {
        var strangers = Strangers()
        #expect(strangers.takeNotice(now: 0) == nil && strangers.last == nil)
        for time in 0..<3_700 as Range<UInt64> {
            let now = time * Self.second
            for last in 1...3 as ClosedRange<UInt32> { strangers.heard(Self.stranger(last), now: now) }
            var told: [Stranger] = []
            while let stranger = strangers.takeNotice(now: now) { told.append(stranger) }
            #expect(told.count == (time % 3_600 == 0 ? 3 : 0), "after \(time) s")
            #expect(Set(told.map(\.address)).count == told.count)
        }
        #expect(strangers.last?.stranger == Self.stranger(3))
        #expect(strangers.last?.heardAt == 3_699 * Self.second)
    }

    @Test func oneThatUsesTwoNamesIsTwo() {
        var strangers = Strangers()
        strangers.heard(Self.stranger(1, 0), now: 0)
        strangers.heard(Self.stranger(1, 2), now: 0)
        #expect(strangers.takeNotice(now: 0) == Self.stranger(1, 0))
        #expect(strangers.takeNotice(now: 0) == Self.stranger(1, 2))
        #expect(strangers.takeNotice(now: 0) == nil)
    }

    /// Addresses are invented at will, and each would be worth a sentence.
    @Test func whoeverInventsAddressesDoesNotFillTheLog() {
        var strangers = Strangers()
        var told = 0
        for step in 0..<60_000 as Range<UInt32> {
            let now = UInt64(step) * Self.second / 100
            strangers.heard(Self.stranger(step), now: now)
            if strangers.takeNotice(now: now) != nil { told += 1 }
        }
        #expect((16...26).contains(told), "sixteen at once and one a minute for ten minutes, found \(told)")
    }
}

@Suite struct UnicastAddressTests {
    @Test func aMemberThatMovesIsSentToWhereItWasLastHeard() {
        var members = MemberAddresses()
        members.set(11, of: ReplicaID(0))
        members.set(12, formerAddress: 7, of: ReplicaID(1))
        var addresses = UnicastAddresses(members)
        #expect((0..<4).map { _ in addresses.next(for: 0) } == [11, 11, 11, 11])
        #expect((0..<4).map { _ in addresses.next(for: 1) } == [7, 12, 7, 12], "not heard yet: to both in turn")
        addresses.heard(ReplicaID(1), from: 7)
        #expect((0..<2).map { _ in addresses.next(for: 1) } == [7, 7])
        addresses.heard(ReplicaID(1), from: 12)
        #expect((0..<2).map { _ in addresses.next(for: 1) } == [12, 12])
        addresses.heard(ReplicaID(0), from: 11)
        #expect(addresses.next(for: 0) == 11)
    }
}

/// Loopback has sixteen million addresses, so members, strangers and copies can live at different ones of them.
@Suite(.serialized) struct StrangerNetworkTests {
    static func local(_ last: UInt32) -> IPAddress { IPAddress(v4: 127 << 24 | last) }

    /// Member i at 127.0.0.(i + 1), but for those whose addresses are given.
    static func options(
        _ me: Int, of count: Int = 3, at place: (port: UInt16, group: UInt32), _ addresses: [Int: UInt32] = [:]
    ) -> UDPNetworkOptions {
        var options = Loopback.options(me, of: count, at: place)
        for member in 0..<count {
            options.members[member].address = local(addresses[member] ?? UInt32(member + 1))
        }
        return options
    }

    static func turnFor(milliseconds: UInt64, _ nodes: [Node]) {
        let end = trm_monotonic_nanoseconds() + milliseconds * 1_000_000
        turn(nodes, tick: true) { trm_monotonic_nanoseconds() >= end }
    }

    @Test(arguments: [65_535, 1_500]) func membersWithAddressesOfTheirOwnHearEachOther(mtu: Int) throws {
        let place = Loopback.place()
        let nodes = try (0..<3).map { me in
            var options = Self.options(me, at: place)
            options.mtuBytes = mtu
            return try Node(options)
        }
        Self.turnFor(milliseconds: 60, nodes)
        let batch = TestBatch(lane: 1, sequence: 1)
        nodes[1].network.multicast(batch.descriptor, payload: batch.pointer, token: 1)
        nodes[1].network.send(batch.descriptor, payload: batch.pointer, to: ReplicaID(0), token: 2)
        nodes[1].network.multicast(.status, UnsafeRawBufferPointer(start: nil, count: 0))
        nodes[1].network.send(.status, UnsafeRawBufferPointer(start: nil, count: 0), to: ReplicaID(0))
        // A member whose multicast was not heard for 25 ms sends both ways, so more may arrive.
        #expect(turn(nodes) { nodes[0].seen.count >= 4 && nodes[2].seen.count >= 2 })
        for node in nodes {
            #expect(node.network.counters.refused == 0, "nor does a replica count what it hears of itself")
            #expect(node.network.senders.strangers.last == nil)
            #expect(node.network.probes.unicastMembers == 0)
        }
    }

    /// A second cluster with the same clusterID on the same group, whose members send everything that there is.
    @Test(arguments: [65_535, 1_500]) func nothingOfAStrangerCountsForAnything(mtu: Int) throws {
        let place = Loopback.place()
        var options = Self.options(0, at: place)
        options.mtuBytes = mtu
        options.paces = true
        let mine = try Node(options)
        options = Self.options(1, at: place, [1: 9])
        options.mtuBytes = mtu
        let stranger = try Node(options)
        // It finds out that its multicast is not answered, and probes by unicast, too.
        Self.turnFor(milliseconds: 100, [mine, stranger])
        let batch = TestBatch(lane: 1, sequence: 1)
        stranger.network.multicast(batch.descriptor, payload: batch.pointer, token: 1)
        stranger.network.send(batch.descriptor, payload: batch.pointer, to: ReplicaID(0), token: 2)
        stranger.network.multicast(.status, UnsafeRawBufferPointer(start: nil, count: 0))
        #expect(turn([mine, stranger]) { stranger.sentSeen.count == 2 })
        Self.turnFor(milliseconds: 30, [mine, stranger])
        let counters = mine.network.counters
        #expect(mine.seen.isEmpty)
        #expect(counters[.address] > 10 && counters.refused == counters[.address])
        #expect(counters.batchDatagramsReceived == 0 && counters.controlDatagramsReceived == 0)
        #expect(counters.probesReceived == 0 && counters.probeRepliesSent == 0)
        #expect(mine.network.probes.reach(of: ReplicaID(1)) == .unknown)
        let told = Stranger(address: Self.local(9), member: ReplicaID(1))
        #expect(mine.network.senders.strangers.last?.stranger == told)
        #expect(mine.network.takeStranger(now: trm_monotonic_nanoseconds()) == told)
        #expect(mine.network.takeStranger(now: trm_monotonic_nanoseconds()) == nil)
    }

    /// The replica and a copy of its data directory that was started on another machine.
    @Test(arguments: 0..<3) func twoThatUseOneNameHearOfEachOther(me: Int) throws {
        let place = Loopback.place()
        let original = try Node(Self.options(me, at: place))
        let copy = try Node(Self.options(me, at: place, [me: 9]))
        #expect(
            turn([original, copy], tick: true) {
                original.network.senders.strangers.last != nil && copy.network.senders.strangers.last != nil
            })
        let home = Self.local(UInt32(me + 1))
        #expect(
            original.network.senders.strangers.last?.stranger == Stranger(address: Self.local(9), member: ReplicaID(me))
        )
        #expect(copy.network.senders.strangers.last?.stranger == Stranger(address: home, member: ReplicaID(me)))
    }

    /// Replica 0 has a file that names both addresses of replica 1, whose own file is still the old one.
    @Test(arguments: [(false, 65_535), (true, 65_535), (true, 1_500)])
    func aMemberIsHeardAndReachedBeforeAndAfterItMoves(unicastOnly: Bool, mtu: Int) throws {
        let place = Loopback.place()
        func options(_ me: Int, _ addresses: [Int: UInt32]) -> UDPNetworkOptions {
            var options = Self.options(me, of: 2, at: place, addresses)
            options.unicastOnly = unicastOnly
            options.mtuBytes = mtu
            return options
        }
        var staying = options(0, [1: 5])
        staying.members[1].formerAddress = Self.local(2)
        let stays = try Node(staying)
        let batch = TestBatch(lane: 0, sequence: 1)
        func meet(_ moves: Node) {
            let before = stays.controlsSeen.count
            moves.network.multicast(.status, UnsafeRawBufferPointer(start: nil, count: 0))
            #expect(turn([stays, moves]) { stays.controlsSeen.count == before + 1 })
            for token in 1...4 as ClosedRange<UInt32> {
                stays.network.send(batch.descriptor, payload: batch.pointer, to: ReplicaID(1), token: token)
                stays.network.multicast(.status, UnsafeRawBufferPointer(start: nil, count: 0))
            }
            #expect(turn([stays, moves]) { moves.batches == 4 && moves.controlsSeen.count == 4 })
            #expect(moves.network.counters.refused == 0 && stays.network.counters.refused == 0)
        }
        try meet(Node(options(1, [1: 2])))
        try meet(Node(options(1, [1: 5])))
        #expect(stays.network.senders.strangers.last == nil)
    }

    /// Before it is heard, batches in fragments go to one of its addresses whole, and to the other the next time.
    @Test func aMemberThatWasNeverHeardIsSentToAtBothAddresses() throws {
        let place = Loopback.place()
        var options = Self.options(0, of: 2, at: place, [1: 5])
        options.members[1].formerAddress = Self.local(2)
        options.mtuBytes = 1_500
        options.segmentationOffload = false
        let sender = try Node(options)
        options = Self.options(1, of: 2, at: place)
        options.mtuBytes = 1_500
        let silent = try Node(options)
        let batch = TestBatch(lane: 0, sequence: 1)
        for token in 1...6 as ClosedRange<UInt32> {
            sender.network.send(batch.descriptor, payload: batch.pointer, to: ReplicaID(1), token: token)
            #expect(turn([sender]) { sender.sentSeen.count == Int(token) })
        }
        #expect(turn([silent]) { silent.batches == 3 })
        #expect(silent.network.counters.assembliesAbandoned == 0)
    }

    /// 198.51.100.0/24 is for documentation: no machine has an address of it. Nothing is sent, since no socket is opened there.
    @Test func aReplicaThatIsStartedOnTheWrongMachineSaysWhere() throws {
        func refusal(former: IPAddress?) -> String {
            var options = Self.options(1, of: 2, at: Loopback.place())
            options.members[1].address = IPAddress(v4: 198 << 24 | 51 << 16 | 100 << 8 | 7)
            options.members[1].formerAddress = former
            do {
                _ = try Node(options)
                return "it started"
            } catch { return "\(error)" }
        }
        #expect(
            refusal(former: nil)
                == "members[1].address is 198.51.100.7, which no interface of this machine has (`ip address` lists them): start replica 1 on the machine that has it, or correct members[1].address; behind NAT, add the machine's own address as bindAddress"
        )
        #expect(
            refusal(former: Self.local(1))
                == "members[1].address is 198.51.100.7, which no interface of this machine has (`ip address` lists them): replica 1 moves there from this machine, 127.0.0.1: stop it here and start it on its new machine, with its data directory"
        )
    }
}
