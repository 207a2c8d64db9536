// How the snapshots of several partitions lie in one (docs/internals/disk-format.md): pieces by turns, each with a header.
import TriremeStateMachine

/// A partition's place among all, as it stands in front of each of its pieces:
///
///     +0  u8   partition
///     +1  u8   partitions of the state
///     +2  u48  bytes of the piece; the highest bit is set in the partition's last
struct SnapshotLabel {
    static let headerBytes = 8
    private static let last: UInt64 = 1 << 63

    var partition: Int
    var partitions: Int

    func header(bytes: Int, isLast: Bool) -> UInt64 {
        UInt64(partition) | UInt64(partitions) << 8 | UInt64(bytes) << 16 | (isLast ? Self.last : 0)
    }
    init(partition: Int, partitions: Int) {
        self.partition = partition
        self.partitions = partitions
    }
    init(_ header: UInt64) {
        partition = Int(header & 0xFF)
        partitions = Int(header >> 8 & 0xFF)
    }
    static func bytes(_ header: UInt64) -> Int { Int((header & ~last) >> 16) }
    static func isLast(_ header: UInt64) -> Bool { header & last != 0 }
}

/// Gives each partition its pieces of a snapshot that holds all of them.
struct SnapshotSorter {
    private var header = InlineArray<8, UInt8>(repeating: 0)
    private var headerBytes = 0
    /// The piece under way.
    private var current: UInt64 = 0
    private var left = 0
    /// Partitions that have all of theirs.
    private var finished = 0

    mutating func take(
        _ bytes: UnsafeRawBufferPointer, isLast: Bool, partitions: Int,
        _ body: (_ partition: Int, UnsafeRawBufferPointer, _ isLast: Bool) throws -> Void
    ) throws {
        var offset = 0
        while offset < bytes.count {
            if left == 0 {
                header[headerBytes] = bytes[offset]
                headerBytes += 1
                offset += 1
                guard headerBytes == SnapshotLabel.headerBytes else { continue }
                try beginPiece(partitions)
                // A last piece may be empty.
                if left == 0 { try give(UnsafeRawBufferPointer(start: nil, count: 0), body) }
                continue
            }
            let count = min(left, bytes.count - offset)
            left -= count
            try give(UnsafeRawBufferPointer(rebasing: bytes[offset..<offset + count]), body)
            offset += count
        }
        guard isLast else { return }
        guard headerBytes == 0, left == 0, finished == partitions else {
            throw SnapshotError.malformed("it ends after \(finished) of \(partitions) partitions")
        }
    }

    private mutating func beginPiece(_ partitions: Int) throws {
        headerBytes = 0
        current = 0
        for i in 0..<SnapshotLabel.headerBytes { current |= UInt64(header[i]) << UInt64(8 * i) }
        let label = SnapshotLabel(current)
        guard label.partitions == partitions, label.partition < partitions else {
            throw SnapshotError.malformed(
                "it is of a state with \(label.partitions) partitions, and this replica has \(partitions): the cluster file must say the same "
                    + "everywhere")
        }
        left = SnapshotLabel.bytes(current)
    }
    private mutating func give(
        _ bytes: UnsafeRawBufferPointer, _ body: (Int, UnsafeRawBufferPointer, Bool) throws -> Void
    ) throws {
        let isLast = left == 0 && SnapshotLabel.isLast(current)
        if isLast { finished += 1 }
        try body(SnapshotLabel(current).partition, bytes, isLast)
    }
}
