// The ◆ sentences of the Byzantine protocol on trust, lanes and agreement, one at a time.
import Testing
import TriremeByzantineCore
import TriremeByzantineSimulator

@Suite struct AgreementRuleTests {
    let scene = Scene()
    let batch: Batch
    let first: Block

    init() {
        batch = scene.batch(of: 1)
        first = scene.block(after: scene.root, batch)
    }

    // MARK: Trust

    @Test func aSignatureHoldsForOneClusterAndOneKindOfClaim() {
        var signed = scene.signers[0].sign(Claim(.prepare, round: 1, place: 1, hash: .zero))
        var terms = Scene.terms
        terms.identity = Hash(1, 0, 0, 0)
        #expect(scene.signers[1].isValid(signed, by: 0))
        #expect(!Signer(SimulatedKeys(of: 1), terms).isValid(signed, by: 0))
        signed.claim.kind = .batch
        #expect(!scene.signers[1].isValid(signed, by: 0))
    }

    @Test func aLeaderCannotForgeABatch() {
        let forged = scene.batch(of: 1, [9], signedBy: 0)
        scene.propose(scene.block(after: scene.root, forged), forged)
        #expect(scene.preparedSlot == 0 && scene.core.report.members[0].invalidMessages == 1)
    }

    @Test func twoBatchesAtOnePlaceProveALieForGood() {
        scene.report(first, batch, by: [0, 2])
        scene.receive(.batch(scene.batch(of: 1, [2]).signed), from: 1)
        scene.restart()
        #expect(scene.core.report.members.map { $0.lie != nil } == [false, true, false, false])
    }

    @Test func nobodyCanFrameAnHonestMember() {
        let claims = [1, 2].map { scene.signers[1].sign(Claim(.prepare, place: $0, hash: Hash($0, 0, 0, 0))) }
        scene.receive(.lie(Lie(of: 1, claims[0], claims[1])), from: 0)
        scene.receive(
            .lie(Lie(of: 1, claims[0], scene.signers[2].sign(Claim(.prepare, place: 1, hash: .zero)))), from: 2)
        #expect(scene.core.report.members[1].lie == nil)
    }

    // MARK: Lanes

    @Test func aForkDoesNotStopAMember() {
        let (fork, next) = (scene.batch(of: 1, [2]), scene.batch(of: 1, after: batch.position))
        scene.receive(.batch(fork.signed), from: 1)
        scene.receive(.batch(scene.batch(of: 1, after: fork.position).signed), from: 1)
        scene.propose(first, batch)
        #expect(scene.preparedSlot == 1)
        scene.prepare(first, by: [0, 2], commits: true)
        #expect(scene.executed == [1] && scene.status.held[1] == batch.position.mark)
        scene.receive(.batch(next.signed), from: 1)
        scene.step(milliseconds: 20)
        #expect(scene.status.held[1] == next.position.mark)
    }

    @Test func aBatchWithASlowKeyGetsNoVoteAndCausesNoComplaint() {
        let slow = scene.batch(of: 1, Scene.slowPayload)
        let block = scene.block(after: scene.root, slow)
        scene.tell(from: [0, 1, 2])
        scene.receive(.batch(slow.signed), from: 1)
        scene.propose(block, slow)
        scene.step(milliseconds: 500)
        #expect(scene.preparedSlot == 0 && scene.status.held[1].sequence == 0 && scene.status.wish == 0)
        // Members of an earlier release have decided it.
        scene.report(block, slow, by: [0, 2])
        #expect(scene.executed == [1])
    }

    @Test func aFetchedForkMayComeInAnyOrder() {
        func fork(_ payload: UInt8) -> [Batch] {
            Array(sequence(first: scene.batch(of: 1, [payload])) { scene.batch(of: 1, after: $0.position) }.prefix(16))
        }
        for batch in fork(1) { scene.receive(.batch(batch.signed), from: 1) }
        let proposed = fork(2)
        scene.propose(scene.block(after: scene.root, proposed[15]))
        scene.step(milliseconds: 10)
        for batch in proposed { scene.receive(.batch(batch.signed), from: 0) }
        #expect(scene.preparedSlot == 1)
    }

