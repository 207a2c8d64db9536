// PROTOCOL §10: an entry of the order begins a new epoch, in which a machine takes another one's place.
import Testing
import TriremeCore

@testable import CoreCluster

/// The members of epoch 2, of which replica 2 begins anew.
private func secondEpoch(since: Generation = Generation(epoch: 7, counter: 1), address: IPAddress = 0) -> Entry {
    var members = Membership(epoch: 2)
    members.seats[2] = Seat(since: since, address: address)
    return Entry(members)
}

@Suite struct Section10Members {
    // MARK: Clusters

    private func cluster(_ n: Int) -> Cluster {
        let cluster = Cluster(n)
        cluster.traces = false
        cluster.run(milliseconds: 300)
        work(cluster)
        return cluster
    }
    private func work(_ cluster: Cluster, batches: Int = 5) {
        for _ in 0..<batches {
            for i in 0..<cluster.members where cluster.nodes[i].isUp { cluster.seal(i) }
            cluster.run(milliseconds: 4)
        }
    }
    /// The machine of a member is gone, and another one joins in its place.
    private func join(_ cluster: Cluster, _ i: Int, as epoch: UInt32) {
        cluster.crash(i)
        let node = cluster.nodes[i]
        (node.log, node.durable, node.snapshot, node.joined, node.starts) = ([], 0, nil, epoch, 0)
        cluster.restart(i, forgetful: true)
        node.core.note(.mayAskForReadmission(true))
    }
    private func decides(_ cluster: Cluster, _ i: Int) -> Bool {
        cluster.run(milliseconds: 400)
        let before = cluster.nodes[i].core.learner.commitIndex
        work(cluster)
        cluster.run(milliseconds: 200)
        return cluster.nodes[i].core.learner.commitIndex > before && cluster.violation == nil
    }
    private func isForgetful(_ cluster: Cluster, _ i: Int) -> Bool { cluster.nodes[i].core.isForgetful }
    private func epoch(_ cluster: Cluster, _ i: Int) -> UInt32 { cluster.nodes[i].core.epochs.current.epoch }

    // One machine is replaced while another one is down, without an operator. Afterwards its vote decides.
    @Test func aMachineIsReplacedWhileAnotherOneIsDown() {
        let cluster = cluster(5)
        cluster.crash(4)
        join(cluster, 3, as: 7)
        cluster.run(milliseconds: 1_500)
        #expect(isForgetful(cluster, 3) && epoch(cluster, 0) == 1, "the others get time to come back first")
        cluster.run(milliseconds: 1_500)
        #expect(!isForgetful(cluster, 3) && (0..<4).allSatisfy { epoch(cluster, $0) == 2 })
        cluster.crash(0)
        #expect(decides(cluster, 3))
        // The one that was down learns of the new epoch, and its vote counts there.
        cluster.restart(4)
        cluster.run(milliseconds: 300)
        #expect(epoch(cluster, 4) == 2)
        cluster.crash(1)
        #expect(decides(cluster, 4))
        // Nobody takes later starts for ones that have forgotten something.
        for i in [0, 1] { cluster.restart(i) }
        cluster.run(milliseconds: 300)
        for i in [2, 3, 4] {
            cluster.crash(i)
            cluster.restart(i)
            cluster.run(milliseconds: 500)
        }
        #expect(!(0..<5).contains { isForgetful(cluster, $0) } && decides(cluster, 0))
    }

    // Whoever orders after a rolling restart still knows that the new machine waits.
    @Test func aMachineThatWaitsOutlastsRestartsOfAllOthers() {
        let cluster = cluster(5)
        cluster.crash(4)
        join(cluster, 3, as: 7)
        cluster.run(milliseconds: 400)
        for i in 0..<3 {
            cluster.crash(i)
            cluster.restart(i)
            cluster.run(milliseconds: 300)
        }
        #expect(isForgetful(cluster, 3))
        cluster.run(milliseconds: 3_000)
        #expect(!isForgetful(cluster, 3))
    }

