// How much of the disk a start reads.
import ScriptedStorage
import Testing
import TriremeCore
import TriremeStorage

@Suite struct RecoveryReadsTests {
    private func readsOfRestart(members: Int) throws -> Int {
        let geometry = LogGeometry(segmentBytes: 1 << 20, segments: 16)
        let disk = try formatted(geometry)
        let quorums = try Quorums.standard(members: members)
        _ = try open(disk, geometry: geometry, quorums: quorums)
        let before = disk.journal.count
        _ = try open(disk, geometry: geometry, quorums: quorums)
        return disk.journal[before...].filter { $0.hasPrefix("read") }.count
    }

    /// It also looks for records behind damage. That must not cost a second pass over the unused segments.
    @Test func aSingleReplicaReadsNoMoreThanAMemberOfThree() throws {
        let ofThree = try readsOfRestart(members: 3)
        #expect(ofThree >= 16)
        #expect(try readsOfRestart(members: 1) == ofThree)
    }
}
