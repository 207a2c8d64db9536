// Segment files that are missing or too short: what that means for the log. A start and `trireme log verify` ask the same.
import Glibc
import TriremeCore

public struct SegmentLoss: Equatable, Sendable {
    public var segment: Int
    /// Whole pages that are still there.
    public var keptBytes: UInt64
    public var isMissing: Bool

    public var name: String { "log/\(DataDirectory.segmentName(segment))" }
    public var what: String { isMissing ? "is missing" : "ends early, after \(keptBytes) bytes" }

    /// - Parameter size: of the file; nil where it is absent.
    public init?(_ segment: Int, size: UInt64?, _ geometry: LogGeometry) {
        guard size ?? 0 < UInt64(geometry.segmentBytes) else { return nil }
        self.segment = segment
        keptBytes = (size ?? 0) / UInt64(Limits.pageBytes) * UInt64(Limits.pageBytes)
        isMissing = size == nil
    }
    static func find(in log: String, _ geometry: LogGeometry) throws(StorageError) -> [SegmentLoss] {
        var losses: [SegmentLoss] = []
        for i in 0..<geometry.segments {
            let size = try DirectoryEntries.size(of: "\(log)/\(DataDirectory.segmentName(i))")
            if let loss = SegmentLoss(i, size: size, geometry) { losses.append(loss) }
        }
        return losses
    }

    /// A log of which nothing is there may lie on a disk that is not mounted: zeros in its place would make the replica forgetful.
    public static func refusal(_ losses: [SegmentLoss], _ geometry: LogGeometry, _ path: String) -> StorageError? {
        guard losses.count == geometry.segments, losses.allSatisfy(\.isMissing) else { return nil }
        return StorageError(
            .io,
            "data directory \(path): none of the \(geometry.segments) files of its log is there. If they are on another disk mount it and "
                + "start again; if they are lost: mkdir -p \(path)/log && touch \(path)/log/\(DataDirectory.segmentName(0)), after "
                + "which this replica starts without what its log held, and says how to go on"
        )
    }

    /// The stream offsets that lay in what is lost, in the lap that the log is in.
    public func range(_ superblock: Superblock) -> Range<UInt64> {
        let geometry = superblock.geometry
        let first = geometry.segment(superblock.logStart)
        let count = UInt64(geometry.segments)
        let segment = first + (UInt64(segment) + count - first % count) % count
        let start = segment * UInt64(geometry.segmentBytes)
        return start + keptBytes..<start + UInt64(geometry.segmentBytes)
    }
}

extension StorageDevice where Self: ~Copyable {
    /// Whether the log had records in what is lost, on a device that reads it as zeros.
    ///
    /// - Returns: `durableMark` is what the superblock has to say so that a scan takes the place for damage. A scan alone would take
    ///   zeros at the end of the log for the end, though the last votes may have been there.
    mutating func judge(
        _ losses: [SegmentLoss], _ found: Superblock
    ) throws(StorageError) -> (isNeeded: Bool, durableMark: UInt64) {
        var superblock = found
        superblock.isForgetful = false
        let (end, summary, _) = try readLog(superblock) { (_) throws(StorageError) in }
        guard summary.loss == nil, summary.damagedPlaces == 0, end.offset < superblock.logLimit else {
            return (summary.loss != nil || summary.damagedPlaces + summary.damagedBatches > 0, found.durableMark)
        }
        let reach = try self.reach(ofRecordAt: end.offset, superblock)
        for range in losses.map({ $0.range(superblock) })
        where end.offset < range.upperBound && reach > range.lowerBound {
            return (true, max(found.durableMark, min(reach + UInt64(Limits.pageBytes), range.upperBound)))
        }
        return (summary.damagedBatches > 0, found.durableMark)
    }
    /// Where the record ends that begins at this offset; the end of the page where there is none.
    private mutating func reach(
        ofRecordAt offset: UInt64, _ superblock: Superblock
    ) throws(StorageError) -> UInt64 {
        let page = UnsafeMutableRawBufferPointer.allocate(byteCount: Limits.pageBytes, alignment: Limits.pageBytes)
        defer { page.deallocate() }
        let geometry = superblock.geometry
        let got = try readNow(.segment(geometry.file(offset)), at: geometry.place(offset), into: page)
        guard got == page.count, let header = RecordHeader(page.baseAddress!),
            header.belongs(at: offset, of: superblock.identity, geometry: geometry)
        else { return offset + UInt64(Limits.pageBytes) }
        return offset + UInt64(header.recordBytes)
    }
}