    @Test func aLiarsJunkDoesNotKeepOutAChainThatAnotherMemberPassesOn() {
        let chain = Array(sequence(first: batch) { scene.batch(of: 1, after: $0.position) }.prefix(16))
        scene.receive(.batch(batch.signed), from: 1)
        for link in chain.dropLast() {
            scene.receive(.batch(scene.batch(of: 1, after: LanePosition(link.position.mark)).signed), from: 1)
        }
        for link in chain.reversed() { scene.receive(.batch(link.signed), from: 2) }
        scene.step(milliseconds: 20)
        #expect(scene.status.held[1].sequence == 16)
    }

    @Test func aLiarCannotFillTheMemory() {
        var terms = Scene.terms
        terms.snapshotIntervalBytes = 2_000
        let scene = Scene(terms: terms)
        var last = LanePosition(LaneMark(generation: 1))
        for number in UInt64(1)...100 {
            let batch = scene.batch(of: 0, after: last)
            last = batch.position
            scene.receive(.batch(batch.signed), from: 0)
            scene.propose(Block(slot: number, parent: Hash(number, 0, 0, 0), cut: first.cut, time: 0, version: 1))
        }
        scene.step(milliseconds: 20)
        #expect(scene.status.held[0].sequence == 16)
        let backlog = 2 * 2_000 + 512 + 4 * 16 * (8 + 256)
        #expect(scene.core.heldBytes <= 16 * 256 + 8 * 512 + backlog)
    }

    @Test func aGenerationIsDurableBeforeItsFirstBatch() {
        let before = scene.core.seal([])
        scene.isDiskStalled = true
        scene.restart()
        #expect(!scene.core.maySeal)
        scene.isDiskStalled = false
        scene.step()
        #expect(scene.core.seal([]).mark.generation > before.mark.generation)
    }

    // MARK: Preparing

    @Test func preparesOfOneViewDescendFromEachOtherAlsoAcrossARestart() {
        scene.propose(first, batch)
        scene.restart()
        let other = scene.batch(of: 2)
        let rival = scene.block(after: scene.root, other)
        scene.propose(scene.block(after: rival))
        scene.receive(.block(rival), from: 0)
        scene.receive(.batch(other.signed), from: 0)
        #expect(scene.status.prepare?.claim.block == scene.id(first))
    }

    @Test func aLaneMustContinueItsParentsChain() {
        scene.propose(first, batch)
        let stranger = scene.batch(of: 1, after: scene.batch(of: 1, [2]).position)
        scene.propose(scene.block(after: first, stranger), stranger)
        #expect(scene.preparedSlot == 1)
    }

    @Test func aLaneMustNotChangeItsForkInPlace() {
        scene.propose(first, batch)
        scene.propose(scene.block(after: first, scene.batch(of: 1, [2])))
        #expect(scene.preparedSlot == 1)
    }

    @Test(
        arguments: [(0, 2, false), (2_000_000, 1, false), (-2_000_000, 1, false), (-900_000, 1, true)]
            as [(Int, UInt64, Bool)])
    func aBlockNeedsAKnownVersionAndATrueTime(offset: Int, version: UInt64, isPrepared: Bool) {
        var block = first
        (block.time, block.version) = (UInt64(Int(Scene.wallClock) + offset), version)
        block.clock = block.time
        scene.propose(block, batch)
        #expect((scene.preparedSlot == 1) == isPrepared)
    }

    @Test func aLeaderCannotOutrunAMemberThatLearnsFromReports() {
        for block in sequence(first: scene.root, next: { scene.block(after: $0) }).dropFirst().prefix(32) {
            scene.propose(block)
        }
        #expect(scene.preparedSlot == 4)
    }

    /// The leader holds the batch back: until a false clock has come true, or to save requests for snapshots up.
    @Test(arguments: [(6_000_000, false), (0, true)] as [(UInt64, Bool)])
    func aLeaderGainsNothingByHoldingABatchBack(ahead: UInt64, asksForSnapshot: Bool) {
        let late = Batch(
            [], of: 0, after: LanePosition(LaneMark(generation: 1)), asksForSnapshot: asksForSnapshot, scene.signers[0])
        var block = scene.block(after: scene.root, late)
        (block.clock, block.time) = (block.clock + ahead, block.time + ahead)
        scene.propose(block)
        scene.step(milliseconds: 6_000)
        scene.receive(.batch(late.signed), from: 0)
        #expect(scene.preparedSlot == 0)
    }

    @Test(arguments: [100_000, 2_900_000] as [UInt64]) func aProposalThatComesDuringAPauseIsTimely(sentAfter: UInt64) {
        var block = first
        (block.clock, block.time) = (block.clock + sentAfter, block.time + sentAfter)
        scene.pause(milliseconds: 3_000)
        scene.propose(block, batch)
        #expect(scene.preparedSlot == 1)
    }