    // Two that have forgotten at once cannot tell each other anything; three others can let both begin anew.
    @Test func twoForgetfulMembersOfFiveTakePartAgain() {
        let cluster = cluster(5)
        join(cluster, 3, as: 7)
        join(cluster, 4, as: 8)
        cluster.run(milliseconds: 3_000)
        #expect(!isForgetful(cluster, 3) && !isForgetful(cluster, 4))
        for i in 0...1 { cluster.crash(i) }
        #expect(decides(cluster, 3))
    }

    // ◆ The operator gives a place to another machine: the former one is refused, whoever remembers it.
    @Test(arguments: [0, 1, 2]) func theFormerMachineIsRefused(at asked: Int) {
        let cluster = cluster(4)
        let node = cluster.nodes[3]
        cluster.crash(3)
        let former = (node.log, node.durable, node.starts)
        cluster.step(cluster.nodes[asked], .change(SeatChange(ReplicaID(3), address: 0x0A00_0009)))
        cluster.run(milliseconds: 300)
        #expect((0..<3).allSatisfy { epoch(cluster, $0) == 2 })
        #expect(cluster.nodes[0].core.epochs.current.seats[3].address == 0x0A00_0009)
        for i in 0..<3 {
            cluster.crash(i)
            cluster.restart(i)
            cluster.run(milliseconds: 300)
        }
        (node.log, node.durable, node.starts) = former
        cluster.restart(3)
        cluster.run(milliseconds: 1_200)
        #expect(cluster.replaced == [ReplicaID(3)] && !node.isUp)
        // The new one joins, and counts once the others have told it what binds it.
        join(cluster, 3, as: 7)
        cluster.run(milliseconds: 500)
        #expect(node.isUp && !isForgetful(cluster, 3))
        cluster.crash(0)
        #expect(decides(cluster, 3))
    }

    // Whoever was away while the epochs changed, and finds nothing but a snapshot, learns from the others who the members are.
    @Test func twoEpochsInARowAreFollowed() {
        let cluster = cluster(5)
        cluster.crash(4)
        for address: IPAddress in [1, 2] {
            cluster.step(cluster.nodes[1], .change(SeatChange(ReplicaID(2), address: address, keepsData: true)))
            cluster.run(milliseconds: 300)
        }
        #expect((0..<4).allSatisfy { epoch(cluster, $0) == 3 } && decides(cluster, 2))
        let node = cluster.nodes[4]
        let source = cluster.nodes[0].core.executor
        node.log.insert(.item(.versions(.base)), at: 0)
        node.durable += 1
        node.snapshot = (source.slot, source.cut)
        cluster.restart(4)
        cluster.run(milliseconds: 1_500)
        #expect(epoch(cluster, 4) == 3 && cluster.violation == nil)
        for i in 0...1 { cluster.crash(i) }
        #expect(decides(cluster, 4))
    }

    // MARK: Single sentences

    /// Replica 0 reigns over epoch 1, and its operator wants another machine for replica 2.
    private func sequencer() -> Single {
        let single = Single()
        let ballot = single.stand()
        _ = single.turn()
        single.durable()
        single.sendPromise(ballot, from: 1)
        _ = single.turn(milliseconds: 1)
        single.core.step(.change(SeatChange(ReplicaID(2))), into: &single.effects)
        return single
    }

