// Fetching a snapshot from another replica (PROTOCOL §8): who has one, which, and pieces of it.

/// Which snapshot: named by whoever took it. Whoever passes it on passes the name on, and equal names mean equal bytes.
public struct SnapshotName: Hashable, Sendable {
    public var origin: ReplicaID
    public var generation: Generation
    public var slot: UInt64
    public init(origin: ReplicaID, generation: Generation, slot: UInt64) {
        self.origin = origin
        self.generation = generation
        self.slot = slot
    }
    /// For the first snapshot of a restored cluster. Its slot lies beyond the backup's, and the generation keeps that one.
    public init(restoring backup: SnapshotName, as slot: UInt64) {
        self.init(
            origin: ReplicaID(0), generation: Generation(rawValue: Self.restoredMark | backup.contentSlot), slot: slot)
    }
    private static var restoredMark: UInt64 { 1 << 63 }
    /// The slot after which the state was written.
    public var contentSlot: UInt64 {
        generation.rawValue & Self.restoredMark == 0 ? slot : generation.rawValue & ~Self.restoredMark
    }
    /// A word that stands for the name in the frames that carry its bytes.
    public var tag: UInt64 {
        var h = (generation.rawValue ^ slot &* 0x9E37_79B9_7F4A_7C15) &+ UInt64(origin.rawValue)
        h = (h ^ h >> 30) &* 0xBF58_476D_1CE4_E5B9
        return h ^ h >> 31
    }
    func encode(into w: inout WireWriter) {
        w.put(origin.rawValue)
        w.put(generation.rawValue)
        w.put(slot)
    }
    static func decode(_ r: inout WireReader) -> SnapshotName {
        SnapshotName(
            origin: r.takeReplica(), generation: Generation(rawValue: r.take()), slot: r.take())
    }
}

/// "Have you a durable snapshot above this slot?" Answered by an offer.
public struct SnapshotRequest: Equatable, Sendable {
    public var above: UInt64
    public init(above: UInt64) { self.above = above }
    public func encode(into w: inout WireWriter) { w.put(above) }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> SnapshotRequest? {
        var r = WireReader(bytes)
        let request = SnapshotRequest(above: r.take())
        return r.isComplete ? request : nil
    }
}

/// The members at a snapshot's slot, where an entry has named them. From ``Versions/learnerLevel`` on.
public struct SnapshotMembers: Equatable, Sendable {
    public let membership: Membership
    private let founders: Int

    public init(_ membership: Membership, founders: Int) { (self.membership, self.founders) = (membership, founders) }

    public func encode(into w: inout WireWriter) {
        w.put(membership.slot)
        w.put(membership, members: founders)
    }
    /// `nil` where zeros follow.
    public static func decode(_ r: inout WireReader) -> Self? {
        let slot: UInt64 = r.take()
        guard slot > 0 else { return nil }
        let (membership, founders) = r.takeMembershipAndFounders(slot: slot)
        if founders > Limits.members { r.fail() }
        return Self(membership, founders: founders)
    }
}

/// What the sender's snapshot is of, and its size.
public struct SnapshotOffer: Equatable, Sendable {
    public var name: SnapshotName
    /// Bytes of state, in blocks of ``blockBytes`` with a header each.
    public var lengthBytes: UInt64
    public var blockBytes: UInt32
    /// Chained over the blocks' checksums.
    public var checksum: UInt32
    /// `C(slot)` with its timestamp.
    public var cut: Cut
    /// Of the state, from ``Versions/digestLevel`` on.
    public var digest: UInt64?
    /// They follow the digest.
    public var members: SnapshotMembers?
    public init(
        name: SnapshotName, lengthBytes: UInt64, blockBytes: UInt32, checksum: UInt32, cut: Cut, digest: UInt64? = nil
    ) {
        self.digest = digest
        self.name = name
        self.lengthBytes = lengthBytes
        self.blockBytes = blockBytes
        self.checksum = checksum
        self.cut = cut
    }
    public func encode(into w: inout WireWriter, members: Int) {
        name.encode(into: &w)
        w.put(lengthBytes)
        w.put(blockBytes)
        w.put(checksum)
        w.put(Entry(cut), members: members)
        w.put(cut.versions)
        guard let digest else { return }
        w.put(digest)
        self.members?.encode(into: &w)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer, members: Int) -> SnapshotOffer? {
        var r = WireReader(bytes)
        var offer = SnapshotOffer(
            name: .decode(&r), lengthBytes: r.take(), blockBytes: r.take(), checksum: r.take(),
            cut: r.takeCut(members: members))
        if r.hasMore { offer.cut.versions = r.takeVersions() }
        if r.hasMore { offer.digest = r.take(UInt64.self) }
        if r.hasMore { offer.members = .decode(&r) }
        return r.isComplete && offer.name.slot > 0 && offer.lengthBytes < 1 << 56 ? offer : nil
    }
}

/// "Send me these bytes of a block, its header included." Never more is sent than was asked for. From ``Versions/learnerLevel`` on they may
/// reach into the following blocks.
public struct SnapshotPull: Equatable, Sendable {
    public var name: SnapshotName
    public var block: UInt64
    public var offset: UInt32
    public var bytes: UInt32
    public init(name: SnapshotName, block: UInt64, offset: UInt32, bytes: UInt32) {
        self.name = name
        self.block = block
        self.offset = offset
        self.bytes = bytes
    }
    public func encode(into w: inout WireWriter) {
        name.encode(into: &w)
        w.put(block)
        w.put(offset)
        w.put(bytes)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> SnapshotPull? {
        var r = WireReader(bytes)
        let pull = SnapshotPull(
            name: .decode(&r), block: r.take(), offset: r.take(), bytes: r.take())
        return r.isComplete && pull.bytes > 0 && pull.block < 1 << 39 ? pull : nil
    }
}

/// One piece of a block as it travels: in a batch's frame, of a lane that no member has.
public struct SnapshotPiece: Equatable, Sendable {
    public var tag: UInt64
    public var block: UInt64
    public var offset: UInt32
    public init(tag: UInt64, block: UInt64, offset: UInt32) {
        self.tag = tag
        self.block = block
        self.offset = offset
    }
    /// The frame's content.
    public func frame(payloadBytes: Int, checksum: UInt32) -> BatchDescriptor {
        BatchDescriptor(
            lane: ReplicaID(Limits.snapshotLane), generation: Generation(rawValue: tag),
            sequence: block << 24 | UInt64(offset) + 1, payloadBytes: UInt32(payloadBytes), payloadChecksum: checksum,
            count: 0, stride: 0, digest: 0)
    }
    /// What such a frame holds.
    public init(_ frame: BatchDescriptor) {
        tag = frame.generation.rawValue
        block = (frame.sequence - 1) >> 24
        offset = UInt32(truncatingIfNeeded: (frame.sequence - 1) & 0xFF_FFFF)
    }
}
