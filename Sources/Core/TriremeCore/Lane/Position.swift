// Names of things in lanes: who, which incarnation, how far (PROTOCOL §2).

/// One incarnation of a lane's owner: (epoch of joining, counter), compared lexicographically. The owner raises the
/// counter durably at every start, before it sends anything (PROTOCOL §2 ◆).
public struct Generation: BitwiseCopyable, Hashable, Comparable, Sendable, CustomStringConvertible {
    /// Epoch in the high half, counter in the low half: comparing the word compares the pair.
    public let rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public init(epoch: UInt32, counter: UInt32) { rawValue = UInt64(epoch) << 32 | UInt64(counter) }
    @inlinable public static var zero: Self { Self(rawValue: 0) }
    @inlinable public var epoch: UInt32 { UInt32(truncatingIfNeeded: rawValue >> 32) }
    @inlinable public var counter: UInt32 { UInt32(truncatingIfNeeded: rawValue) }
    @inlinable public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    public var description: String { epoch == 0 ? "g\(counter)" : "g\(epoch).\(counter)" }
}

/// How far a lane reaches: (generation, sequence) and the digest chained over the generation's batches up to it.
/// The digest is part of equality and never of order (PROTOCOL §2).
public struct Position: BitwiseCopyable, Hashable, Comparable, Sendable, CustomStringConvertible {
    public var generation: Generation
    /// Sequences start at 1; (0, 0) is the empty position, and no other has sequence 0.
    public var sequence: UInt64
    public var digest: UInt64

    @inlinable public init(_ generation: Generation, _ sequence: UInt64, digest: UInt64) {
        self.generation = generation
        self.sequence = sequence
        self.digest = digest
    }
    @inlinable public static var empty: Self { Self(.zero, 0, digest: 0) }
    @inlinable public var isEmpty: Bool { sequence == 0 }
    @inlinable public static func < (a: Self, b: Self) -> Bool {
        a.generation != b.generation ? a.generation < b.generation : a.sequence < b.sequence
    }
    /// Same place, whatever the digests say.
    @inlinable public func isAt(_ other: Self) -> Bool {
        generation == other.generation && sequence == other.sequence
    }
    public var description: String { isEmpty ? "–" : "\(generation):\(sequence)" }
}

/// What the core and the log know of a batch; the payload itself they never touch (ARCHITECTURE, principle 3).
public struct BatchDescriptor: Hashable, Sendable {
    public var lane: ReplicaID
    /// No part of equality: the log has the same batch without it.
    public var due: BatchDue = BatchDue()
    public var generation: Generation
    public var sequence: UInt64
    /// Bytes of payload after the 128-byte header.
    public var payloadBytes: UInt32
    /// CRC32C of the payload.
    public var payloadChecksum: UInt32
    /// Number of commands.
    public var count: UInt32
    /// ``isCompressed`` and the ``form`` in the upper half, and the ``commandStride`` in the lower.
    public var stride: UInt32
    /// Digest of the generation's batches up to and including this one: see ``chain(_:checksum:payloadBytes:)``.
    public var digest: UInt64

    @inlinable public init(
        lane: ReplicaID, generation: Generation, sequence: UInt64, payloadBytes: UInt32, payloadChecksum: UInt32,
        count: UInt32, stride: UInt32, digest: UInt64
    ) {
        self.lane = lane
        self.generation = generation
        self.sequence = sequence
        self.payloadBytes = payloadBytes
        self.payloadChecksum = payloadChecksum
        self.count = count
        self.stride = stride
        self.digest = digest
    }
    @inlinable public var position: Position { Position(generation, sequence, digest: digest) }

    @inlinable public static func == (a: Self, b: Self) -> Bool {
        (a.lane, a.position, a.payloadBytes, a.payloadChecksum, a.count, a.stride)
            == (b.lane, b.position, b.payloadBytes, b.payloadChecksum, b.count, b.stride)
    }
    public func hash(into hasher: inout Hasher) {
        hasher.combine(lane)
        hasher.combine(position)
    }

    /// The digest of a generation one batch further. Before the first batch the digest is 0.
    @inlinable public static func chain(_ digest: UInt64, checksum: UInt32, payloadBytes: UInt32) -> UInt64 {
        var h = (digest ^ (UInt64(payloadBytes) << 32 | UInt64(checksum))) &* 0x9E37_79B9_7F4A_7C15
        h ^= h >> 29
        h = h &* 0xBF58_476D_1CE4_E5B9
        return h ^ (h >> 32)
    }
}
