// PROTOCOL §2: a log is opened only with the members and quorums of its first start.
import ScriptedStorage
import Testing
import TriremeCore
import TriremeStorage

@Suite("§2 ◆ members and quorums stay what they were")
struct QuorumFingerprintTests {
    let frames = Frames()

    private func refusal(_ disk: ScriptedDisk, _ quorums: Quorums) -> StorageError? {
        do { _ = try open(ScriptedDisk(copyOf: disk), quorums: quorums) } catch { return error }
        return nil
    }

    @Test("a log of three members refuses five, and other quorums of three")
    func otherQuorums() throws {
        let disk = try formatted()
        let usual = try Quorums(members: 3, phase1: 2, classic: 2, fast: 3)
        var log = try open(disk, quorums: usual)
        _ = log.append(frames.batch(1))
        log.settle()
        #expect(refusal(disk, usual) == nil)
        let others = [
            try Quorums.standard(members: 5), try Quorums(members: 3, phase1: 3, classic: 2, fast: 3),
            try Quorums(members: 3, phase1: 2, classic: 3, fast: 3),
            try Quorums(members: 3, phase1: 3, classic: 2, fast: 2),
        ]
        for other in others {
            let error = refusal(disk, other)
            #expect(error?.code == .settings)
            #expect(error?.message.contains("3 members with quorums of at least (2, 2, 3)") == true)
        }
    }

    @Test("a log of one member stops being alone once the superblock says durably that it has had others")
    func others() throws {
        let disk = try formatted()
        let one = try Quorums.standard(members: 1)
        var log = try open(disk, quorums: one)
        log.noteOthers()
        let before = log.isAlone
        log.settle()
        let after = log.isAlone
        let again = try open(ScriptedDisk(copyOf: disk), quorums: one)
        let found = (hasHadOthers: again.hasHadOthers, isForgetful: again.isForgetful)
        #expect(before && !after && found.hasHadOthers && !found.isForgetful)
    }

    @Test("a log of two partitions refuses one and three, and one that says nothing has one")
    func otherPartitions() throws {
        let disk = try formatted()
        let usual = try Quorums.standard(members: 3)
        func refusal(_ partitions: Int) -> StorageError? {
            do { _ = try open(ScriptedDisk(copyOf: disk), quorums: usual, partitions: partitions) } catch {
                return error
            }
            return nil
        }
        _ = try open(disk, quorums: usual, partitions: 2)
        #expect(refusal(2) == nil)
        for other in [1, 3] {
            #expect(refusal(other)?.code == .settings)
            #expect(
                refusal(other)?.message.contains("created with 2 partitions, but the configuration says \(other)")
                    == true)
        }
        let plain = try formatted()
        _ = try open(plain, quorums: usual)
        #expect(throws: StorageError.self) { _ = try open(plain, quorums: usual, partitions: 2) }
    }

    @Test("quorums of equal sizes are told apart by their sets")
    func otherSets() throws {
        let disk = try formatted()
        let rows = try Quorums(
            members: 4, phase1: .sets([MemberSet([0, 1]), MemberSet([2, 3])]),
            classic: .sets([MemberSet([0, 2]), MemberSet([1, 3])]), allowSingleCopy: false)
        let crossed = try Quorums(
            members: 4, phase1: .sets([MemberSet([0, 1]), MemberSet([2, 3])]),
            classic: .sets([MemberSet([0, 3]), MemberSet([1, 2])]), allowSingleCopy: false)
        #expect(rows.phase1 == crossed.phase1 && rows.classic == crossed.classic && rows.fast == crossed.fast)
        _ = try open(disk, quorums: rows)
        #expect(refusal(disk, rows) == nil)
        #expect(refusal(disk, crossed)?.code == .settings)
    }

    @Test("a log that was begun before any were kept learns them at its next start")
    func learnt() throws {
        let disk = try formatted()
        _ = try open(disk)
        let five = try Quorums.standard(members: 5)
        _ = try open(disk, quorums: five)
        #expect(refusal(disk, try Quorums.standard(members: 3))?.code == .settings)
        // An update of the superblock at run time keeps them.
        var log = try open(disk, quorums: five)
        log.becomeForgetful()
        log.settle()
        #expect(refusal(disk, try Quorums.standard(members: 3))?.code == .settings)
    }
}
