// Messages through one member's framing and into another's, without sockets.
import Testing
import TriremeCore
import TriremeTransport

/// Member 1 sends, member 0 receives.
private final class Link {
    enum Result: Equatable {
        case control(DatagramKind, body: [UInt8])
        case batch(BatchDescriptor, payload: [UInt8])
        case incomplete
        case unknownSender(membership: [UInt8]?)
        case refused(Refusal, claims: Int?)
    }
    static let unknownAddress = MemberAddressTests.stranger

    var sender: Framing
    var receiver: Framing
    var free = BufferStack(capacity: 2)
    var counters = TransportCounters()
    let buffer = ProvidedBuffer(number: 7, address: .allocate(byteCount: Limits.batchBytesMaximum, alignment: 64))

    init(mtuBytes: Int = 1_500, offload: Bool = true) {
        func framing(_ me: Int) -> Framing {
            Framing(
                origin: DatagramOrigin(cluster: Loopback.cluster, group: 7, me: ReplicaID(me)), members: 0b111,
                addresses: MemberAddressTests.addresses,
                plan: FragmentPlan(mtuBytes: mtuBytes, segmentationOffload: offload))
        }
        sender = framing(1)
        receiver = framing(0)
        free.push(buffer)
    }
    deinit { buffer.address.deallocate() }

    func datagram(_ kind: DatagramKind, _ body: [UInt8], padding: [UInt8] = []) -> [UInt8] {
        var bytes = [UInt8](repeating: 0xEE, count: Limits.datagramHeaderBytes + body.count)
        body.withUnsafeBytes { body in
            padding.withUnsafeBytes { sender.write(kind, body, to: &bytes, padding: $0) }
        }
        return bytes + padding
    }

    /// Splits each send as the kernel does.
    func datagrams(_ batch: TestBatch) -> [[UInt8]] {
        let plan = sender.plan
        let header = UnsafeMutableRawPointer.allocate(
            byteCount: Limits.headerBytes + plan.fragmentsPerSend * WireFormat.fragmentHeaderBytes, alignment: 64)
        defer { header.deallocate() }
        sender.write(batch.descriptor, to: header)
        var datagrams: [[UInt8]] = []
        var offset = 0
        while offset < Limits.headerBytes + batch.payload.count {
            var send: [UInt8] = []
            let (bytes, fragments) = sender.cut(
                batch.descriptor, header: header, payload: batch.pointer, offset: &offset,
                fragmentHeaders: header + Limits.headerBytes
            ) { send += UnsafeRawBufferPointer(start: $0, count: $1) }
            let parts = stride(from: 0, to: send.count, by: plan.segmentBytes).map {
                Array(send[$0...].prefix(plan.segmentBytes))
            }
            #expect(bytes == send.count && max(fragments, 1) == parts.count && fragments <= plan.fragmentsPerSend)
            datagrams += parts
        }
        return datagrams
    }

    func receive(_ datagram: [UInt8], from source: IPAddress = 0x0A00_0002, spare: ProvidedBuffer? = nil) -> [Result] {
        var copy = datagram
        return copy.withUnsafeMutableBytes { all in
            var (rest, results) = (all, [Result]())
            while !rest.isEmpty {
                let (message, bytes) = receiver.receive(
                    rest, from: source, free: &free, spare: spare, counters: &counters)
                results.append(result(message, rest.baseAddress!))
                rest = UnsafeMutableRawBufferPointer(rebasing: rest[bytes...])
            }
            return results
        }
    }

    private func result(_ message: Framing.Message, _ start: UnsafeRawPointer) -> Result {
        func result(_ batch: Framing.Batch, _ frame: UnsafeRawPointer) -> Result {
            #expect(batch.from == ReplicaID(1))
            let payload = UnsafeRawBufferPointer(start: frame, count: batch.frameBytes)[Limits.headerBytes...]
            return .batch(batch.descriptor, payload: Array(payload))
        }
        switch message {
        case .control(let kind, let from, let body):
            #expect(from == ReplicaID(1))
            return .control(kind, body: Array(body))
        case .batch(let batch): return result(batch, start)
        case .fragment(_, let (batch, buffer)?, _): return result(batch, buffer.address)
        case .fragment: return .incomplete
        case .greeting: return .incomplete
        case .unknownSender(let member, let membership):
            #expect(member == ReplicaID(1))
            return .unknownSender(membership: membership.map(Array.init))
        case .refused(let reason, let member): return .refused(reason, claims: member?.index)
        }
    }
}

@Suite struct FramingTests {
    @Test func aControlMessageHasTheBytesOfTheWireFormatAndTheCurrentLevel() {
        let link = Link()
        #expect(link.datagram(.propose, [9, 8, 7]) == HeaderTests.control([9, 8, 7], .propose))
        #expect(link.datagram(.status, [])[4] == Versions.baseLevel)
    }

