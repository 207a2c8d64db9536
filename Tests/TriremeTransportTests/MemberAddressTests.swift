// From which addresses a member's datagrams are accepted, without sockets.
import Testing
import TriremeCore
import TriremeTransport

@Suite struct MemberAddressTests {
    static let me = ReplicaID(0)
    static let peer = ReplicaID(1)
    static let stranger = IPAddress(v4: 10 << 24 | 99)

    /// Members 0, 1 and 2 at 10.0.0.1 to 10.0.0.3; member 1 moves there from 10.0.0.7.
    static var addresses: MemberAddresses {
        var addresses = MemberAddresses()
        for member in 0..<3 { addresses.set(IPAddress(v4: 10 << 24 | UInt32(member + 1)), of: ReplicaID(member)) }
        addresses.set(IPAddress(v4: 10 << 24 | 2), formerAddress: IPAddress(v4: 10 << 24 | 7), of: peer)
        return addresses
    }

    static func verifier(at receiver: ReplicaID) -> DatagramVerifier {
        DatagramVerifier(
            origin: DatagramOrigin(cluster: Loopback.cluster, group: 7, me: receiver), members: 0b111,
            batchBytes: Limits.batchBytesMaximum, addresses: addresses)
    }

    @Test func aMemberSendsFromItsOwnAddressOnly() {
        let addresses = Self.addresses
        for member in 0..<3 {
            for last in 0..<10 as Range<UInt32> {
                let isItsOwn = last == UInt32(member + 1) || (member == 1 && last == 7)
                #expect(
                    addresses.accepts(IPAddress(v4: 10 << 24 | last), from: ReplicaID(member), at: ReplicaID(2))
                        == isItsOwn)
            }
            #expect(!addresses.accepts(0, from: ReplicaID(member), at: ReplicaID(2)))
        }
        #expect(!addresses.accepts(0, from: ReplicaID(9), at: Self.me), "nobody's address is no address")
    }

    @Test func aReplicaThatMovesIsNobodyElseAtItsFormerAddress() {
        #expect(Self.addresses.accepts(IPAddress(v4: 10 << 24 | 7), from: Self.peer, at: Self.me))
        #expect(
            !Self.addresses.accepts(IPAddress(v4: 10 << 24 | 7), from: Self.peer, at: Self.peer),
            "its old process still runs")
    }

    /// Whatever the datagram holds: batches, fragments and control messages of a stranger are refused before their checksums
    /// are computed, and before anything is kept of them.
    @Test func strangersAreRefusedWhateverTheySend() {
        let fragment = FragmentHeader(
            lane: Self.peer, generation: .zero, sequence: 1, offset: 0, sliceBytes: 64, frameBytes: 256)
        let datagrams = [
            HeaderTests.control([1, 2, 3]), TestBatch(lane: 1, sequence: 1, bytes: 640).frame(from: HeaderTests.sender),
            HeaderTests.fragment(fragment, [UInt8](repeating: 3, count: 64)),
        ]
        for datagram in datagrams {
            #expect(Self.refusal(datagram, from: IPAddress(v4: 10 << 24 | 2)) == nil)
            #expect(Self.refusal(datagram, from: IPAddress(v4: 10 << 24 | 7)) == nil, "the former address")
            #expect(Self.refusal(datagram, from: IPAddress(v4: 10 << 24 | 3)) == .address, "another member's address")
            #expect(Self.refusal(datagram, from: Self.stranger) == .address)
            #expect(Self.refusal(datagram, from: 0) == .address)
            #expect(Self.refusal(HeaderTests.changed(datagram, at: 33, to: [0, 0]), from: Self.stranger) == .address)
        }
    }

    @Test func whoeverUsesAReplicasOwnNameElsewhereIsAStranger() {
        let datagram = HeaderTests.control([1, 2, 3])
        #expect(Self.refusal(datagram, from: Self.stranger, at: Self.peer) == .address)
        #expect(Self.refusal(datagram, from: IPAddress(v4: 10 << 24 | 7), at: Self.peer) == .address)
        #expect(Self.refusal(datagram, from: IPAddress(v4: 10 << 24 | 2), at: Self.peer) == .sender, "its own datagram")
    }

    @Test func anotherClustersDatagramsAreNotJudgedByTheirAddress() {
        let datagram = HeaderTests.changed(HeaderTests.control([1, 2, 3]), at: 8, to: [0])
        #expect(Self.refusal(datagram, from: Self.stranger) == .cluster)
    }

    private static func refusal(_ datagram: [UInt8], from source: IPAddress, at receiver: ReplicaID = me) -> Refusal? {
        var bytes = datagram
        let count = bytes.count
        let verdict = bytes.withUnsafeMutableBytes {
            verifier(at: receiver).verify($0.baseAddress!, count: count, from: source)
        }
        if case .refused(let reason) = verdict { return reason }
        return nil
    }
}
