// Runs of fragments that the kernel has joined, over real sockets.
import CTrireme
import Glibc
import Testing
import TriremeCore
import TriremeTransport

/// Replica 0, and a socket that sends it any fragments in one run.
private final class Receiver {
    static let sliceBytes = 1_408
    let node: Node
    let startedAt: UInt64
    private var options = trm_udp_options()
    var counters: TransportCounters { node.network.counters }
    var contents: [[UInt8]] {
        node.seen.compactMap { if case .batch(_, _, _, let content, true) = $0 { content } else { nil } }
    }

    init() throws {
        let place = Loopback.place()
        var network = Loopback.options(0, of: 3, at: place)
        network.mtuBytes = 1_500
        node = try Node(network)
        startedAt = trm_monotonic_nanoseconds()
        (options.connect_address, options.connect_port) = (IPAddress.loopback(v6: false).shim, place.port)
        options.segment_bytes = UInt16(WireFormat.fragmentHeaderBytes + Self.sliceBytes)
    }

    static func fragments(_ batch: TestBatch) -> [[UInt8]] {
        let frame = batch.frame(from: HeaderTests.sender)
        return stride(from: 0, to: frame.count, by: sliceBytes).map { offset in
            let slice = frame[offset...].prefix(sliceBytes)
            var header = [UInt8](repeating: 0, count: WireFormat.fragmentHeaderBytes)
            FragmentHeader(
                lane: batch.descriptor.lane, generation: batch.descriptor.generation,
                sequence: batch.descriptor.sequence, offset: offset, sliceBytes: slice.count, frameBytes: frame.count
            ).write(to: &header, from: HeaderTests.sender)
            return header + slice
        }
    }

    /// - Parameter waits: whether it returns only when the replica has taken them.
    func send(_ datagrams: some Collection<[UInt8]>, waits: Bool = true) {
        var message = [CChar](repeating: 0, count: 512)
        let descriptor = trm_udp_open(&options, &message, message.count)
        defer { close(descriptor) }
        func taken() -> UInt64 { counters.fragmentsReceived + counters.refused - counters[.noBuffer] }
        let (bytes, wanted) = (Array(datagrams.joined()), taken() + UInt64(datagrams.count))
        #expect(Glibc.send(descriptor, bytes, bytes.count, 0) == bytes.count)
        if waits { #expect(turn([node]) { taken() >= wanted }) }
    }
}

@Suite(.serialized) struct JoinedReceiveTests {
    @Test func runsOfTwoLanesMayAlternateAndComeInAnyOrder() throws {
        let receiver = try Receiver()
        let batches = [TestBatch(lane: 1, sequence: 1), TestBatch(lane: 2, sequence: 1)]
        for part in [15..<30, 0..<15, 30..<44] {
            for batch in batches { receiver.send(Receiver.fragments(batch)[part]) }
        }
        #expect(receiver.contents == batches.map(\.payload))
    }

    @Test func aRunWithAGapOrWithTwoFramesIsTakenApart() throws {
        let receiver = try Receiver()
        let batches = [TestBatch(lane: 1, sequence: 1), TestBatch(lane: 1, sequence: 2)]
        let (first, second) = (Receiver.fragments(batches[0]), Receiver.fragments(batches[1]))
        receiver.send(first[..<10] + first[11..<20])
        receiver.send(first[20..<30] + second[..<10])
        receiver.send(first[30...])
        receiver.send(second[10...])
        receiver.send(first[10...10])
        #expect(receiver.contents == [batches[1].payload, batches[0].payload] && receiver.counters.refused == 0)
    }

    @Test func aRunOverwritesNoSliceThatHasCome() throws {
        let receiver = try Receiver()
        let batch = TestBatch(lane: 1, sequence: 1)
        let fragments = Receiver.fragments(batch)
        receiver.send(fragments[10..<20])
        receiver.send(fragments[..<10] + Receiver.fragments(TestBatch(lane: 2, sequence: 1))[..<10])
        receiver.send(fragments[20...])
        #expect(receiver.contents == [batch.payload])
    }

    @Test func aDamagedHeaderWithinARunCostsOnlyItsFragment() throws {
        let receiver = try Receiver()
        let batch = TestBatch(lane: 1, sequence: 1)
        var fragments = Receiver.fragments(batch)
        fragments[7][57] ^= 1
        receiver.send(fragments)
        #expect(receiver.counters[.headerChecksum] == 1 && receiver.contents.isEmpty)
        receiver.send(Receiver.fragments(batch)[7...7])
        #expect(receiver.contents == [batch.payload])
    }

    /// The others must not take its overload for a multicast that fails.
    @Test func aReplicaThatFallsBehindKnowsThatItIsLate() throws {
        let receiver = try Receiver()
        #expect(receiver.node.network.isLate == false)
        let run = Receiver.fragments(TestBatch(lane: 1, sequence: 1))[..<2]
        for _ in 0..<40 { receiver.send(run, waits: false) }
        receiver.send(run)
        #expect(receiver.node.network.isLate == true)
        // The socket stays empty for 700 ms, in turns without a pause.
        for step in 1...70 as ClosedRange<UInt64> {
            receiver.node.network.tick(now: receiver.startedAt + step * 10_000_000)
            receiver.node.turn()
        }
        #expect(receiver.node.network.isLate == false)
    }

    @Test func eachFragmentOfARunCountsAgainstAnUntrustedSender() throws {
        let receiver = try Receiver()
        receiver.send(Receiver.fragments(TestBatch(lane: 1, sequence: 1))[..<30], waits: false)
        var left = 100
        let end = trm_monotonic_nanoseconds() + 30_000_000_000
        while receiver.counters.fragmentsReceived < 30, trm_monotonic_nanoseconds() < end {
            receiver.node.reap()
            _ = receiver.node.network.next(messagesLeft: &left)
        }
        #expect(left == 70)
    }

    @Test func withoutAFreeBufferTheSocketIsStillRead() throws {
        let receiver = try Receiver()
        receiver.node.returnsBuffers = false
        let fragments = Receiver.fragments(TestBatch(lane: 1, sequence: 1))
        for _ in 0...receiver.node.buffers { receiver.send(fragments) }
        #expect(receiver.counters[.noBuffer] == UInt64(fragments.count))
        receiver.node.provideHeld()
        receiver.send(fragments)
        #expect(receiver.contents.count == receiver.node.buffers + 1)
    }
}