    @Test func aHeaderKeepsABatchsDueTime() {
        let origin = DatagramOrigin(cluster: DatagramCluster(low: 1, high: 2), group: 0, me: ReplicaID(0))
        let now: UInt64 = 1_800_000_000_000_000
        var batch = BatchDescriptor(
            lane: ReplicaID(0), generation: Generation(epoch: 0, counter: 1), sequence: 1, payloadBytes: 61_312,
            payloadChecksum: 0, count: 61_312, stride: 1, digest: 0)
        batch.due = BatchDue(time: now + 6_144, sealedAt: now)
        withUnsafeTemporaryAllocation(byteCount: Limits.headerBytes, alignment: 8) { bytes in
            let frame = UnsafeRawBufferPointer(bytes)
            BatchHeader.write(to: bytes.baseAddress!, batch, from: origin)
            let read = BatchHeader.read(frame.bytes)
            #expect(
                read == batch && read.due.time(near: now) == now + 6_144 && read.due.leadField == batch.due.leadField)
        }
        #expect(MemoryLayout<BatchDescriptor>.stride == 48)
    }

    @Test func paddingIsPartOfTheBody() {
        let link = Link()
        let datagram = link.datagram(.pathQuestion, [1, 2], padding: [0, 0, 0])
        #expect(link.receive(datagram) == [.control(.pathQuestion, body: [1, 2, 0, 0, 0])])
    }

    /// At an MTU of 1,500, a payload of 1,344 bytes is the longest that stays whole.
    @Test(arguments: [576, 1_500, 65_535], [0, 1_344, 1_345, 61_312])
    func aBatchArrivesAsItWasSent(mtuBytes: Int, payloadBytes: Int) {
        for offload in [false, true] {
            let link = Link(mtuBytes: mtuBytes, offload: offload)
            let batch = TestBatch(lane: 2, sequence: 5, bytes: payloadBytes)
            let datagrams = link.datagrams(batch)
            #expect(datagrams.allSatisfy { $0.count + WireFormat.ipBytes <= mtuBytes })
            let results = datagrams.reversed().flatMap { link.receive($0) }
            #expect(results.dropLast().allSatisfy { $0 == .incomplete })
            #expect(results.last == .batch(batch.descriptor, payload: batch.payload))
            #expect(link.free.count == (datagrams.count == 1 ? 1 : 0), "a whole frame needs no buffer")
        }
    }

    @Test func aDatagramIsReadUpToItsFirstRefusedMessage() {
        let link = Link()
        let batch = TestBatch(lane: 1, sequence: 1, bytes: 64)
        let good = link.datagram(.status, [1])
        #expect(
            link.receive(link.datagrams(batch)[0] + good + HeaderTests.changed(good, at: 40, to: [2]) + good) == [
                .batch(batch.descriptor, payload: batch.payload), .control(.status, body: [1]),
                .refused(.headerChecksum, claims: 1),
            ])
        #expect(link.receive([1, 2, 3]) == [.refused(.length, claims: nil)])
    }

    @Test func aDamagedSliceCostsItsBatchButNotTheBuffer() {
        let link = Link()
        var datagrams = link.datagrams(TestBatch(lane: 1, sequence: 1, bytes: 2_000))
        datagrams[1][100] ^= 1
        #expect(datagrams.flatMap { link.receive($0) } == [.incomplete, .incomplete])
        #expect(link.counters[.payloadChecksum] == 1 && link.free.count == 1)
    }

    @Test func fragmentsMustNameTheBatchThatTheyCarry() {
        let link = Link()
        let datagrams = link.datagrams(TestBatch(lane: 1, sequence: 1, bytes: 2_000))
        let renamed = datagrams.map { HeaderTests.changed($0, at: 48, to: [2], sealed: 64) }
        #expect(renamed.flatMap { link.receive($0) } == [.incomplete, .incomplete])
        #expect(link.counters.contradictingFragments == 1 && link.free.count == 1)
    }

    @Test func onlyAFragmentTakesTheSpareBuffer() {
        let link = Link()
        let spare = link.free.pop()
        let batch = TestBatch(lane: 1, sequence: 1, bytes: 2_000)
        let datagrams = link.datagrams(batch)
        _ = link.receive(link.datagram(.status, []), spare: spare)
        _ = link.receive(HeaderTests.changed(datagrams[0], at: 48, to: [2]), spare: spare)
        #expect(link.free.count == 0)
        #expect(link.receive(datagrams[0], spare: spare) == [.incomplete])
        #expect(link.receive(datagrams[1]) == [.batch(batch.descriptor, payload: batch.payload)])
    }

    @Test func ofAnUnknownSenderOnlyAnIntactMembershipIsPassedOn() {
        let link = Link()
        let membership = link.datagram(.members, [4])
        let datagram = link.datagram(.status, [1]) + membership + HeaderTests.changed(membership, at: 40, to: [5])
        #expect(
            link.receive(datagram, from: Link.unknownAddress) == [nil, [4], nil].map { .unknownSender(membership: $0) })
        let fragment = link.datagrams(TestBatch(lane: 1, sequence: 1, bytes: 2_000))[0]
        #expect(link.receive(fragment, from: Link.unknownAddress) == [.unknownSender(membership: nil)])
        #expect(link.free.count == 1, "no assembly has begun")
        link.receiver.addresses.set(Link.unknownAddress, of: ReplicaID(1))
        #expect(link.receive(membership, from: Link.unknownAddress) == [.control(.members, body: [4])])
    }
}