    @Test func timeDoesNotFall() {
        scene.propose(first, batch)
        var second = scene.block(after: first)
        (second.clock, second.time) = (second.clock - 1, second.time - 1)
        scene.propose(second)
        #expect(scene.preparedSlot == 1)
    }

    @Test func aPreparedBlockSurvivesARestartWithItsBatches() {
        scene.isDiskStalled = true
        scene.propose(first, batch)
        #expect(scene.preparedSlot == 0)
        scene.isDiskStalled = false
        scene.step()
        scene.restart()
        scene.receive(.fetchBatches(scene.id(first), lane: 1, from: 1), from: 2)
        #expect(scene.preparedSlot == 1 && scene.sentBatches.count == 1)
    }

    // MARK: Deciding

    @Test func aLockNeedsAQuorumAndIsDurableBeforeItsCommit() {
        scene.propose(first, batch)
        scene.prepare(first, by: [0])
        #expect(scene.status.commit == nil)
        scene.isDiskStalled = true
        scene.prepare(first, by: [1])
        #expect(scene.status.commit == nil)
        scene.isDiskStalled = false
        scene.step()
        #expect(scene.status.commit == scene.id(first))
    }

    @Test func aFalselySignedPrepareDoesNotCount() {
        scene.propose(first, batch)
        scene.tell(from: [0, 1]) { status, _ in
            status.prepare = scene.signers[0].sign(Claim(prepare: scene.id(first), view: 0))
        }
        #expect(scene.status.commit == nil && scene.core.report.members[1].invalidMessages == 1)
    }

    @Test func aLockWithOneFalseSignatureAmongAllIsStillAccepted() throws {
        scene.propose(first, batch)
        for (member, signer) in [(0, 1), (1, 1), (2, 2)] {
            var status = scene.status
            status.prepare = scene.signers[signer].sign(Claim(prepare: scene.id(first), view: 0))
            scene.core.receive(.status(status), from: member)
        }
        scene.step()
        scene.tell(from: [1, 2]) { status, _ in status.wish = 1 }
        let lock = try #require(scene.viewChanges.first ?? nil)
        #expect(!lock.signatures.contains(nil) && scene.signers[1].isValid(lock, as: .prepare))
    }

    @Test func aQuorumOfCommitsOfOneViewDecides() {
        scene.propose(first, batch)
        scene.prepare(first, by: [0, 1])
        scene.prepare(first, by: [0], commits: true)
        scene.prepare(first, by: [2], view: 4, commits: true)
        #expect(scene.executed == [])
        scene.prepare(first, by: [1], commits: true)
        #expect(scene.executed == [1])
    }

    @Test func oneReportDecidesNothing() {
        scene.tell(from: [2]) { status, _ in status.decidedSlot = 1 }
        scene.report(first, batch, by: [0])
        #expect(scene.executed == [])
        scene.report(first, batch, by: [1])
        #expect(scene.executed == [1])
    }

    @Test func aSilentLeaderDoesNotHideTheMembersThatHaveABlock() {
        scene.prepare(first, by: [0])
        scene.receive(
            .newView(
                NewView(
                    view: 4, changes: (0..<4).map { scene.viewChange(of: $0, view: 4, lock: scene.certificate(first)) },
                    certificate: scene.certificate(first))), from: 0)
        scene.tell(from: [1, 2], view: 4) { status, _ in
            (status.decidedSlot, status.reportedFrom, status.reported) = (1, 1, [scene.id(first).hash])
        }
        scene.step(milliseconds: 300)
        #expect(scene.askedForBlocks == [0, 1, 2])
    }

    @Test func aRestartedMemberWaitsForWhatItHasPrepared() {
        scene.propose(first, batch)
        scene.restart()
        scene.step(milliseconds: 200)
        #expect(scene.status.wish == 0, "no leader can decide before a quorum has started")
        scene.tell(from: [1, 2])
        scene.step(milliseconds: 200)
        #expect(scene.status.wish == 1)
    }

    @Test func aSlowFetchDoesNotMakeATimelyProposalLate() {
        scene.propose(first)
        scene.step(milliseconds: 1_500)
        scene.receive(.batch(batch.signed), from: 0)
        #expect(scene.preparedSlot == 1)
    }

