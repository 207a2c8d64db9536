// The clusterID of a cluster that begins with a backup says so. A member that never saw the backup has nothing else to go by.
import CTrireme
import TriremeCore

extension LogIdentity {
    /// 64 drawn bits, a mark of 32 bits that follows from the rest, and the backup's checksum.
    public static func drawCluster(backupChecksum checksum: UInt32) -> String {
        let high = UInt64.random(in: 0 ... .max)
        return digits(high, 16) + digits(UInt64(mark(high, checksum)) << 32 | UInt64(checksum), 16)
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
