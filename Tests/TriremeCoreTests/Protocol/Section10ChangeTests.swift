// PROTOCOL §10, roles: which steps a sequencer proposes, and clusters that grow and shrink by them.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section10Changes {
    // MARK: Single steps

    /// Member 0 orders in epoch 2.
    private func sequencer(_ shape: Shape) -> Single {
        let single = Single.replica(of: shape)
        single.reign(promisedBy: 1, 2)
        #expect(single.core.election.role == .sequencer)
        return single
    }

    // ◆
    @Test func quorumsThatDoNotMeetAreNeverProposed() throws {
        let single = sequencer(.three)
        single.hear(1, 2)
        single.ask(try Shape.three.quorums(q1: 1, q2: 2))
        #expect(single.proposedMembers() == nil)
        single.ask(try Shape.three.quorums(q1: 1, q2: 3))
        #expect(single.proposedMembers()?.shape == (try Shape.three.with(q1: 1, q2: 3)))
    }
    // ◆
    @Test(arguments: [(3, 1), (1, 3)]) func aQ1AndAQ2OfTheNewQuorumsAreHeard(q1: Int, q2: Int) throws {
        let single = sequencer(.three)
        single.hear(1)
        single.ask(try Shape.three.quorums(q1: q1, q2: q2))
        #expect(single.proposedMembers() == nil)
        single.hear(2)
        #expect(single.proposedMembers() != nil)
    }
    // ◆
    @Test(arguments: [false, true]) func membersChangeOnlyOnceTheOrderHasTheBaseLevel(hasBaseLevel: Bool) {
        let single = Single(hasBaseLevel: hasBaseLevel)
        single.reign(promisedBy: 1)
        single.hear(1)
        single.ask(.add(ReplicaID(3), as: .voter, at: 9, to: .three))
        #expect((single.proposedMembers() != nil) == hasBaseLevel)
    }
    // ◆ The voters alone would be a Q1 and a Q2 of four.
    @Test(arguments: [false, true]) func onlyAWholeLearnerThatIsCloseBehindIsPromoted(isAsked: Bool) throws {
        let shape = try Shape.three.adding(3, as: isAsked ? .learner : .voter)
        let single = Single.replica(of: shape)
        single.entries(from: 2, Array(repeating: .nothing, count: 200))
        single.catchUp()
        single.reign(promisedBy: 1)
        single.hear(1, 2)
        if isAsked { single.ask(.assign(.voter, to: ReplicaID(3), in: shape)) }
        #expect(single.proposedMembers() == nil, "it is not heard")
        single.hear(3) { $0.flags = [.observes, .hasForgotten] }
        #expect(single.proposedMembers() == nil, "it has forgotten something")
        single.hear(3) { $0.flags = [.observes, .stranded] }
        #expect(single.proposedMembers() == nil, "it needs a snapshot")
        single.hear(3) { ($0.flags, $0.executedSlot) = (.observes, 201 - 129) }
        #expect(single.proposedMembers() == nil, "it is far behind")
        single.hear(3) { ($0.flags, $0.executedSlot) = (.observes, 201 - 128) }
        #expect(single.proposedMembers()?.shape?.acceptors == .first(4))
    }
    // ◆ In an idle cluster it stays close behind.
    @Test(arguments: [false, true]) func aDeafLearnerIsNotPromoted(hasHeard: Bool) throws {
        let shape = try Shape.three.adding(3, as: .learner)
        let single = sequencer(shape)
        single.hear(3) { $0.flags = .observes }
        let last = hasHeard ? single.core.takeStatus().number : .none
        for round in 0..<100 {
            if round == 90 { single.ask(.assign(.voter, to: ReplicaID(3), in: shape)) }
            single.tick(milliseconds: 8)
            single.hear(1, 2)
            single.status(from: 3) {
                ($0.epoch, $0.executedSlot, $0.flags, $0.echoes[0]) = (2, 1, .observes, last)
                $0.width = Limits.members
            }
            #expect(single.proposedMembers() == nil)
        }
        single.hear(3) { $0.flags = .observes }
        #expect(single.proposedMembers()?.shape?.acceptors == .first(4))
    }

    @Test(arguments: [1, 2] as [UInt32]) func aLearnersRequestCountsInItsEpochOnly(epoch: UInt32) throws {
        let shape = try Shape.three.with(.learner, 3)
        let single = sequencer(shape)
        single.hear(1, 2)
        let request = MemberRequest.shape(try shape.quorums(q1: 1, q2: 3))
        single.send(.memberRequest, from: 3, Packet.bytes { request.encode(epoch: epoch, into: &$0) })
        #expect(single.proposedMembers()?.shape == (epoch == 2 ? try shape.with(q1: 1, q2: 3) : nil))
    }

    @Test func aSeatSaysForADayThatItsNumberWasUsedBefore() throws {
        let (hour, time): (UInt64, UInt64) = (3_600_000_000, 1_800_000_000_000_000)
        var members = try Shape.three.with(.learner, 3).inEpoch(2)
        (members.seats[1].arrival, members.seats[3].arrival) = (.addedAgain(at: time), .added)
        let single = Single()
        single.entries(from: 1, [Entry(members)])
        single.catchUp()
        #expect(single.core.epochs.current == members && !members.seats[3].arrival.isReused(near: time))
        let times = [time - 1, time + 24 * hour, time + 26 * hour]
        #expect(times.map(members.seats[1].arrival.isReused) == [true, true, false])
    }

    // ◆
    @Test func aVoterLeavesInTwoEpochs() throws {
        let first = sequencer(.three)
        first.hear(1, 2)
        first.ask(.assign(.vacant, to: ReplicaID(2), in: .three))
        let leaving = try #require(first.proposedMembers()?.shape)
        #expect(leaving.role(of: ReplicaID(2)) == .learner)
        let second = sequencer(leaving)
        second.hear(1)
        #expect(second.proposedMembers()?.shape?.members == .first(2))
    }
    // ◆
    @Test func fillingOrVacatingANumberClosesAllItsIncarnations() throws {
        let start = Generation(epoch: 40, counter: 3)
        let shape = try Shape.three.with(.learner, 3)
        let removing = sequencer(shape)
        removing.hear(1) { $0.echoes[3] = StatusNumber(start, 0) }
        removing.ask(.assign(.vacant, to: ReplicaID(3), in: shape))
        #expect(try #require(removing.proposedMembers()).seats[3].since.epoch > start.epoch)

        let adding = sequencer(try shape.without(2))
        adding.hear(1) { $0.echoes[2] = StatusNumber(start, 0) }
        adding.ask(.add(ReplicaID(2), as: .voter, at: 9, to: shape))
        let seat = try #require(adding.proposedMembers()).seats[2]
        #expect(seat.since.epoch > start.epoch && seat.address == 9)
    }
    @Test func stepsThatDoNotFitAreRefused() throws {
        typealias Refusal = ShapeChange.Refusal
        let shape = try Shape.three.with(.witness, 3)
        #expect(throws: Refusal.otherKind) { try shape.assigning(.voter, to: 3) }
        #expect(throws: Refusal.otherKind) { try shape.assigning(.witness, to: 0) }
        #expect(throws: Refusal.lastVoter) { try shape.without(0).without(1).without(2) }
        #expect(throws: Refusal.seatTaken) { try shape.adding(3, as: .voter) }
        #expect(throws: Refusal.noMember) { try shape.adding(Limits.members, as: .voter) }
        #expect(throws: Refusal.noMember) { try shape.assigning(.learner, to: 4) }
        #expect(throws: Refusal.isLeaving) { try shape.assigning(.vacant, to: 1).assigning(.voter, to: 1) }
        #expect(throws: Refusal.needsQuorums) { try shape.with(q1: 4, q2: 2).assigning(.learner, to: 1) }
        #expect(throws: Refusal.overtaken) { try shape.applying(Shape.three.quorums(q1: 3, q2: 2)) }
        #expect(throws: Refusal.overtaken) { try shape.applying(.assign(.vacant, to: ReplicaID(1), in: .three)) }
        #expect(try shape.without(3).with(.voter, 3).role(of: ReplicaID(3)) == .voter)
    }

    // MARK: Clusters

    private func cluster(founders: Int, spares: Int, ordering: Ordering = .classic, announced: Int = 0) -> Cluster {
        let cluster = Cluster(founders, orderings: [ordering], announced: announced, spares: spares)
        cluster.traces = false
        #expect(
            work(cluster) { cluster.nodes[..<founders].allSatisfy { $0.core.sequencer != nil } })
        return cluster
    }
    /// Every member with a state seals a batch now and then, until the condition holds. False after two seconds.
    private func work(_ cluster: Cluster, until isDone: () -> Bool) -> Bool {
        for _ in 0..<200 {
            if isDone() { return cluster.violation == nil }
            for node in cluster.nodes where !node.configuration.isWitness { cluster.seal(node.id.index) }
            cluster.run(milliseconds: 10)
        }
        return false
    }
    private func decides(_ cluster: Cluster) -> Bool {
        let last = cluster.highestDecided + 2
        return work(cluster) { cluster.nodes.allSatisfy { !$0.isUp || $0.executedSlot >= last } }
    }
    private func shape(_ cluster: Cluster, at member: Int) -> Shape {
        cluster.nodes[member].core.epochs.current.shape(founders: cluster.quorums.members)
    }
    /// Asks a member for a step, again whenever that has not brought it about.
    private func change(_ cluster: Cluster, at member: Int, _ make: (Shape) throws -> ShapeChange) rethrows {
        let change = try make(shape(cluster, at: member))
        #expect(
            work(cluster) {
                if change.holds(in: shape(cluster, at: member)) { return true }
                cluster.step(cluster.nodes[member], .reshape(change))
                return false
            }, "\(change): \(cluster.violation ?? "no violation")")
    }
    private func add(_ cluster: Cluster, _ member: Int, as role: SeatRole, at asked: Int) {
        let id = ReplicaID(member)
        change(cluster, at: asked) { .add(id, as: role, at: 9, to: $0) }
        let members = cluster.nodes[asked].core.epochs.current
        var configuration = CoreConfiguration(quorums: cluster.quorums, me: id, entryHistorySlots: 1_024)
        configuration.listed = ListedMembers(epoch: members.epoch, members: shape(cluster, at: asked).members)
        if role == .witness { configuration.becomeWitness() }
        let node = Node(configuration, seed: UInt64(member))
        node.crash()
        node.joined = members.seats[member].since.epoch + 1
        cluster.nodes[member] = node
        cluster.restart(member, forgetful: true)
        node.core.note(.mayAskForReadmission(true))
        #expect(
            work(cluster) { !node.core.isForgetful && shape(cluster, at: asked).role(of: id) == role },
            "\(node.core.epochs.current): \(cluster.violation ?? "no violation")")
    }
    private func remove(_ cluster: Cluster, _ member: Int, at asked: Int) {
        let id = ReplicaID(member)
        change(cluster, at: asked) { .assign(.vacant, to: id, in: $0) }
        #expect(work(cluster) { !shape(cluster, at: asked).members.contains(id) && !cluster.nodes[member].isUp })
    }

    @Test(arguments: [Ordering.classic, .fast]) func aClusterOutlivesItsFounder(ordering: Ordering) {
        let cluster = cluster(founders: 1, spares: 3, ordering: ordering)
        for member in 1...2 { add(cluster, member, as: .voter, at: 0) }
        remove(cluster, 0, at: 1)
        #expect(cluster.removed == [ReplicaID(0)] && decides(cluster))
        // Nobody of epoch 1 is left to answer this machine, and the next one continues the founder's lane.
        add(cluster, 3, as: .voter, at: 2)
        add(cluster, 0, as: .learner, at: 2)
        cluster.crash(1)
        #expect(decides(cluster))
        #expect(cluster.history.contains { $0.lane.index == 0 && $0.generation == cluster.nodes[0].generation })
    }
    @Test(arguments: [0, 2]) func aWitnessTakesThePlaceOfADeadVoter(announced: Int) {
        let cluster = cluster(founders: 3, spares: 1, announced: announced)
        cluster.crash(2)
        remove(cluster, 2, at: 0)
        add(cluster, 3, as: .witness, at: 1)
        cluster.crash(0)
        #expect(decides(cluster))
        cluster.restart(2)
        #expect(work(cluster) { cluster.removed == [ReplicaID(2)] })
    }
    @Test func oneOfTwoVotersReturnsWhileALearnerIsDown() {
        let cluster = cluster(founders: 1, spares: 2)
        add(cluster, 1, as: .voter, at: 0)
        add(cluster, 2, as: .learner, at: 0)
        for member in 1...2 { cluster.crash(member) }
        let lost = cluster.nodes[1]
        (lost.log, lost.durable) = ([], 0)
        cluster.restart(1, forgetful: true)
        // ◆ Until the others have answered its request, it knows none of its former ballots.
        cluster.run(milliseconds: 1_000)
        var effects = Effects()
        lost.core.takeBallot(into: &effects)
        let (role, epoch) = (lost.core.election.role, lost.core.epochs.current)
        #expect(role == .follower && epoch.seats[1].since != lost.generation)
        lost.core.note(.mayAskForReadmission(true))
        #expect(work(cluster) { !lost.core.isForgetful } && decides(cluster))
        // ◆ The learner has not closed its earlier incarnations.
        #expect(lost.core.epochs.current.seats[1].since == lost.generation)
    }

    @Test func aMemberThatWasAwayCountsWithTheNewQuorums() throws {
        let cluster = cluster(founders: 3, spares: 1)
        add(cluster, 3, as: .voter, at: 0)
        cluster.crash(2)
        change(cluster, at: 0) { .assign(.learner, to: ReplicaID(1), in: $0) }
        change(cluster, at: 0) { .assign(.voter, to: ReplicaID(1), in: $0) }
        try change(cluster, at: 1) { try $0.quorums(q1: 2, q2: 3) }
        cluster.restart(2)
        cluster.crash(0)
        #expect(decides(cluster) && cluster.nodes[2].core.membership.quorums.classic == 3)
    }
}
