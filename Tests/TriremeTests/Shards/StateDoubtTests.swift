// When a drain may remove the old member.
import Testing
import TriremeRuntime
import TriremeShards

/// Member 0 has made the report, member 1 leaves, and the present epoch began at slot 50.
@Suite struct StateDoubtTests {
    private var report = ReplicaReport(members: 3)
    private let equal = Comparison(lastEqualSlot: 50)
    private let unequal = Comparison(lastEqualSlot: 9, firstUnequalSlot: 10)

    init() {
        report.newestEpochSlot = 50
        for member in 0..<3 { (report.members[member].silentNanoseconds, report.members[member].state) = (0, equal) }
    }
    private func doubt(about id: Int) -> StateDoubt? { StateDoubt(about: id, replacing: 1, in: report) }

    @Test mutating func onlyAComparisonInThisEpochCounts() {
        #expect(doubt(about: 2) == nil)
        report.members[2].state = Comparison(lastEqualSlot: 49)
        #expect(doubt(about: 2) == .isNotCompared)
        report.members[2].state = unequal
        #expect(doubt(about: 2) == .differs)
    }

    @Test mutating func aCopyOfOneSideDoesNotEndATie() {
        (report.members[1].state, report.members[1].isDisputed) = (unequal, true)
        #expect(doubt(about: 2) == .othersDiffer)
        // It has restarted.
        report.members[1].state = Comparison()
        #expect(doubt(about: 2) == .othersDiffer)
        report.members[1].isOutvoted = true
        #expect(doubt(about: 2) == nil)
    }

    @Test mutating func silenceDoesNotEraseADifference() {
        report.members[2].role = .witness
        (report.members[1].silentNanoseconds, report.members[1].state) = (.max, unequal)
        report.members[1].isDisputed = true
        #expect(doubt(about: 0) == .differs)
        (report.members[1].state, report.members[1].isDisputed) = (Comparison(), false)
        #expect(doubt(about: 0) == .othersAreSilent)
        report.members[1].state = equal
        #expect(doubt(about: 0) == nil)
    }

    @Test mutating func aMajorityEndsADisputeWithADeadMember() {
        let alike = report.members[2]
        report = ReplicaReport(members: 4)
        for member in 0..<4 { report.members[member] = alike }
        (report.members[1].state, report.members[1].isDisputed) = (unequal, true)
        #expect(doubt(about: 3) == .othersDiffer, "a member that lives says itself when it is outvoted")
        report.members[1].silentNanoseconds = .max
        #expect(doubt(about: 3) == nil)
        for copy in [0, 2] {
            for member in 0..<4 { report.members[member].mayBeCopy = member == copy }
            #expect(doubt(about: 3) == .othersDiffer)
        }
    }

    @Test mutating func anOutvotedJudgeMayOnlyRemoveItself() {
        report.members[0].isOutvoted = true
        #expect(doubt(about: 2) == .judgeIsOutvoted && StateDoubt(about: 2, replacing: 0, in: report) == nil)
    }
}
