// Members whose own batches have different sizes: each receives, and sends for repair, all that the protocol allows.
import CTrireme
import Testing
import TriremeCore
import TriremeTransport

@Suite(.serialized) struct BatchSizeTests {
    static let sizes = [4_096, 61_440, 8_192]

    static func nodes(mtu: Int, _ change: (inout UDPNetworkOptions) -> Void = { _ in }) throws -> [Node] {
        try Loopback.nodes(3) { options, me in
            options.batchBytes = Self.sizes[me]
            options.mtuBytes = mtu
            change(&options)
        }
    }

    @Test(arguments: [65_535, 9_000, 1_500]) func theLargestBatchReachesThoseWithTheSmallest(mtu: Int) throws {
        let nodes = try Self.nodes(mtu: mtu)
        let batches = [61_312, 9_000, 4_000, 61_312].enumerated().map {
            TestBatch(lane: 1, sequence: UInt64($0 + 1), bytes: $1)
        }
        for (index, batch) in batches.enumerated() {
            nodes[1].network.multicast(batch.descriptor, payload: batch.pointer, token: 1)
            #expect(turn(nodes) { nodes[0].batches == index + 1 && nodes[2].batches == index + 1 })
        }
        // Whoever has it gives it, however small its own batches are.
        nodes[0].network.send(batches[0].descriptor, payload: batches[0].pointer, to: ReplicaID(2), token: 7)
        #expect(turn(nodes) { nodes[2].batches == 5 && nodes[0].sentSeen.count == 1 })
        for node in [nodes[0], nodes[2]] {
            let expected = node.id == 2 ? batches + [batches[0]] : batches
            for (seen, batch) in zip(node.batchesSeen, expected) {
                guard case .batch(batch.descriptor, _, _, batch.payload, true) = seen else {
                    Issue.record("replica \(node.id) got another batch than \(batch.descriptor.sequence)")
                    continue
                }
            }
            #expect(node.network.counters.refused == 0)
        }
    }

    /// Replica 0 expects batches of one datagram, so the kernel has all its buffers; those of the others come in fragments, mixed.
    @Test func fragmentsFindRoomWhereAllBuffersAreTheKernels() throws {
        let nodes = try Self.nodes(mtu: 9_000) { $0.reservedBuffers = 0 }
        #expect(!nodes[0].network.pieces && nodes[1].network.pieces)
        for round in 1...20 as ClosedRange<UInt64> {
            for sender in 1...2 {
                let batch = TestBatch(lane: sender, sequence: round)
                nodes[sender].network.multicast(batch.descriptor, payload: batch.pointer, token: 1)
            }
            #expect(turn(nodes) { nodes[0].batches == Int(round) * 2 })
        }
        let small = TestBatch(lane: 2, sequence: 21, bytes: 4_000)
        nodes[2].network.multicast(small.descriptor, payload: small.pointer, token: 1)
        #expect(turn(nodes) { nodes[0].batches == 41 })
        #expect(nodes[0].network.counters[.noBuffer] == 0)
        #expect(nodes[0].network.counters.batchesCopied == 40, "what comes in one datagram stays where it lies")
    }

    /// Large batches of others do not raise what a replica with small ones asks of its machine.
    @Test func socketsAreJudgedByTheOwnBatches() throws {
        func start(_ batchBytes: Int) throws -> Int {
            var options = Loopback.options(0, of: 3, at: Loopback.place())
            options.batchBytes = batchBytes
            options.receiveBufferBytes = 100_000
            return try Node(options).network.batchesThatFit(otherLanes: 2)
        }
        #expect(try start(4_096) > 8)
        #expect(try start(61_440) < 2)
    }
}