    @Test func manyRequestsAtOnceGetOneShare() {
        scene.propose(first, batch)
        for _ in 0..<100 { scene.receive(.fetchBatches(scene.id(first), lane: 1, from: 1), from: 2) }
        #expect((1...33).contains(scene.sentBatches.count))
    }

    // MARK: Views

    @Test func aMemberPassesAWaitingBatchOnAndThenComplains() {
        scene.tell(from: [0, 1])
        scene.receive(.batch(batch.signed), from: 1)
        scene.step(milliseconds: 50)
        scene.tell(from: [2])
        #expect(scene.sentBatches.map(\.member) == [1] && scene.status.wish == 0)
        scene.step(milliseconds: 150)
        #expect(scene.status.wish == 1 && scene.status.view == 0)
    }

    @Test func oneComplaintChangesNothingAndTwoAreJoined() {
        scene.tell(from: [0]) { status, _ in status.wish = 9 }
        #expect(scene.status.wish == 0)
        scene.tell(from: [1]) { status, _ in status.wish = 1 }
        #expect(scene.status.view == 1)
    }

    @Test func aMemberLeavesDurablyWithItsLockAndCommitsNoMore() {
        scene.propose(first, batch)
        scene.prepare(first, by: [0, 1])
        scene.isDiskStalled = true
        scene.tell(from: [0, 1]) { status, _ in status.wish = 1 }
        #expect(scene.viewChanges.isEmpty)
        scene.isDiskStalled = false
        scene.step()
        #expect(scene.viewChanges.map { $0?.claim.block } == [scene.id(first)] && scene.status.commit == nil)
    }

    enum Flaw: CaseIterable { case none, twoChanges, forgedChange, lowerLock, longerButOlderLock, weakCertificate }

    @Test(arguments: Flaw.allCases) func everyMemberChecksANewView(flaw: Flaw) {
        let (newer, older) = (scene.certificate(first, view: 1), scene.certificate(scene.block(after: first)))
        var changes = [
            scene.viewChange(of: 0, view: 2, lock: newer), scene.viewChange(of: 1, view: 2, lock: older),
            scene.viewChange(of: 2, view: 2, lock: nil), nil,
        ]
        var base: Certificate? = newer
        switch flaw {
        case .none: break
        case .twoChanges: changes[2] = nil
        case .forgedChange: changes[1] = changes[2]
        case .lowerLock: base = nil
        case .longerButOlderLock: base = older
        case .weakCertificate: base = scene.certificate(first, view: 1, by: [1, 2])
        }
        scene.receive(.newView(NewView(view: 2, changes: changes, certificate: base)), from: 2)
        #expect(scene.core.report.view == (flaw == .none ? 2 : 0))
    }

    @Test func aLeaderProposesOnlyOnceAQuorumHasStarted() {
        let scene = Scene(me: 0)
        scene.core.seal([])
        scene.tell(from: [1])
        #expect(scene.preparedSlot == 0)
        scene.tell(from: [2])
        #expect(scene.preparedSlot == 1)
    }

    @Test func aLeaderPreparesABaseThatItHasDecidedBeforeItProposes() {
        let scene = Scene(me: 1)
        let own = scene.batch(of: 2)
        let base = scene.block(after: scene.root, own)
        scene.report(base, own, by: [0, 2])
        scene.receive(.batch(scene.batch(of: 3).signed), from: 3)
        scene.tell(from: [0, 2]) { status, _ in status.wish = 1 }
        for member in [2, 3] {
            let lock = scene.certificate(base)
            scene.receive(
                .viewChange(view: 1, scene.viewChange(of: member, view: 1, lock: lock).signature, lock: lock),
                from: member)
        }
        #expect(scene.preparedSlot == 1)
        scene.prepare(base, by: [2, 3], view: 1)
        #expect(scene.preparedSlot == 2)
    }

    @Test func aLeaderDoesNotBeginOnALockWhoseBlockNobodyGives() {
        let scene = Scene(me: 1)
        scene.tell(from: [0, 2]) { status, _ in status.wish = 1 }
        for (member, lock) in [(0, scene.certificate(first)), (2, nil), (3, nil)] {
            scene.receive(
                .viewChange(view: 1, scene.viewChange(of: member, view: 1, lock: lock).signature, lock: lock),
                from: member)
        }
        #expect(
            scene.sent.compactMap { if case .newView(let view) = $0 { view.certificate == nil } else { nil } } == [true]
        )
    }
}
