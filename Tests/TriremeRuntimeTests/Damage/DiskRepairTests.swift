// What a read that fails says about the disk (PROTOCOL §9), without an engine.
import Testing
import TriremeRuntime

@Suite struct DiskRepairTests {
    /// - Parameter reads: the offset of each one that fails; `nil` for one that succeeds.
    private func verdicts(_ reads: [UInt64?]) throws -> [DiskRepair.Verdict] {
        var disk = DiskRepair(try EngineAloneTests().settings(), blockBytes: 8_192, lost: LostBatches())
        var verdicts: [DiskRepair.Verdict] = []
        for offset in reads {
            if let offset { verdicts.append(disk.judgeFailedRead(at: offset, now: 1)) } else { disk.noteGoodRead() }
        }
        return verdicts
    }

    @Test func aPlaceIsLostOnceItHasFailedTwice() throws {
        #expect(try verdicts([4_096, 8_192, 8_192]) == [.readAgain, .readAgain, .lost])
    }

    @Test func onlyADiskThatReadsNothingIsDead() throws {
        let seven: [UInt64?] = (1...7).map { $0 * 4_096 }
        #expect(try verdicts(seven + [0]).last == .diskIsDead)
        #expect(try !verdicts(seven + [nil] + seven).contains(.diskIsDead))
    }
}
