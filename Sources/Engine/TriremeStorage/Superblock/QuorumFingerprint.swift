// By what a log knows that its cluster has the members, quorums and partitions it was begun with (PROTOCOL §2).
import CTrireme
import TriremeCore

/// Ten bytes of the superblock. Members count by number alone: a machine may get another address.
public struct QuorumFingerprint: Equatable, Sendable {
    public var members: UInt8
    /// Members of the smallest `Q1`, `Q2` and `QF`.
    public var phase1: UInt8
    public var classic: UInt8
    public var fast: UInt8
    /// CRC32C of the tables of all quorums; 0 where the sizes say all.
    public var tables: UInt32 = 0
    /// Parts of the state: 1 where a log does not say.
    public var partitions: UInt16
    /// From the first byte; the log's salt lies between.
    private static let partitionsOffset = 16

    public init(_ quorums: Quorums, partitions: Int = 1) {
        self.partitions = UInt16(partitions)
        members = UInt8(quorums.members)
        phase1 = UInt8(quorums.phase1)
        classic = UInt8(quorums.classic)
        fast = UInt8(quorums.fast)
        guard let all = quorums.tables else { return }
        for i in 0..<3 * all.stride {
            withUnsafeBytes(of: all.words[i].littleEndian) { tables = trm_crc32c(tables, $0.baseAddress!, 8) }
        }
    }

    /// Nil where none was written yet.
    init?(_ base: UnsafeRawPointer) {
        members = base.get(UInt8.self, at: 0)
        phase1 = base.get(UInt8.self, at: 1)
        classic = base.get(UInt8.self, at: 2)
        fast = base.get(UInt8.self, at: 3)
        tables = base.get(UInt32.self, at: 4)
        partitions = max(1, base.get(UInt16.self, at: Self.partitionsOffset))
        guard members > 0 else { return nil }
    }
    func write(to base: UnsafeMutableRawPointer) {
        base.put(members, at: 0)
        base.put(phase1, at: 1)
        base.put(classic, at: 2)
        base.put(fast, at: 3)
        base.put(tables, at: 4)
        base.put(partitions == 1 ? 0 : partitions, at: Self.partitionsOffset)
    }
}

extension QuorumFingerprint: CustomStringConvertible {
    public var description: String {
        "\(members) members with \(tables == 0 ? "" : "listed ")quorums of at least (\(phase1), \(classic), \(fast))"
    }
}
