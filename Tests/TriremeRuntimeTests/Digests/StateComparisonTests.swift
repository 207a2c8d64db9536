// What follows from the members' digests.
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage

/// All members' comparisons. Digests travel only when told to.
private struct Members {
    var all: [StateComparison]

    init(_ count: Int) {
        all = (0..<count).map {
            StateComparison(members: .first(count), me: ReplicaID($0), start: Generation(epoch: 1, counter: 1))
        }
    }
    /// Each member that has a value computes it after the slot; then all tell each other.
    mutating func checkpoint(_ slot: UInt64, _ values: [UInt64?]) {
        for (member, value) in values.enumerated() {
            if let value { all[member].addOwn(SlotDigest(slot: slot, value: value), isCheckpoint: true) }
        }
        for from in all.indices {
            let digests = all[from].digests
            for to in all.indices { all[to].take(digests, from: ReplicaID(from)) }
        }
    }
    var outvoted: [Int] { all.indices.filter { all[$0].verdict.differs } }
}

@Suite struct StateComparisonTests {
    @Test func aDifferenceNamesTheLastEqualAndTheFirstUnequalSlot() {
        var members = Members(3)
        members.checkpoint(10, [1, 1, 1])
        members.checkpoint(20, [2, 2, 2])
        members.checkpoint(30, [3, 3, 9])
        members.checkpoint(40, [4, 4, 8])
        let found = Comparison(lastEqualSlot: 20, firstUnequalSlot: 30)
        #expect(members.all[0][2] == found && members.all[2][0] == found && members.all[2].verdict == found)
        #expect(members.all[0][1] == Comparison(lastEqualSlot: 40))
        #expect(members.outvoted == [2] && members.all[2].majority == MemberSet([0, 1]))
    }

    @Test func learnersOutvoteNobodyAndAreOutvoted() {
        var members = Members(5)
        for member in 0..<5 { members.all[member].follow(voters: .first(2), among: .first(5)) }
        members.checkpoint(10, [1, 9, 9, 9, 9])
        #expect(members.outvoted.isEmpty)
        members.checkpoint(20, [2, 2, 8, 8, 8])
        #expect(members.outvoted == [2, 3, 4] && members.all[2].majority == .first(2))
    }

    @Test func onlyDigestsOfOneSlotAreCompared() {
        var members = Members(3)
        members.checkpoint(10, [1, nil, nil])
        members.checkpoint(20, [nil, 2, 2])
        members.checkpoint(30, [3, nil, nil])
        #expect(members.outvoted.isEmpty && members.all[0][1] == Comparison() && members.all[1][0] == Comparison())
    }

    @Test func aReplicaThatLagsComparesWhenItGetsThere() {
        var members = Members(3)
        for slot in 1...50 as ClosedRange<UInt64> { members.checkpoint(slot, [slot, slot, nil]) }
        members.all[2].addOwn(SlotDigest(slot: 2, value: 2), isCheckpoint: true)
        members.all[2].addOwn(SlotDigest(slot: 3, value: 99), isCheckpoint: true)
        #expect(members.all[2].verdict == Comparison(lastEqualSlot: 2, firstUnequalSlot: 3))
    }

    @Test(arguments: [[1, 2], [1, 2, 3], [1, 2, nil], [1, 1, 2, 2], [1, 1, 2, nil, nil]] as [[UInt64?]])
    func withoutAMajorityThereIsOnlyTheAlarm(values: [UInt64?]) {
        var members = Members(values.count)
        members.checkpoint(10, values)
        #expect(members.outvoted.isEmpty && values.indices.contains { members.all[0][$0].differs })
    }

    @Test func aCopyOfOneSideDecidesNoDispute() {
        var members = Members(3)
        members.checkpoint(10, [1, 9, nil])
        members.all[2].replaceOwnState()
        members.checkpoint(20, [2, 8, 8])
        members.all[1] = StateComparison(members: .first(3), me: ReplicaID(1), start: Generation(epoch: 1, counter: 2))
        members.checkpoint(25, [3, 7, 7])
        #expect(members.outvoted.isEmpty)
        #expect(members.all.map { $0.mayBeCopy(2) } == [true, true, true])
        #expect(members.all[0].doubtsState)
        // The operator settles it, and the next difference is judged as usual.
        for member in 1...2 { members.all[member].replaceOwnState() }
        members.checkpoint(30, [3, 3, 3])
        #expect(!members.all[0].doubtsState)
        members.checkpoint(40, [7, 4, 4])
        #expect(members.outvoted == [0])
    }

    @Test func aRestartKeepsTheDoubtOfAnAcceptedReplay() {
        var members = Members(3)
        members.all[0].resume(StoredDoubt(), acceptedSlot: 20)
        let stored = members.all[0].doubt
        members = Members(3)
        members.all[0].resume(stored, acceptedSlot: nil)
        members.checkpoint(10, [1, 1, 1])
        #expect(members.all[0].doubtsState)
        members.checkpoint(20, [2, 2, nil])
        #expect(!members.all[0].doubtsState && !members.all[0].isDisputed(2))
    }

    @Test(arguments: [(19, false, StateTrust.doubted), (20, false, .outvoted), (20, true, .doubted)])
    func onlyASnapshotOfAnOutvotedStateKeepsItsFeedsRefused(slot: UInt64, isCopy: Bool, trust: StateTrust) {
        let comparison = StateComparison(
            members: .first(3), me: ReplicaID(0), start: Generation(epoch: 1, counter: 2), divergedSlot: 20,
            origin: Digests.Origin(slot: slot, isCopy: isCopy))
        let standing = StateStanding(comparison, stored: StoredDoubt(), refuses: true)
        #expect(standing.trust(comparison, isRepairing: false, isProving: false) == trust)
    }

