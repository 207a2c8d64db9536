// Decides whether a datagram is taken: pure, without sockets, so that tests and fuzzing reach every refusal. Nothing is
// allocated here. The order is: length → magic and version → cluster and history → group → sender → its address → checksum → decode.
import CTrireme
import TriremeCore

public struct DatagramVerifier: Sendable {
    public enum Verdict {
        case control(DatagramKind, from: ReplicaID, bodyBytes: Int)
        case batch(BatchDescriptor, from: ReplicaID)
        case fragment(FragmentHeader, from: ReplicaID)
        case refused(Refusal)
    }

    public let origin: DatagramOrigin
    /// Bit i: replica i is a member of the configuration.
    public var members: UInt16
    /// Most bytes of a frame that the caller has room for.
    public let batchBytes: Int
    /// From where members send. Without them only ``verify(_:count:)`` may be asked.
    public var addresses: MemberAddresses
    /// The history whose datagrams are accepted; `nil`: those of every history.
    public var history: UInt64? = 0 {
        didSet { expected = origin.cluster.tagged(with: history ?? 0) }
    }
    private(set) var expected: DatagramCluster

    public init(
        origin: DatagramOrigin, members: UInt16, batchBytes: Int, addresses: MemberAddresses = MemberAddresses()
    ) {
        precondition(batchBytes <= Limits.batchBytesMaximum)
        (self.origin, expected) = (origin, origin.cluster)
        self.members = members
        self.batchBytes = batchBytes
        self.addresses = addresses
    }

    /// Judges a datagram that came from `source`.
    @_addressableSelf public func verify(_ bytes: UnsafeMutableRawPointer, count: Int, from source: IPAddress)
        -> Verdict
    {
        verify(bytes, count: count) { addresses.accepts(source, from: $0, at: origin.me) }
    }

    /// Judges the `count` bytes of one datagram, or of a frame whose fragments were judged one by one, whoever sent them.
    /// Bytes are changed and restored while checksums are computed.
    public func verify(_ bytes: UnsafeMutableRawPointer, count: Int) -> Verdict {
        verify(bytes, count: count) { _ in true }
    }

    @inline(__always)
    @_addressableSelf private func verify(
        _ bytes: UnsafeMutableRawPointer, count: Int, isFromItsAddress: (ReplicaID) -> Bool
    ) -> Verdict {
        guard count >= Limits.datagramHeaderBytes else { return .refused(.length) }
        let datagram = UnsafeRawBufferPointer(start: bytes, count: count)
        let header = DatagramHeader(reading: datagram.bytes)
        let isBatch = header.kind == DatagramKind.batch.rawValue
        let isFragment = header.kind == DatagramKind.fragment.rawValue
        let headerBytes =
            isBatch ? Limits.headerBytes : isFragment ? WireFormat.fragmentHeaderBytes : Limits.datagramHeaderBytes
        // The length is asked first where it needs no field that a foreign datagram may lack; a datagram that is not
        // ours at all is better counted as such than as one of a wrong length.
        if let reason = refusalOfForm(header) { return .refused(reason) }
        guard count >= headerBytes, Int(header.payloadBytes) == count - headerBytes else { return .refused(.length) }
        if isBatch {
            guard count <= batchBytes else { return .refused(.length) }
        } else if !isFragment, header.kind != DatagramKind.pathQuestion.rawValue {
            guard header.payloadBytes <= Limits.controlBodyBytes else { return .refused(.length) }
        }
        if let reason = refusalOfOrigin(header) { return .refused(reason) }
        let from = ReplicaID(header.sender)
        // Before the replica's own name is refused: that somebody else uses it has to be noticed.
        guard isFromItsAddress(from) else { return .refused(.address) }
        guard from != origin.me else { return .refused(.sender) }
        let checked = DatagramHeader.checkedBytes(of: header.kind, in: count)
        guard DatagramHeader.isSealed(bytes, count: checked) else { return .refused(.headerChecksum) }
        if isBatch {
            let batch = BatchHeader.read(datagram.bytes)
            guard trm_crc32c(0, bytes + Limits.headerBytes, count - Limits.headerBytes) == header.payloadChecksum else {
                return .refused(.payloadChecksum)
            }
            guard isSound(batch) else { return .refused(.malformed) }
            return .batch(batch, from: from)
        }
        if isFragment {
            let fragment = FragmentHeader(reading: datagram.bytes)
            guard isSound(fragment) else { return .refused(.malformed) }
            return .fragment(fragment, from: from)
        }
        guard let kind = DatagramKind(rawValue: header.kind) else { return .refused(.kind) }
        return .control(kind, from: from, bodyBytes: count - headerBytes)
    }

    @inline(__always) func refusalOfForm(_ header: DatagramHeader) -> Refusal? {
        guard header.magic == WireFormat.magic else { return .magic }
        return header.version >= 1 && header.version <= Versions.newestLevel ? nil : .version
    }

    @inline(__always) func refusalOfOrigin(_ header: DatagramHeader) -> Refusal? {
        if header.cluster != expected, let reason = refusalOfOtherName(header.cluster, kind: header.kind) {
            return reason
        }
        guard header.group == origin.group else { return .group }
        guard header.sender < Limits.members else { return .sender }
        // A member that came while this replica was away has to be able to say so.
        let introduces = header.kind == DatagramKind.members.rawValue || header.kind == DatagramKind.greeting.rawValue
        return members & (1 << UInt16(header.sender)) != 0 || introduces ? nil : .sender
    }

    @inline(never) @_addressableSelf private func refusalOfOtherName(_ name: DatagramCluster, kind: UInt8) -> Refusal? {
        guard origin.cluster.history(in: name) != nil else { return .cluster }
        return history == nil || DatagramKind(rawValue: kind)?.crossesHistories == true ? nil : .history
    }

    /// A member's, or that of snapshots' pieces: whoever takes the frame has memory for these only.
    private func isLane(_ lane: ReplicaID) -> Bool {
        (members | 1 << UInt16(Limits.snapshotLane)) >> UInt16(lane.rawValue) & 1 != 0
    }

    private func isSound(_ batch: BatchDescriptor) -> Bool {
        isLane(batch.lane) && batch.sequence > 0 && batch.isConsistent
    }

    private func isSound(_ fragment: FragmentHeader) -> Bool {
        isLane(fragment.lane) && fragment.sequence > 0 && fragment.sliceBytes > 0
            && fragment.frameBytes <= batchBytes && fragment.frameBytes > Limits.headerBytes
            && fragment.offset + fragment.sliceBytes <= fragment.frameBytes
    }
}
