// PROTOCOL §7: rotating rounds.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section7Rotation {
    /// Member 1 gives the slots from 4 on to members 0, 1 and 2. So member 0 has 4, 7, 10 and so on.
    func order(for single: Single, _ change: (inout TurnOrder) -> Void = { _ in }) -> [UInt8] {
        var order = TurnOrder()
        (order.ballot, order.first, order.from, order.proposers) = (b(1, 1), 1, 4, .first(3))
        (order.starts[0], order.starts[1], order.starts[2]) = (single.core.generation, g1, g1)
        change(&order)
        return Packet.bytes { order.encode(into: &$0) }
    }
    func own(_ single: Single, _ sequence: UInt64) -> BatchDescriptor { batch(0, single.core.generation, sequence) }
    func proposer(_ single: Single = Single(), from: Int = 1, _ change: (inout TurnOrder) -> Void = { _ in }) -> Single
    {
        single.send(.turnOrder, from: from, order(for: single, change))
        single.append(own(single, 1))
        return single
    }
    /// It has a Q1, in which member 1 has reported these votes.
    func sequencer(_ single: Single = Single(), finding votes: [Entry] = []) -> Single {
        let ballot = single.stand()
        single.durable()
        let reported = votes.enumerated().map {
            ReportedVote(slot: UInt64($0 + 1), ballot: b(1, 1), half: .classic, entry: $1)
        }
        let parts = stride(from: 0, to: max(1, votes.count), by: 10).map { Array(reported.dropFirst($0).prefix(10)) }
        for (part, votes) in parts.enumerated() {
            single.sendPromise(
                ballot, from: 1, part: UInt8(part), parts: UInt8(parts.count), votes: votes)
        }
        single.turn()
        #expect(single.core.election.role == .sequencer)
        return single
    }
    func rotates(_ single: Single) -> [TurnOrder] {
        single.core.rotate(among: .first(3), isScheduled: false, into: &single.effects)
        return single.take().compactMap { if case .immediate(.turnOrder(let order), _) = $0 { order } else { nil } }
    }

    // ◆ One entry for each own slot, however often the order comes.
    @Test func aProposerUsesEachOfItsSlotsOnce() {
        let proposer = proposer()
        proposer.append(batch(2, 1))
        #expect(
            proposer.turn().proposals
                == [Propose(ballot: b(1, 1), slot: 4, first: 1, entry: cut(own(proposer, 1), timestamp: 1_000))])
        proposer.send(.turnOrder, from: 1, order(for: proposer))
        proposer.append(own(proposer, 2))
        #expect(proposer.turn().proposals.map(\.slot) == [7])
    }
    @Test func aLaterSlotMakesItFillItsEarlierOnes() {
        let proposer = proposer()
        proposer.turn()
        proposer.propose(b(1, 1), slot: 12, .nothing, from: 2)
        let proposals = proposer.turn().proposals
        #expect(proposals.map(\.slot) == [7, 10] && proposals.allSatisfy { $0.entry == .nothing })
    }
    // ◆
    @Test func anotherIncarnationHasNoTurns() {
        #expect(proposer { $0.starts[0] = g1 }.turn().proposals.isEmpty)
    }
    // ◆
    @Test func aReplicaThatMayNotPromiseTakesNoTurns() {
        #expect(proposer(Single(isForgetful: true)).turn().proposals.isEmpty)
    }
    // ◆
    @Test func onlyTheOwnerGivesSlotsAway() { #expect(proposer(from: 2).turn().proposals.isEmpty) }
    // ◆
    @Test func theTurnsEndWithTheirBallot() {
        let proposer = proposer()
        proposer.prepare(b(2, 2))
        #expect(proposer.turn().proposals.isEmpty)
        proposer.send(.turnOrder, from: 1, order(for: proposer))
        #expect(proposer.turn().proposals.isEmpty)
    }
    // ◆
    @Test func aTurnIsEarlyByItsLeadAndHasTheTimeOfTheClock() {
        let proposer = proposer { ($0.schedule.length, $0.schedule.time, $0.schedule.leads[0]) = (4_000, 9_000, 6_000) }
        #expect(proposer.turn(milliseconds: 1).proposals.isEmpty)
        #expect(proposer.turn(milliseconds: 1).proposals.map(\.entry) == [cut(own(proposer, 1), timestamp: 3_000)])
        #expect(proposer.turn(milliseconds: 4).proposals.map(\.entry) == [.nothing])
    }
    @Test func aScheduleFarInTheFutureHalvesThePace() {
        let proposer = proposer { ($0.schedule.length, $0.schedule.time) = (1_000, 1 << 50) }
        #expect((0..<7).flatMap { _ in proposer.turn(milliseconds: 1).proposals }.count == 3)
    }
    @Test func aScheduleFarInThePastStopsAtTheWindow() {
        let proposer = proposer { ($0.schedule.length, $0.schedule.turn) = (1_000, 1 << 40) }
        #expect((0..<9).flatMap { _ in proposer.turn().proposals }.last?.slot == 256)
    }

    // ◆ Once in a ballot, and the owner keeps to its own turns.
    @Test func theOwnerCoversMembersWithoutTurns() {
        let sequencer = sequencer(Single(members: 4, q1: 2, q2: 3), finding: [.nothing])
        #expect(rotates(sequencer).map(\.from) == [2])
        for lane in 1...3 { sequencer.append(batch(lane, 1)) }
        #expect(sequencer.turn().proposals.map(\.entry) == [cut(batch(3, 1), timestamp: 1_000)])
        #expect(rotates(sequencer).isEmpty)
        sequencer.append(batch(3, 2))
        #expect(sequencer.turn().proposals.map(\.slot) == [5])
    }
    // ◆
    @Test func nothingIsGivenAwayThatPhaseOneHasFound() {
        #expect(rotates(sequencer(finding: Array(repeating: .nothing, count: 40))).isEmpty)
    }
    // ◆
    @Test func nothingIsGivenAwayAboveAMembersEntry() {
        let single = Single()
        #expect(rotates(sequencer(single, finding: [Entry(Membership(epoch: 2))])).isEmpty)
    }

    @Test func votesThatPhaseOneHasMissedGetEmptySlots() {
        let sequencer = sequencer(Single())
        sequencer.status(from: 2) { $0.highestVoted = 3 }
        let proposals = sequencer.turn(milliseconds: 2).proposals
        #expect(proposals.map(\.slot) == [1, 2, 3] && proposals.allSatisfy { $0.entry == .nothing })
        #expect(sequencer.turn(milliseconds: 2).proposals.isEmpty)
    }

    @Test func theLeadsOfFiveRegionsComeNearTheBound() throws {
        let trips: [[UInt64]] = [
            [0, 72, 88, 80, 145], [72, 0, 19, 153, 102], [88, 19, 0, 137, 89], [80, 153, 137, 0, 212],
            [145, 102, 89, 212, 0],
        ]
        func search(_ scale: UInt64) throws -> LeadSearch.Result {
            LeadSearch(proposers: .first(5), voters: .first(5), quorums: try .standard(members: 5)) {
                trips[$0.index][$1.index] * scale
            }.run()
        }
        let found = try search(1_000)
        let votes = (0..<5).map { voter in (0..<5).map { Int(trips[$0][voter]) * 500 - Int(found.leads[$0]) }.max()! }
        let latencies = (0..<5).map { origin in
            Int(found.leads[origin]) + (0..<5).map { votes[$0] + Int(trips[origin][$0]) * 500 }.sorted()[2]
        }
        // The bound is 95.8 ms.
        #expect(latencies.reduce(0, +) / 5 < 99_000)
        #expect(found.turnLength(disk: 0) < 5_000 && found.turnLength(disk: 40_000) > 9_000)
        #expect(try search(1).turnLength(disk: 0) == 0)
    }
}
