// PROTOCOL §10: how a cluster goes to a higher level, or to another version of its state machine.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section10 {
    static let second = Versions(level: Versions.baseLevel, machine: 2)
    /// What release 0.9.0 tells until it has seen the cluster version rise.
    static let untold = Versions(level: Versions.shortLevelMaximum, machine: 1)

    /// Replica 0 of three reigns, and offers version 2 of the state machine.
    func sequencer(ordering: Ordering = .classic, offers: Versions = second, isNew: Bool = false) -> Single {
        let single = Single(ordering: ordering, offers: offers, hasBaseLevel: !isNew) { log in
            if !isNew { log(.snapshot(0, cut(batch(1, 1)).cut)) }
        }
        let ballot = single.stand()
        _ = single.turn()
        single.durable()
        single.sendPromise(ballot, from: 1)
        _ = single.turn(milliseconds: 1)
        return single
    }
    func hear(_ single: Single, _ member: Int, offers versions: Versions) {
        single.echo(from: member) { $0.knows = versions }
    }
    /// The others have voted for a slot: with them it is decided.
    func decide(_ single: Single, _ slot: UInt64, last: Versions = second) {
        let ballot = single.core.election.currentBallot
        for member in 1...2 {
            single.echo(from: member) {
                $0.knows = member == 1 ? Self.second : last
                $0.votes = VoteRun(ballot: ballot, first: slot, last: slot)
            }
        }
        _ = single.turn()
    }

    @Test func aVersionRisesOnceAllOfferIt() {
        let sequencer = sequencer()
        hear(sequencer, 1, offers: Self.second)
        #expect(sequencer.turn().proposals.isEmpty)
        hear(sequencer, 2, offers: Self.second)
        #expect(sequencer.turn().proposals.map(\.entry) == [Entry(Self.second)])
        // Once is enough.
        #expect(sequencer.turn().proposals.isEmpty)
        #expect(sequencer.core.versions == .base)
        decide(sequencer, 1)
        #expect(sequencer.core.versions == Self.second && sequencer.turn().proposals.isEmpty)
        #expect(sequencer.core.executor.cut.versions == .base)
        #expect(sequencer.core.nextExecution() == .endOfSlot(1))
        #expect(sequencer.core.executor.cut.versions == Self.second)
    }
    @Test(arguments: [1, 2]) func anOlderProgramHoldsAVersionBack(member: Int) {
        let sequencer = sequencer()
        hear(sequencer, member, offers: .base)
        hear(sequencer, 3 - member, offers: Self.second)
        #expect(sequencer.turn().proposals.isEmpty)
    }
    @Test func theOperatorHoldsAVersionBack() {
        let sequencer = sequencer(offers: .base)
        for member in 1...2 { hear(sequencer, member, offers: Self.second) }
        #expect(sequencer.turn().proposals.isEmpty)
    }
    // ◆ A member that is not heard may come back with an older program.
    @Test func aSilentMemberHoldsAVersionBack() {
        let sequencer = sequencer()
        hear(sequencer, 2, offers: Self.second)
        _ = sequencer.turn(milliseconds: 51)
        hear(sequencer, 1, offers: Self.second)
        #expect(sequencer.turn().proposals.isEmpty)
        hear(sequencer, 2, offers: Self.second)
        #expect(sequencer.turn().proposals.map(\.entry) == [Entry(Self.second)])
    }
    @Test(arguments: [Ordering.classic, .fast]) func aNewClusterDoesNotWaitForALateMember(ordering: Ordering) {
        let sequencer = sequencer(ordering: ordering, isNew: true)
        hear(sequencer, 1, offers: Self.second)
        _ = sequencer.turn()
        #expect(sequencer.core.election.currentBallot.kind == .classic)
        for slot: UInt64 in 1...2 { decide(sequencer, slot) }
        _ = sequencer.turn(milliseconds: 1)
        #expect(sequencer.core.versions == Self.second)
        #expect(sequencer.core.election.currentBallot.kind == (ordering == .fast ? .fast : .classic))
    }
    @Test func aFastRoundEndsForItAndBeginsAnew() {
        let sequencer = sequencer(ordering: .fast)
        let first = sequencer.core.election.currentBallot
        for member in 1...2 { hear(sequencer, member, offers: Self.second) }
        #expect(sequencer.turn(milliseconds: 1).proposals.isEmpty)
        let second = sequencer.core.election.currentBallot
        #expect(first.kind == .fast && second.kind == .classic && second.owner == ReplicaID(0))
        sequencer.durable()
        sequencer.sendPromise(second, from: 1)
        #expect(sequencer.turn(milliseconds: 1).proposals.map(\.entry) == [Entry(Self.second)])
        decide(sequencer, 1)
        _ = sequencer.turn(milliseconds: 1)
        #expect(sequencer.core.versions == Self.second && sequencer.core.election.currentBallot.kind == .fast)
    }

    @Test func theLowestOfferCounts() {
        let sequencer = sequencer(offers: Versions(level: Versions.baseLevel, machine: 7))
        for member in 1...2 {
            hear(sequencer, member, offers: Versions(level: Versions.baseLevel, machine: member == 1 ? 9 : 6))
        }
        #expect(sequencer.turn().proposals.map(\.entry.versions.machine) == [6])
    }
    // Member 2 is dead. The state machine's version still waits for it.
    @Test(arguments: [Ordering.classic, .fast]) func aQuorumRaisesOldDataToTheBaseLevel(ordering: Ordering) {
        let single = Single(ordering: ordering, offers: Self.second, hasBaseLevel: false) {
            $0(.snapshot(0, cut(batch(1, 1)).cut))
        }
        single.stand()
        var proposed: [Entry] = []
        for _ in 0..<3 {
            single.durable()
            hear(single, 1, offers: Self.second)
            single.sendPromise(single.core.election.currentBallot, from: 1)
            proposed += single.turn(milliseconds: 1).proposals.map(\.entry)
        }
        #expect(proposed == [Entry(.base)] && single.core.versions == .first)
        single.durable()
        single.hear(1, votedIn: single.core.election.currentBallot, for: 1)
        #expect(single.core.versions == .base)
    }

    // ◆ A log says what is in force as long as it lives, or an older program would act on part of it.
    @Test func theLogTellsWhatIsInForce() {
        let replica = Single { log in
            log(.item(.vote(slot: 1, ballot: b(1, 1), half: .classic, entry: Entry(Self.second))))
            log(.item(.decided(first: 1, last: 1)))
        }
        #expect(replica.core.versions == Self.second)
        replica.core.step(.carryPromise, into: &replica.effects)
        let carried = replica.take().items
        #expect(carried.contains(.versions(Self.second)))
        let later = Single { log in for item in carried { log(.item(item)) } }
        #expect(later.core.versions == Self.second && later.core.learner.committed.versions == .base)
    }
    // ◆ The log may have been cut short before the note.
    @Test func everyStartNotesItAnew() {
        let replica = Single { $0(.item(.versions(Self.second))) }
        #expect(replica.turn().items.contains(.versions(Self.second)))
        #expect(!replica.turn().items.contains(.versions(Self.second)))
    }
    // ◆ An earlier program would take the replica for one of the first level, and the snapshot for damaged.
    @Test func aSnapshotOfAnotherLevelWaitsForTheNote() {
        let replica = Single()
        func hasNoted(_ versions: Versions) -> Bool {
            replica.core.note(.offeredSnapshot(versions))
            return replica.core.hasNoted(versions)
        }
        // It may be what makes room in the log again.
        replica.core.note(.logHasRoom(false))
        #expect(!hasNoted(Self.second))
        #expect(replica.turn().items.contains(.versions(Self.second)))
        #expect(!hasNoted(Self.second))
        replica.durable()
        #expect(hasNoted(Self.second))
    }
    // Where one replica alone has lost the record that raised them, what comes after it is executed as it was.
    @Test func aLostConfigurationIsReplaced() {
        let a = cut(batch(0, 1))
        let replica = Single(members: 1) { log in
            log(.item(.unreadable))
            log(.item(.versions(Self.second)))
            log(.batch(batch(0, 1)))
            log(.item(.vote(slot: 2, ballot: b(1, 0), half: .classic, entry: a)))
        }
        #expect(replica.core.decidedEntry(1) == Entry(Self.second) && replica.core.decidedEntry(2) == a)
    }
    @Test func aSnapshotTellsWhatIsInForce() {
        var covered = Cut(epoch: 1)
        covered.versions = Self.second
        let replica = Single { $0(.snapshot(9, covered)) }
        #expect(replica.core.versions == Self.second && replica.core.executor.cut.versions == Self.second)
    }

    // MARK: Messages

    // A member of release 0.9.0 that joins begins with such a status: it ends after the marks.
    @Test func aStatusOfTheFirstLevelIsStillRead() {
        var status = StatusMessage()
        (status.number, status.flags, status.knows) = (StatusNumber(g1, 1), [.wantsEcho, .hasForgotten], Self.second)
        let bytes = Packet.bytes { status.encode(into: &$0, members: 3) }
        for (bytes, knows) in [(bytes.dropLast(15), Self.untold), (bytes[...], Self.second)] {
            let read = bytes.withUnsafeBytes { StatusMessage.decode($0, members: 3) }
            #expect(read?.knows == knows && read?.flags == status.flags)
        }
    }
    // Nobody but a sequencer proposes one.
    @Test func noConfigurationInHalf0() {
        let bytes = Packet.bytes {
            Propose(ballot: f(1, 1), half: .fast, slot: 1, first: 1, entry: Entry(Self.second))
                .encode(into: &$0, members: 3)
        }
        #expect(bytes.withUnsafeBytes { Propose.decode($0, members: 3) } == nil)
    }
    // Marks tell entries apart by their hash alone.
    @Test func configurationsHaveHashesOfTheirOwn() {
        let entries = [(2, 1), (2, 2), (3, 1), (1, 2)].map {
            Entry(Versions(level: UInt8($0.0), machine: UInt16($0.1)))
        }
        #expect(Set(entries.map(\.hash62) + [Entry.nothing.hash62]).count == 5)
    }

    // ◆ They may have an older program, and the others could not go on without them.
    @Test func aQuorumOfSilentFoundersHoldsTheVersionAndTheFirstCutBack() {
        let single = Single(offers: Self.second, hasBaseLevel: false)
        let ballot = single.stand()
        for member in 1...2 { hear(single, member, offers: Self.untold) }
        _ = single.turn(milliseconds: 60)
        single.durable()
        single.sendPromise(ballot, from: 1)
        single.append(batch(0, 1))
        #expect(single.turn(milliseconds: 1).proposals.map(\.entry) == [Entry(.base)])
    }
    // ◆ A founder that has told its limit keeps its say.
    @Test(arguments: [Versions.base, untold]) func aFounderThatFallsSilentHoldsNoRaiseBack(told: Versions) {
        let single = Single(offers: Self.second, hasBaseLevel: false)
        hear(single, 2, offers: told)
        single.tick(milliseconds: 60)
        let ballot = single.stand()
        _ = single.turn()
        single.durable()
        single.sendPromise(ballot, from: 1)
        hear(single, 1, offers: Self.second)
        #expect(single.turn(milliseconds: 1).proposals.map(\.entry) == [Entry(told == .base ? .base : Self.second)])
    }
    @Test func anOlderFounderThatLearnsNothingDelaysTheFirstCutOnlyBriefly() {
        let single = sequencer(isNew: true)
        for member in 1...2 { hear(single, member, offers: .base) }
        _ = single.turn()
        decide(single, 1, last: .base)
        single.append(batch(0, 1))
        let proposals = (0..<450).flatMap { _ in
            for member in 1...2 {
                single.echo(from: member) { ($0.knows, $0.commitIndex) = (.base, member == 1 ? 1 : 0) }
            }
            return single.turn(milliseconds: 1).proposals
        }
        #expect(proposals.contains { $0.entry.kind == .cut })
    }
    @Test func aFounderThatLearnsNothingHoldsNoVersionBackAfterASlowFirstDecision() {
        let (offers, short) = (Self.second, Self.untold)
        let single = Single(offers: offers, hasBaseLevel: false)
        let ballot = single.stand()
        for member in 1...2 { hear(single, member, offers: short) }
        _ = single.turn()
        single.durable()
        single.sendPromise(ballot, from: 1)
        func run(_ milliseconds: Int, learnt: UInt64) -> [Entry] {
            (0..<milliseconds).flatMap { _ in
                single.echo(from: 1) { ($0.knows, $0.commitIndex) = (learnt > 0 ? offers : short, learnt) }
                single.echo(from: 2) { $0.knows = short }
                single.durable()
                return single.turn(milliseconds: 1).proposals.filter { $0.slot == 2 }.map(\.entry)
            }
        }
        _ = run(400, learnt: 0)
        decide(single, 1, last: short)
        single.append(batch(0, 1))
        #expect(run(200, learnt: 1).first == Entry(offers))
    }
}