    @Test func aReplayOfEqualSlotsEndsNoDispute() {
        var members = Members(2)
        members.checkpoint(10, [1, 1])
        members.checkpoint(20, [2, 9])
        members.all[1] = StateComparison(members: .first(2), me: ReplicaID(1), start: Generation(epoch: 1, counter: 2))
        members.checkpoint(10, [nil, 1])
        #expect(members.all[0].isDisputed(1))
        members.checkpoint(20, [nil, 2])
        #expect(!members.all[0].isDisputed(1))
    }

    @Test func aCopyOfOneSideKeepsItsDisputeWithASilentMember() {
        var members = Members(3)
        members.checkpoint(10, [1, 2, 3])
        members.all[0].replaceOwnState()
        members.checkpoint(20, [4, 4, nil])
        #expect([1, 2].map(members.all[0].isDisputed) == [false, true])
    }

    @Test func aReplicaThatGoesWrongAgainRightAfterItsResyncIsOutvoted() {
        var members = Members(3)
        members.checkpoint(10, [1, 2, 2])
        members.all[0].replaceOwnState()
        members.checkpoint(30, [7, 9, 9])
        #expect(members.outvoted == [0])
    }

    @Test func aReplayGivesACopyNoVote() {
        var members = Members(3)
        members.checkpoint(5, [1, 1, nil])
        members.checkpoint(10, [2, 9, nil])
        members.all[2].replaceOwnState()
        members.checkpoint(20, [3, 8, 8])
        members.all[1] = StateComparison(members: .first(3), me: ReplicaID(1), start: Generation(epoch: 1, counter: 2))
        members.checkpoint(5, [nil, 1, nil])
        members.checkpoint(30, [4, 7, 7])
        #expect(members.outvoted.isEmpty)
    }

    @Test func copiesOfEachOtherOutvoteNobody() {
        var members = Members(3)
        members.checkpoint(10, [1, 9, nil])
        members.all[2].replaceOwnState()
        members.checkpoint(20, [2, 8, 8])
        members.all[1].replaceOwnState()
        members.checkpoint(30, [3, 7, 7])
        #expect(members.outvoted.isEmpty)
    }

    @Test(arguments: [(nil, []), (2, [0])] as [(UInt64?, [Int])])
    func aCopyVotesOnceAMajorityOfOthersHasItsState(compared: UInt64?, outvoted: [Int]) {
        var members = Members(5)
        members.checkpoint(10, [1, 1, 1, nil, 9])
        members.all[3].replaceOwnState()
        members.checkpoint(20, [2, 2, 2, compared, nil])
        members.checkpoint(30, [7, 3, 3, 3, nil])
        #expect(members.outvoted == outvoted + [4])
    }

    @Test func aCopyIsStillACopyWhenAllHaveRestarted() throws {
        var members = Members(3)
        members.all[1].replaceOwnState()
        members.checkpoint(10, [9, 9, nil])
        for id in 0..<3 {
            members.all[id] = StateComparison(
                members: .first(3), me: ReplicaID(id), start: Generation(epoch: 1, counter: 2),
                origin: try #require(members.all[id].digests.origin))
        }
        members.checkpoint(20, [8, 8, 2])
        #expect([0, 1, 2].map(members.all[2].mayBeCopy) == [false, true, false] && members.outvoted.isEmpty)
    }

    @Test func eventsAreComparedFromTheFirstCommonSlotOn() {
        var members = Members(3)
        members.all[2].replaceOwnState(slot: 5)
        for (slot, sums) in [(10, [40, 41, 7]), (20, [50, 51, 17]), (30, [60, 61, 20])] as [(UInt64, [UInt64])] {
            for id in 0..<3 {
                members.all[id].addOwn(SlotDigest(slot: slot, value: 1, events: sums[id]), isCheckpoint: true)
            }
            members.checkpoint(slot, [])
        }
        #expect(
            [1, 2].map(members.all[0].events) == [
                Comparison(firstUnequalSlot: 10), Comparison(lastEqualSlot: 20, firstUnequalSlot: 30),
            ])
        #expect(members.outvoted.isEmpty)
    }

    @Test func aVerdictStaysUntilTheStateIsReplaced() {
        var members = Members(3)
        members.checkpoint(10, [1, 1, 9])
        members.checkpoint(20, [2, 2, 2])
        #expect(members.outvoted == [2] && !members.all[0][2].differs)
        members.checkpoint(30, [3, 3, 9])
        members.all[2].replaceOwnState()
        members.checkpoint(30, [nil, nil, 3])
        #expect(members.outvoted.isEmpty && members.all[0][2] == Comparison(lastEqualSlot: 30))
    }

    @Test func anEarlierIncarnationsVerdictHoldsUntilAMajorityAgreesAtOrAfterItsSlot() {
        var members = Members(3)
        members.all[2] = StateComparison(
            members: .first(3), me: ReplicaID(2), start: Generation(epoch: 1, counter: 2), divergedSlot: 20)
        members.checkpoint(10, [1, 1, 1])
        #expect(members.outvoted == [2])
        members.checkpoint(20, [2, nil, 2])
        #expect(members.outvoted.isEmpty)
    }

    @Test func digestsOfAnEarlierIncarnationCountNoMore() {
        var members = Members(3)
        members.checkpoint(10, [nil, nil, 9])
        let old = members.all[2].digests
        members.all[2] = StateComparison(members: .first(3), me: ReplicaID(2), start: Generation(epoch: 1, counter: 2))
        members.checkpoint(10, [nil, nil, 1])
        members.all[0].take(old, from: ReplicaID(2))
        members.checkpoint(10, [1, nil, nil])
        #expect(members.all[0][2] == Comparison(lastEqualSlot: 10))
    }
}
