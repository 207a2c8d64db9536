// The slot with which a restored cluster continues.
import Testing
import TriremeCore
import TriremeStorage

struct RestoredSlotTests {
    /// Two clusters ran before: the first, and one that was restored from an older backup.
    @Test func aRestoreFromANewerBackupStillBeginsBeyondAnEarlierRestore() throws {
        let id = LogIdentity.drawCluster(backupChecksum: 7)
        let (high, low) = (
            try #require(UInt64(id.prefix(16), radix: 16)), try #require(UInt64(id.suffix(16), radix: 16))
        )
        func slot(continuing slot: UInt64, daysOld: UInt64) -> UInt64 {
            var cut = Cut()
            cut.timestamp = ((high >> 32) - daysOld * 86_400) * 1_000_000
            return LogIdentity(clusterLow: low, clusterHigh: high, replica: ReplicaID(0)).slot(
                continuing: SnapshotDescription(file: 0, slot: slot, cut: cut, lengthBytes: 0, checksum: 7))
        }
        let first = slot(continuing: 1_000, daysOld: 2)
        #expect(first > 1 << 30 && slot(continuing: 2_000, daysOld: 1) == first)
        #expect(slot(continuing: first + 5, daysOld: 0) > first + 1_000_000)
    }
}
