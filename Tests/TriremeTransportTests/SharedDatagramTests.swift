// Control messages that share a datagram: the way out and the way in.
import CTrireme
import Glibc
import Testing
import TriremeCore
import TriremeTransport

@Suite(.serialized) struct SharedDatagramTests {
    static func multicast(_ node: Node, _ kind: DatagramKind, _ body: [UInt8]) {
        body.withUnsafeBytes { node.network.multicast(kind, $0) }
    }
    /// Nodes whose probes have told what each reads, with nothing under way.
    static func nodes(_ count: Int) throws -> [Node] {
        let nodes = try Loopback.nodes(count)
        try #require(turn(nodes, tick: true) { nodes.allSatisfy { $0.network.probes.singly == 0 } })
        settle(nodes)
        return nodes
    }
    /// Sends bytes that no network would write.
    static func send(_ bytes: [UInt8], toPort port: UInt16) {
        let descriptor = socket(AF_INET, Int32(SOCK_DGRAM.rawValue), 0)
        defer { close(descriptor) }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(127 << 24 | 1).bigEndian
        let sent = withUnsafePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                sendto(descriptor, bytes, bytes.count, 0, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
        #expect(sent == bytes.count)
    }
    /// Only io_uring lets a queued datagram grow.
    static func shares(_ node: Node) -> Bool { trm_ring_features(node.ring) & TRM_RING_THREADS == 0 }
    /// How many datagrams leave while `send` runs.
    static func datagrams(_ node: Node, _ send: () -> Void) -> UInt64 {
        let before = node.network.counters.controlDatagramsSent
        send()
        return node.network.counters.controlDatagramsSent - before
    }

    @Test func messagesOfOneTurnToTheSameMembersShareADatagram() throws {
        let nodes = try Self.nodes(3)
        let status = [UInt8](repeating: 7, count: 500)
        let sent = Self.datagrams(nodes[0]) {
            Self.multicast(nodes[0], .propose, [1, 2, 3])
            Self.multicast(nodes[0], .status, status)
            Self.multicast(nodes[0], .members, [])
        }
        #expect(sent == (Self.shares(nodes[0]) ? 1 : 3))
        let expected: [Seen] = [
            .control(.propose, from: 0, body: [1, 2, 3]), .control(.status, from: 0, body: status),
            .control(.members, from: 0, body: []),
        ]
        let before = nodes[1].network.counters.controlDatagramsReceived
        #expect(turn(nodes) { nodes[1].seen.count >= 3 && nodes[2].seen.count >= 3 })
        #expect(nodes[1].seen == expected && nodes[2].seen == expected, "all of them, in their order")
        #expect(nodes[1].network.counters.controlDatagramsReceived == before + sent)
        #expect(nodes[1].network.counters.refused == 0)
    }

    @Test func whatGoesElsewhereOrLaterOrIsTooLongHasADatagramOfItsOwn() throws {
        let nodes = try Self.nodes(3)
        let long = [UInt8](repeating: 1, count: 1_252 - 2 * Limits.datagramHeaderBytes)
        let sent = Self.datagrams(nodes[0]) {
            Self.multicast(nodes[0], .status, [1])
            [UInt8](arrayLiteral: 2).withUnsafeBytes { nodes[0].network.send(.status, $0, to: ReplicaID(1)) }
            Self.multicast(nodes[0], .status, [3])
            nodes[0].network.flush()
            Self.multicast(nodes[0], .status, [4])
            Self.multicast(nodes[0], .status, long)
            Self.multicast(nodes[0], .status, [5])
        }
        #expect(sent == 6)
        #expect(turn(nodes) { nodes[1].seen.count >= 6 && nodes[2].seen.count >= 5 })
        #expect(nodes[1].seen.count == 6 && nodes[2].seen.count == 5)
    }

    /// A member that has not been heard may run an earlier program, which takes one message a datagram.
    @Test func nothingSharesADatagramBeforeAllMembersSaidThatTheyReadIt() throws {
        let nodes = try Loopback.nodes(2)
        let sent = Self.datagrams(nodes[0]) {
            Self.multicast(nodes[0], .propose, [1])
            Self.multicast(nodes[0], .status, [2])
        }
        #expect(sent == 2)
        var probes = ProbeState(me: ReplicaID(0), members: 0b111, boot: 1, now: 0)
        probes.received(Probe(boot: 1, number: 1, way: .unicast, readsSeveral: true), from: ReplicaID(1), now: 1)
        #expect(probes.singly == 0b100)
        probes.received(Probe(boot: 1, number: 1, way: .unicast, readsSeveral: true), from: ReplicaID(2), now: 1)
        #expect(probes.singly == 0)
        probes.received(Probe(boot: 2, number: 1, way: .unicast, answersPaths: true), from: ReplicaID(2), now: 2)
        #expect(probes.singly == 0b100, "an earlier program was started there")
    }

    /// The nodes have heard a control message of their own just now, so that the next ones may follow a batch.
    static func nodesThatJoinBatches() throws -> [Node] {
        let nodes = try nodes(3)
        try #require(nodes[0].network.probes.apart == 0)
        nodes[0].network.tick(now: trm_monotonic_nanoseconds())
        multicast(nodes[0], .status, [0])
        nodes[0].network.flush()
        try #require(turn(nodes) { nodes[1].seen.count >= 1 && nodes[2].seen.count >= 1 })
        for node in nodes { node.seen = [] }
        return nodes
    }

    @Test func controlMessagesFollowABatchInItsDatagram() throws {
        let nodes = try Self.nodesThatJoinBatches()
        let batch = TestBatch(lane: 0, sequence: 1, bytes: 6_400)
        let sent = Self.datagrams(nodes[0]) {
            nodes[0].network.multicast(batch.descriptor, payload: batch.pointer, token: 1)
            Self.multicast(nodes[0], .propose, [1, 2, 3])
            Self.multicast(nodes[0], .status, [4])
        }
        #expect(sent == (Self.shares(nodes[0]) ? 0 : 2))
        #expect(turn(nodes) { nodes[1].seen.count >= 3 && nodes[2].seen.count >= 3 })
        for node in nodes[1...] {
            guard node.seen.count == 3, case .batch(let descriptor, 0, _, let content, true) = node.seen[0] else {
                Issue.record("\(node.seen.count) messages, or no batch first")
                continue
            }
            #expect(descriptor == batch.descriptor && content == batch.payload)
            #expect(node.seen[1] == .control(.propose, from: 0, body: [1, 2, 3]))
            #expect(node.seen[2] == .control(.status, from: 0, body: [4]))
            #expect(node.network.counters.refused == 0)
        }
    }

    @Test func controlMessagesLeaveAloneWhereTheBatchIsFullAndOnceInAWhile() throws {
        let nodes = try Self.nodesThatJoinBatches()
        let full = TestBatch(lane: 0, sequence: 1)
        let small = TestBatch(lane: 0, sequence: 2, bytes: 64)
        let sent = Self.datagrams(nodes[0]) {
            nodes[0].network.multicast(full.descriptor, payload: full.pointer, token: 1)
            Self.multicast(nodes[0], .status, [1])
            nodes[0].network.flush()
            // Others tell by a datagram of its own that they hear this member's control messages.
            nodes[0].network.tick(now: trm_monotonic_nanoseconds() + 6_000_000)
            nodes[0].network.multicast(small.descriptor, payload: small.pointer, token: 2)
            Self.multicast(nodes[0], .status, [2])
        }
        #expect(sent >= 2)
        #expect(turn(nodes) { nodes[1].batchesSeen.count >= 2 && nodes[1].controlsSeen.count >= 2 })
        #expect(nodes[1].controlsSeen == [1, 2].map { .control(.status, from: 0, body: [$0]) })
    }

    @Test func nothingFollowsABatchBeforeAllMembersSaidThatTheyReadIt() {
        var probes = ProbeState(me: ReplicaID(0), members: 0b11, boot: 1, now: 0)
        let probe = Probe(boot: 1, number: 1, way: .unicast, readsSeveral: true, readsBehindBatches: true)
        #expect(probes.apart == 0b10)
        probes.received(probe, from: ReplicaID(1), now: 1)
        #expect(probes.apart == 0)
        probes.received(Probe(boot: 2, number: 1, way: .unicast, readsSeveral: true), from: ReplicaID(1), now: 2)
        #expect(probes.apart == 0b10 && probes.singly == 0, "an earlier program was started there")
    }

    /// No sender does this, but the first batch takes the datagram's buffer, so the second must get another.
    @Test func aSecondBatchInADatagramIsCopied() throws {
        let place = Loopback.place()
        let node = try Node(Loopback.options(0, of: 2, at: place))
        let frames = [1, 2].flatMap { TestBatch(lane: 1, sequence: $0, bytes: 64).frame(from: HeaderTests.sender) }
        Self.send(frames, toPort: place.port)
        #expect(turn([node]) { node.batches == 2 })
        #expect(node.network.counters.batchesCopied == 1)
    }

    @Test func aBatchBehindAControlMessageIsCopiedToAnAlignedBuffer() throws {
        let place = Loopback.place()
        let node = try Node(Loopback.options(0, of: 2, at: place))
        let batch = TestBatch(lane: 1, sequence: 1, bytes: 64)
        Self.send(HeaderTests.control([1]) + batch.frame(from: HeaderTests.sender), toPort: place.port)
        try #require(turn([node]) { node.batches == 1 })
        guard case .batch(_, _, _, let content, let isAligned) = node.batchesSeen[0] else {
            Issue.record("it is not a batch")
            return
        }
        #expect(content == batch.payload && isAligned)
    }

    /// Behind a message that is refused nothing is read, since its length cannot be trusted.
    @Test func aDatagramIsReadUpToTheFirstMessageThatIsDamaged() throws {
        let place = Loopback.place()
        let node = try Node(Loopback.options(0, of: 2, at: place))
        var damaged = HeaderTests.control([5, 6, 7])
        damaged[41] ^= 1
        let good = HeaderTests.control([8], .propose)
        func send(_ bytes: [UInt8]) { Self.send(bytes, toPort: place.port + 2) }
        send(good + damaged + good)
        send(good + Array(good.dropLast()))
        send(good + [1, 2, 3])
        #expect(turn([node]) { node.seen.count >= 3 && node.network.counters.refused >= 3 })
        #expect(node.seen == Array(repeating: .control(.propose, from: 1, body: [8]), count: 3))
        #expect(node.network.counters.refused == 3 && node.network.counters[.headerChecksum] == 1)
        #expect(node.network.counters[.length] == 2)
    }
}