    // ◆ Nothing is proposed above an entry that ends the epoch, until that is decided and the next epoch has a sequencer.
    @Test func nothingIsProposedBehindOtherMembers() {
        let single = sequencer()
        single.echo(from: 1)
        #expect(
            single.turn(milliseconds: 1).proposals.map(\.entry) == [
                secondEpoch(since: Generation(epoch: 2, counter: 0))
            ])
        single.append(batch(0, 1))
        single.echo(from: 1)
        #expect(single.turn(milliseconds: 1).proposals.isEmpty)
    }
    // There is no way back: those who go on have to be able to elect and to decide.
    @Test func membersChangeOnlyWhileAQuorumGoesOn() {
        let single = sequencer()
        #expect(single.turn(milliseconds: 60).proposals.isEmpty)
        single.echo(from: 2)
        #expect(single.turn(milliseconds: 1).proposals.isEmpty, "the member that leaves does not count")
        single.echo(from: 1)
        #expect(single.turn(milliseconds: 1).proposals.count == 1)
    }
    // A sequencer that is deposed before it proposes the members checks again in its next term.
    @Test func aNewTermChecksAgainWhoGoesOn() {
        let single = sequencer()
        single.echo(from: 1)
        single.tick(milliseconds: 1)
        let ballot = single.stand(after: b(9, 1))
        single.durable()
        _ = single.turn(milliseconds: 60)
        single.sendPromise(ballot, from: 1)
        let proposals = single.turn(milliseconds: 1).proposals
        let role = single.core.election.role
        #expect(role == .sequencer && proposals.isEmpty)
    }
    // ◆ A candidate that finds other members among the votes proposes them again, and nothing for later slots.
    @Test(arguments: [Ordering.classic, .fast]) func aCandidateDiscardsWhatLiesBehindOtherMembers(ordering: Ordering) {
        let single = Single(ordering: ordering)
        let ballot = single.stand()
        _ = single.turn()
        single.durable()
        let votes = [cut(batch(0, 1)), secondEpoch(), cut(batch(0, 2))].enumerated().map {
            ReportedVote(slot: UInt64($0 + 1), ballot: b(1, 1), half: .classic, entry: $1)
        }
        single.sendPromise(ballot, from: 1, votes: votes)
        let proposed = single.turn(milliseconds: 1).proposals
        #expect(proposed.map(\.slot) == [1, 2] && proposed.last?.entry == secondEpoch())
        #expect(single.core.takeStatus().anyFrom == 0, "nobody proposes in half 0 of a slot that is not to be")
        single.append(batch(0, 1))
        #expect(single.turn(milliseconds: 1).proposals.isEmpty)
    }
    // The entry lies beyond the slots that the candidate proposes at once.
    @Test func norDoesItOpenSlotsBehindOtherMembersThatItProposesLater() {
        let single = Single(ordering: .fast)
        let ballot = single.stand()
        _ = single.turn()
        single.durable()
        let slot = UInt64(Limits.undecidedSlots) + 2
        single.sendPromise(
            ballot, from: 1, votes: [ReportedVote(slot: slot, ballot: b(1, 1), half: .classic, entry: secondEpoch())])
        #expect(single.turn(milliseconds: 1).proposals.count == Limits.undecidedSlots && ballot.kind == .fast)
        #expect(single.core.takeStatus().anyFrom == 0)
    }
    // ◆ It votes and promises in the new epoch only when its log holds everything before it.
    @Test func nobodyTakesPartWithoutWhatLiesBefore() {
        let single = Single()
        single.entries(from: 1, [cut(nil, batch(1, 1)), secondEpoch()])
        #expect(single.turn().items.contains { if case .members = $0 { true } else { false } })
        _ = single.turn()
        single.prepare(b(5, 1, epoch: 2))
        #expect(!single.answersPrepare)
        #expect(single.core.takeStatus().flags.contains(.observes))
        // The batch arrives, and is executed.
        single.append(batch(1, 1))
        single.execute()
        _ = single.turn()
        single.prepare(b(5, 1, epoch: 2))
        #expect(single.answersPrepare)
    }
    // ◆ Promises, votes and ballots count only in their epoch.
    @Test func ballotsOfAnotherEpochCountNoMore() {
        let single = Single()
        single.entries(from: 1, [secondEpoch()])
        _ = single.turn()
        single.execute()
        _ = single.turn()
        single.prepare(b(9, 1))
        #expect(!single.answersPrepare)
        single.propose(b(9, 1), slot: 2, .nothing)
        for member in 1...2 { single.status(from: member) { $0.votes = VoteRun(ballot: b(9, 1), first: 2, last: 2) } }
        #expect(single.turn().votes.isEmpty && single.core.learner.commitIndex == 1)
        // What the same members know as decided still does.
        single.status(from: 1) { ($0.commitIndex, $0.oldestEntry) = (2, 1) }
        _ = single.turn()
        #expect(single.turn(milliseconds: 5).requests.map(\.first) == [2])
    }
    // ◆ Only the very start that the entry names has promised nothing in the new epoch.
    @Test func onlyTheStartThatIsNamedBeginsAnew() {
        for (counter, begins) in [(9, true), (8, false)] as [(UInt32, Bool)] {
            let single = Single(2, isForgetful: true)
            single.entries(from: 1, [secondEpoch(since: Generation(epoch: 1, counter: counter))])
            for member in 0...1 { single.echo(from: member) }
            _ = single.turn()
            single.execute()
            _ = single.turn()
            _ = single.turn()
            single.durable()
            _ = single.turn()
            #expect((single.core.readmission.step == .recorded) == begins)
            if begins { single.core.step(.readmitted, into: &single.effects) }
            single.prepare(b(5, 1, epoch: 2))
            #expect(single.answersPrepare == begins)
        }
    }
    // ◆ Other members than those of the next epoch have no effect.
    @Test func membersOfAnotherEpochHaveNoEffect() {
        let single = Single()
        var late = Membership(epoch: 3)
        late.seats[1].address = 1
        single.entries(from: 1, [Entry(late), secondEpoch(), secondEpoch(address: 5)])
        _ = single.turn()
        #expect(single.core.epochs.current == secondEpoch().membership(at: 2))
    }
    // ◆ A log says to which epoch its votes belong, as long as it lives.
    @Test func theLogTellsWhoTheMembersAre() {
        let members = secondEpoch().membership(at: 4)
        let replica = Single { log in
            for slot: UInt64 in 1...6 {
                log(.item(.vote(slot: slot, ballot: b(3, 1), half: .classic, entry: .nothing)))
            }
            log(.item(.decided(first: 1, last: 4)))
            log(.item(.members(members)))
        }
        #expect(replica.core.epochs.current == members && replica.core.acceptor.highestVoted == 4)
        replica.core.step(.carryPromise, into: &replica.effects)
        let carried = replica.take().items
        #expect(carried.contains(.members(members)))
        let later = Single { log in for item in carried { log(.item(item)) } }
        #expect(later.core.epochs.current == members)
    }
    // ◆ A snapshot may reach into an epoch whose members are not known here: until somebody tells, this replica only learns.
    @Test func aSnapshotOfALaterEpochWaitsForItsMembers() {
        let single = Single { log in
            log(.snapshot(9, Cut(epoch: 2)))
        }
        single.prepare(b(5, 1))
        #expect(!single.answersPrepare)
        let members = secondEpoch().membership(at: 7)
        single.send(
            .members, from: 1,
            Packet.bytes {
                $0.put(members.slot)
                $0.put(members, members: 3)
            })
        _ = single.turn()
        _ = single.turn()
        single.prepare(b(5, 1, epoch: 2))
        #expect(single.answersPrepare && single.core.epochs.current == members)
    }

    // Whatever members say, nothing overflows.
    @Test func numbersAtTheEndOfTheirRangeDoNoHarm() {
        let single = sequencer()
        single.echo(from: 1) { $0.executedSlot = .max }
        single.status(from: 2) {
            $0.number = StatusNumber(Generation(rawValue: .max), 1)
            $0.flags = .hasForgotten
        }
        _ = single.turn(milliseconds: 60)
        single.echo(from: 1) { $0.executedSlot = .max }
        #expect(single.turn(milliseconds: 1).proposals.count == 1)
        let learner = Single()
        var last = Cut(epoch: .max)
        last.timestamp = 1
        learner.entries(from: 1, [Entry(last), Entry(Membership(epoch: 0)), Entry(Membership(epoch: .max))])
        _ = learner.turn()
        #expect(learner.core.learner.commitIndex == 3)
    }

    // MARK: Messages

    @Test func otherMembersSurviveTheWire() {
        let entry = secondEpoch(address: 0x0A00_0009)
        var bytes = [UInt8](repeating: 0, count: 200)
        bytes.withUnsafeMutableBytes {
            var writer = WireWriter($0)
            Propose(ballot: b(1, 1), slot: 1, first: 1, entry: entry).encode(into: &writer, members: 3)
            #expect(Propose.decode(writer.bytes, members: 3)?.entry == entry)
            #expect(Propose.decode(writer.bytes, members: 4) == nil)
        }
        #expect(entry.hash62 != secondEpoch().hash62)
    }
}
