// PROTOCOL §10: how a cluster goes to a higher level, or to another version of its state machine.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section10 {
    static let second = Versions(level: 2, machine: 1)

    /// Replica 0 of three reigns, and offers level 2.
    func sequencer(ordering: Ordering = .classic, offers: Versions = second, isNew: Bool = false) -> Single {
        let single = Single(ordering: ordering, offers: offers) { log in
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
    func decide(_ single: Single, _ slot: UInt64) {
        let ballot = single.core.election.currentBallot
        for member in 1...2 {
            single.echo(from: member) {
                $0.knows = Self.second
                $0.votes = VoteRun(ballot: ballot, first: slot, last: slot)
            }
        }
        _ = single.turn()
    }

    @Test func theLevelRisesOnceAllOfferIt() {
        let sequencer = sequencer()
        hear(sequencer, 1, offers: Self.second)
        #expect(sequencer.turn().proposals.isEmpty)
        hear(sequencer, 2, offers: Self.second)
        #expect(sequencer.turn().proposals.map(\.entry) == [Entry(Self.second)])
        // Once is enough.
        #expect(sequencer.turn().proposals.isEmpty)
        #expect(sequencer.core.versions == .first)
        decide(sequencer, 1)
        #expect(sequencer.core.versions == Self.second && sequencer.turn().proposals.isEmpty)
        #expect(sequencer.core.executor.cut.versions == .first)
        #expect(sequencer.core.nextExecution() == .endOfSlot(1))
        #expect(sequencer.core.executor.cut.versions == Self.second)
    }
    @Test(arguments: [1, 2]) func anOlderProgramHoldsTheLevelBack(member: Int) {
        let sequencer = sequencer()
        hear(sequencer, member, offers: .first)
        hear(sequencer, 3 - member, offers: Self.second)
        #expect(sequencer.turn().proposals.isEmpty)
    }
    @Test func theOperatorHoldsTheLevelBack() {
        let sequencer = sequencer(offers: .first)
        for member in 1...2 { hear(sequencer, member, offers: Self.second) }
        #expect(sequencer.turn().proposals.isEmpty)
    }
    // ◆ A member that is not heard may come back with an older program.
    @Test func aSilentMemberHoldsTheLevelBack() {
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
        decide(sequencer, 1)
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
    // The state machine's version is told from level 2 on, and rises like the level.
    @Test func theStateMachineFollows() {
        let both = Versions(level: 2, machine: 7)
        let sequencer = sequencer(offers: both)
        for member in 1...2 { hear(sequencer, member, offers: both) }
        #expect(sequencer.turn().proposals.map(\.entry) == [Entry(Self.second)])
        decide(sequencer, 1)
        for member in 1...2 {
            sequencer.status(from: member, level: 2) { $0.knows = Versions(level: 2, machine: member == 1 ? 9 : 6) }
        }
        #expect(sequencer.turn().proposals.map(\.entry) == [Entry(Versions(level: 2, machine: 6))])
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
        #expect(later.core.versions == Self.second && later.core.learner.committed.versions == .first)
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
        #expect(hasNoted(.first) && !hasNoted(Self.second))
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

    @Test func aStatusOfTheFirstLevelIsAsLongAsBefore() {
        var status = StatusMessage()
        status.number = StatusNumber(g1, 1)
        status.flags = [.wantsEcho, .hasForgotten]
        status.knows = Versions(level: 2, machine: 3)
        func bytes(_ level: UInt8) -> [UInt8] { Packet.bytes(level: level) { status.encode(into: &$0, members: 3) } }
        let first = bytes(1)
        let second = bytes(2)
        #expect(second.count == first.count + 2 && second.starts(with: first))
        for (bytes, knows) in [(first, Self.second), (second, status.knows)] {
            let read = bytes.withUnsafeBytes { StatusMessage.decode($0, members: 3) }
            #expect(read?.knows == knows && read?.flags == status.flags)
        }
    }
    // An older program refuses the datagram by its header, and never sees such an entry.
    @Test func aConfigurationNeedsTheSecondLevel() {
        for (entry, level) in [(Entry(Self.second), 2), (cut(batch(0, 1)), 1), (.nothing, 1)] as [(Entry, UInt8)] {
            var bytes = [UInt8](repeating: 0, count: 200)
            bytes.withUnsafeMutableBytes {
                var writer = WireWriter($0)
                Propose(ballot: b(1, 1), slot: 1, first: 1, entry: entry).encode(into: &writer, members: 3)
                #expect(writer.level == level)
                #expect(Propose.decode(writer.bytes, members: 3)?.entry == entry)
            }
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

    // ◆
    @Test func aQuorumOfSilentFoundersHoldsTheRaiseBack() {
        let newer = Versions(level: Versions.shortLevelMaximum, machine: 1)
        let single = Single(offers: newer)
        let ballot = single.stand()
        for member in 1...2 { hear(single, member, offers: newer) }
        _ = single.turn(milliseconds: 60)
        single.durable()
        single.sendPromise(ballot, from: 1)
        #expect(single.turn(milliseconds: 1).proposals.isEmpty && single.core.election.role == .sequencer)
    }
    @Test func theFirstCutWaitsWhileSilentFoundersHoldTheRaiseBack() {
        let single = Single(offers: Versions(level: Versions.shortLevelMaximum, machine: 2))
        let ballot = single.stand()
        for member in 1...2 { hear(single, member, offers: Versions(level: Versions.shortLevelMaximum, machine: 1)) }
        _ = single.turn(milliseconds: 60)
        single.durable()
        single.sendPromise(ballot, from: 1)
        single.append(batch(0, 1))
        #expect(single.turn(milliseconds: 1).proposals.isEmpty && single.core.election.role == .sequencer)
    }
    @Test func anOlderFounderThatLearnsNothingDelaysTheFirstCutOnlyBriefly() {
        let single = sequencer(offers: Versions(level: 2, machine: 2), isNew: true)
        for member in 1...2 { hear(single, member, offers: Self.second) }
        _ = single.turn()
        decide(single, 1)
        single.append(batch(0, 1))
        let proposals = (0..<450).flatMap { _ in
            for member in 1...2 {
                single.echo(from: member) { ($0.knows, $0.commitIndex) = (Self.second, member == 1 ? 1 : 0) }
            }
            return single.turn(milliseconds: 1).proposals
        }
        #expect(proposals.contains { $0.entry.kind == .cut })
    }
    @Test func aFounderThatLearnsNothingHoldsNoVersionBackAfterASlowFirstDecision() {
        let offers = Versions(level: Versions.shortLevelMaximum, machine: 2)
        let short = Versions(level: Versions.shortLevelMaximum, machine: 1)
        let single = Single(offers: offers)
        let ballot = single.stand()
        for member in 1...2 { hear(single, member, offers: short) }
        _ = single.turn()
        single.durable()
        single.sendPromise(ballot, from: 1)
        func run(_ milliseconds: Int, learnt: UInt64) -> [Entry] {
            (0..<milliseconds).flatMap { _ in
                single.echo(from: 1, level: 2) { ($0.knows, $0.commitIndex) = (learnt > 0 ? offers : short, learnt) }
                single.echo(from: 2) { $0.knows = short }
                single.durable()
                return single.turn(milliseconds: 1).proposals.filter { $0.slot == 2 }.map(\.entry)
            }
        }
        _ = run(400, learnt: 0)
        decide(single, 1)
        single.append(batch(0, 1))
        #expect(run(200, learnt: 1).first == Entry(offers))
    }
    // ◆ A founder of an older release keeps its say.
    @Test(arguments: [4, Versions.shortLevelMaximum]) func aFounderThatFallsSilentHoldsNoRaiseBack(told: UInt8) {
        let newer = Versions(level: Versions.shortLevelMaximum, machine: 1)
        let single = Single(offers: newer)
        hear(single, 2, offers: Versions(level: told, machine: 1))
        single.tick(milliseconds: 60)
        let ballot = single.stand()
        _ = single.turn()
        single.durable()
        single.sendPromise(ballot, from: 1)
        hear(single, 1, offers: newer)
        #expect(single.turn(milliseconds: 1).proposals.map(\.entry) == [Entry(Versions(level: told, machine: 1))])
    }
}
