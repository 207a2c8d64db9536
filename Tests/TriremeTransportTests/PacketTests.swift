// Numbered packets over real sockets, and the rules that no rate shows. SwitchTests has the rest.
import Testing
import TriremeCore
import TriremeTransport

@Suite struct PacketNetworkTests {
    /// Member 2 has joined no group, so it gets copies of the same packets.
    @Test(arguments: [false, true], [false, true]) func runsArriveByMulticastAndAsCopies(encrypts: Bool, offloads: Bool)
        throws
    {
        let nodes = try Loopback.nodes(3) { options, me in
            (options.paces, options.mtuBytes, options.segmentationOffload) = (true, 1_500, offloads)
            #if Encryption
                options.keys = encrypts ? keyRing([secret(1)]) : nil
            #endif
            options.joinedLanes = me == 2 ? 0 : .max
        }
        try #require(
            turn(nodes, tick: true) {
                nodes[0].network.unicastMembers == 4 && nodes[0].network.probes.reach(of: ReplicaID(1)) == .multicast
            })
        let batches = [64, 61_312, 1_345, 20_000].enumerated().map {
            TestBatch(lane: 0, sequence: UInt64($0 + 1), bytes: $1)
        }
        for (token, batch) in batches.enumerated() {
            nodes[0].network.multicast(batch.descriptor, payload: batch.pointer, token: UInt32(token))
        }
        try #require(
            turn(nodes, tick: true) { nodes[0].sentSeen.count == 4 && nodes[1...].allSatisfy { $0.batches >= 4 } })
        for node in nodes[1...] {
            let contents = node.batchesSeen.compactMap {
                if case .batch(_, _, _, let content, _) = $0 { content } else { nil }
            }
            #expect(Set(contents) == Set(batches.map(\.payload)))
            let receipts = node.network.counters.receiptsSent
            #expect(receipts > 0)
        }
    }
}

@Suite struct WayJudgeTests {
    private var judge = WayJudge()
    private var counts = (group: PacketCounts(), direct: PacketCounts())
    private var now: UInt64 = 0

    private mutating func periods(_ count: Int, multicastLoss: Int, unicastLoss: Int, mayBeOverrun: Bool = false)
        -> [WayJudge.Verdict]
    {
        (0..<count).compactMap { _ in
            let (isMulticast, lost) = (!judge.needsUnicast, judge.needsUnicast ? unicastLoss : multicastLoss)
            counts.group = PacketCounts(delivered: counts.group.delivered + 100 - lost, lost: counts.group.lost + lost)
            counts.direct = PacketCounts(
                delivered: counts.direct.delivered + 100 - unicastLoss, lost: counts.direct.lost + unicastLoss)
            now += WayJudge.periodNanoseconds
            return judge.review(
                group: counts.group, direct: counts.direct, isMulticast: isMulticast, isUnreached: false,
                mayBeOverrun: mayBeOverrun, now: now)
        }
    }

    @Test mutating func anotherPortComesBeforeUnicast() {
        #expect(periods(10, multicastLoss: 15, unicastLoss: 0) == [])
        #expect(periods(4, multicastLoss: 60, unicastLoss: 0) == [.newPort(ofMulticast: true), .unicast])
        // The trials fail without a word. However long that lasts, multicast returns within 10 s.
        #expect(periods(700, multicastLoss: 60, unicastLoss: 0) == [])
        #expect(periods(20, multicastLoss: 0, unicastLoss: 0) == [.multicast])
    }

    @Test mutating func aLearnersFullPortIsNotTakenForStormControl() {
        #expect(periods(10, multicastLoss: 80, unicastLoss: 0, mayBeOverrun: true) == [])
        #expect(periods(4, multicastLoss: 100, unicastLoss: 0, mayBeOverrun: true).last == .unicast)
        #expect(periods(70, multicastLoss: 0, unicastLoss: 0, mayBeOverrun: true) == [.multicast])
    }

    @Test mutating func aLinkThatLosesBothKeepsMulticast() {
        #expect(periods(8, multicastLoss: 40, unicastLoss: 40).allSatisfy { $0 == .newPort(ofMulticast: false) })
        #expect(!judge.needsUnicast)
    }
}

@Suite struct PacketTransportTests {
    @Test func aSlowLearnerOnARingHoldsFewBuffers() {
        let transport = PacketTransport(me: ReplicaID(0), others: MemberSet([1]), seed: 1)
        var (terms, counters) = (PacingTerms(), TransportCounters())
        terms.acceptors = MemberSet([0])
        transport.follow(terms)
        let batch = TestBatch(lane: 0, sequence: 1, bytes: 64)
        for token in 0..<UInt32(200) {
            transport.add(
                batch.descriptor, payload: batch.pointer, token: token, to: .hop(ReplicaID(1)), counters: &counters)
        }
        #expect(Array(AnyIterator(transport.takeToken)).count == 200 - PacketTransport.catchUpBatches)
        #expect(!transport.isBackedUp)
        transport.follow(others: MemberSet())
        #expect(Array(AnyIterator(transport.takeToken)).count == PacketTransport.catchUpBatches)
    }

    @Test func aRefusalThatNoRouteExplainsLowersTheMTUForSeconds() {
        var ceiling = MTUCeiling(bytes: 1_500, interfaceBytes: 1_500, now: 0)
        let falls = [nil, 1_500, 1_450].map {
            ceiling.noteRefusal(interfaceBytes: 1_500, routeBytes: 1_500, tooLong: $0, now: 0)
        }
        ceiling.review(interfaceBytes: 1_500, now: 4_000_000_000) { 1_500 }
        #expect(falls == [false, true, true] && ceiling.bytes == 1_400)
        ceiling.review(interfaceBytes: 1_500, now: 5_000_000_000) { 1_500 }
        #expect(ceiling.bytes == 1_500)
    }
}
