// The clusterID of a cluster that begins with a backup says so. A member that never saw the backup has nothing else to go by.
import CTrireme
import Glibc
import TriremeCore

extension LogIdentity {
    /// The time in seconds and 32 drawn bits, a mark of 32 bits that follows from the rest, and the backup's checksum.
    public static func drawCluster(backupChecksum checksum: UInt32) -> String {
        let high = UInt64(clamping: time(nil)) << 32 | UInt64(UInt32.random(in: 0 ... .max))
        return high.hex() + (UInt64(mark(high, checksum)) << 32 | UInt64(checksum)).hex()
    }
    private static func mark(_ high: UInt64, _ checksum: UInt32) -> UInt32 {
        // "TRMR" keeps an identifier of zeros from having the mark.
        withUnsafeBytes(of: (high.littleEndian, checksum.littleEndian, UInt32(0x524D_5254).littleEndian)) {
            trm_crc32c(0, $0.baseAddress!, $0.count)
        }
    }

    /// Whether the clusterID has the mark.
    public var beginsWithBackup: Bool {
        Self.mark(clusterHigh, UInt32(truncatingIfNeeded: clusterLow)) == clusterLow >> 32
    }

    /// The slot with which this cluster continues a backup (PROTOCOL §17). It lies beyond the slots of all clusters that ran before, so that
    /// positions rise. Members that restore at different times must find the same slot, so never change this.
    public func slot(continuing backup: SnapshotDescription) -> UInt64 {
        // With an ID of an earlier release, other members may have begun empty. They would take a later slot for their future ◆.
        guard beginsWithBackup else { return backup.slot }
        // No cluster sustains so many slots in a second. The margin is for what has run since the clusterID was drawn.
        let (slotsPerSecond, margin): (UInt64, UInt64) = (1 << 18, 1 << 30)
        let (startOf2026, tenYears): (UInt64, UInt64) = (1_767_225_600, 315_576_000)
        let (takenAt, named): (UInt64, UInt64) = (backup.cut.timestamp / 1_000_000, clusterHigh >> 32)
        let drawnAt: UInt64 = (takenAt...takenAt + tenYears).contains(named) ? named : takenAt
        let byClock: UInt64 = (drawnAt - min(drawnAt, startOf2026)) * slotsPerSecond
        return max(byClock, backup.slot + (drawnAt - takenAt) * slotsPerSecond) + margin
    }

    /// Why a member that is told neither to format nor to join cannot start, where its cluster begins with a backup.
    public func refusalOfEmptyStart(at path: String) -> StorageError? {
        guard beginsWithBackup, (try? DirectoryStage(of: path))?.isEmpty == true else { return nil }
        return StorageError(
            .unformatted,
            "data directory \(path): it holds no state, and cluster \(cluster) begins with a backup: \(.run) \(.restore) for this member. If the "
                + "restored cluster has served already, start this member with \(.join) instead"
        )
    }
}
