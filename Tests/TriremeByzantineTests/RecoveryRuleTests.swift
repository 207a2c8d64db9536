// The ◆ sentences of the Byzantine protocol on snapshots and lost disks, one at a time.
import Testing
import TriremeByzantineCore

@Suite struct RecoveryRuleTests {
    private func stable(_ snapshot: Snapshot, by members: [Int], in scene: Scene) -> Message {
        .stable(
            StableCheckpoint(
                snapshot.checkpoint, scene.signatures(snapshot.checkpoint.claim(scene.signers[0].keys), by: members)))
    }
    private func piece(_ index: Int, of snapshot: Snapshot) throws -> SnapshotPiece {
        try #require(snapshot.piece(index))
    }

    /// The others decide so many empty blocks after this one, and the last is returned.
    @discardableResult private func decide(_ count: Int, after block: Block, in scene: Scene) -> Block {
        (0..<count).reduce(block) { parent, _ in
            let next = scene.block(after: parent)
            scene.report(next, by: [0, 1])
            return next
        }
    }

    // MARK: Snapshots

    @Test func onlyAQuorumMakesASnapshotStable() throws {
        let scene = Scene()
        decide(1, after: scene.root, in: scene)
        let claim = try #require(scene.status.checkpoint).claim
        scene.tell(from: [0, 2]) { status, _ in status.checkpoint = scene.signers[0].sign(claim) }
        #expect(scene.stored.isEmpty)
        scene.tell(from: [1]) { status, _ in status.checkpoint = scene.signers[1].sign(claim) }
        #expect(scene.stored.map(\.slot) == [1])
    }

    @Test func withoutAStableSnapshotAMemberStopsLearning() {
        var terms = Scene.terms
        terms.snapshotIntervalBytes = 1_024
        let scene = Scene(terms: terms)
        decide(20, after: scene.root, in: scene)
        #expect(scene.executed == [1, 2, 3] && scene.core.report.decidedSlot == 7)
    }

    @Test func aMemberSignsASnapshotOnlyOnceItsSlotIsDurableAndLearnsNoFasterThanItsDisk() {
        var terms = Scene.terms
        terms.snapshotIntervalBytes = 1_024
        let scene = Scene(terms: terms)
        scene.isDiskStalled = true
        decide(6, after: scene.root, in: scene)
        #expect(scene.status.checkpoint == nil && scene.core.report.decidedSlot == 3)
        scene.isDiskStalled = false
        scene.step()
        #expect(scene.status.checkpoint != nil)
    }

    @Test func aDonorThatIsTooSlowForOneSnapshotIsNotAskedForTheNext() {
        let scene = Scene()
        let blocks = sequence(first: scene.root) { scene.block(after: $0) }.prefix(4).dropFirst()
        scene.step(milliseconds: 160)
        let donors = blocks.map { block in
            scene.receive(stable(Snapshot([1], after: block, scene.signers[0]), by: [0, 1, 2], in: scene), from: 0)
            return scene.donor
        }
        #expect(donors == [0, 1, 2])
    }

    @Test func aFetchThatGetsOnIsFinishedAndItsDonorKeepsTheSnapshot() throws {
        let scene = Scene()
        let blocks = Array(sequence(first: scene.root) { scene.block(after: $0) }.prefix(3))
        let (old, new) = (
            Snapshot(Array(1...12), after: blocks[1], scene.signers[0]),
            Snapshot([], after: blocks[2], scene.signers[0])
        )
        scene.step(milliseconds: 160)
        scene.receive(stable(old, by: [0, 1, 2], in: scene), from: 0)
        scene.receive(.piece(try piece(0, of: old)), from: 0)
        scene.receive(stable(new, by: [0, 1, 2], in: scene), from: 0)
        scene.receive(.piece(try piece(1, of: old)), from: 0)
        #expect(scene.stored.map(\.slot) == [1])

        scene.tell(from: [1]) { status, _ in status.wantedSnapshot = 1 }
        scene.step(milliseconds: 160)
        scene.receive(stable(new, by: [0, 1, 2], in: scene), from: 0)
        scene.receive(.fetchPieces(root: old.checkpoint.root, first: 1), from: 1)
        #expect(
            scene.stored.map(\.slot) == [1, 2] && scene.sent.count { if case .piece = $0 { true } else { false } } == 1)
    }

    /// A member that has asked member 0 for a snapshot of 100 pieces, and has got the first.
    private func fetching() throws -> (scene: Scene, wanted: Snapshot, newer: Message) {
        let scene = Scene()
        let first = scene.block(after: scene.root)
        let wanted = Snapshot(Array(repeating: 1, count: 800), after: first, scene.signers[0])
        scene.step(milliseconds: 160)
        scene.receive(stable(wanted, by: [0, 1, 2], in: scene), from: 1)
        scene.receive(.piece(try piece(0, of: wanted)), from: 0)
        return (
            scene, wanted,
            stable(Snapshot([], after: scene.block(after: first), scene.signers[0]), by: [0, 1, 2], in: scene)
        )
    }

    @Test func runsThatNoHonestMemberVouchesForDoNotDelayASnapshot() {
        let scene = Scene()
        let wanted = Snapshot([1], after: scene.block(after: scene.root), scene.signers[0])
        for round in 0..<15 {
            scene.tell(from: [0, 1]) { status, _ in status.decidedSlot = 100 }
            if round == 0 { scene.receive(stable(wanted, by: [0, 1, 2], in: scene), from: 1) }
            for member in 0...1 { scene.receive(.pong(scene.core.report.now), from: member) }
            scene.receive(.history([], []), from: 0)
            scene.step(milliseconds: 1)
        }
        #expect(scene.sent.contains { if case .fetchFewPieces = $0 { true } else { false } })
    }

    @Test func aLiarThatDripsAnObsoleteSnapshotDoesNotHoldAMemberToIt() throws {
        let (scene, wanted, newer) = try fetching()
        scene.receive(newer, from: 1)
        scene.tell(from: [1, 2]) { status, _ in status.stableSlot = 2 }
        for index in 1...20 {
            scene.step(milliseconds: 50)
            scene.receive(.piece(try piece(index, of: wanted)), from: 0)
        }
        #expect(scene.stored.map(\.slot) == [2])
    }

    @Test func neitherAPauseOfAllDonorsNorOneLiarEndsAFetch() throws {
        let (scene, wanted, newer) = try fetching()
        scene.step(milliseconds: 1_000)
        scene.receive(newer, from: 1)
        scene.tell(from: [0]) { status, _ in status.stableSlot = 2 }
        for index in 1..<100 { scene.receive(.piece(try piece(index, of: wanted)), from: 1) }
        #expect(scene.stored.first?.slot == 1)
    }

    @Test func aSlowDonorGetsMoreTimeOnlyOnceAnHonestOneWasSlowToo() throws {
        let (scene, _, _) = try fetching()
        var donors: [Int] = []
        for _ in 0..<16 {
            donors.append(try #require(scene.donor))
            scene.step(milliseconds: 1)
        }
        // The first timeout only halves the request, and the next two count.
        #expect(donors == [0, 0, 0, 1, 1, 1, 2, 2, 2, 0, 0, 0, 0, 0, 0, 1])
    }

    @Test func aLiarsFalsePieceIsNotBlamedOnAnotherDonor() throws {
        let (scene, wanted, _) = try fetching()
        for index in [2, 1] {
            var changed = try piece(index, of: wanted)
            changed.bytes[0] = 99
            scene.core.receive(.piece(changed), from: 0)
        }
        scene.receive(.piece(try piece(1, of: wanted)), from: 1)
        #expect(scene.core.report.members.map(\.invalidMessages) == [1, 0, 0, 0])
    }

    @Test func aFalseSnapshotNeverReachesTheService() throws {
        let scene = Scene()
        let block = scene.block(after: scene.block(after: scene.root))
        let (snapshot, forged) = (
            Snapshot(Array(1...12), after: block, scene.signers[0]), Snapshot([6], after: block, scene.signers[0])
        )
        scene.receive(stable(forged, by: [0], in: scene), from: 0)
        scene.step(milliseconds: 160)
        scene.receive(.piece(try piece(0, of: forged)), from: 0)
        scene.receive(stable(snapshot, by: [0, 1, 2], in: scene), from: 1)
        var changed = try piece(0, of: snapshot)
        changed.bytes[0] = 99
        for part in [changed, try piece(1, of: snapshot)] { scene.receive(.piece(part), from: 0) }
        #expect(scene.restored == [[0]])
        for index in [1, 0] { scene.receive(.piece(try piece(index, of: snapshot)), from: 1) }
        #expect(scene.restored == [[0], Array(1...12)] && scene.core.report.decidedSlot == 2)
    }

    @Test func aMemberWhoseStateDiffersTakesTheStableOneAndExecutesAgain() throws {
        let scene = Scene()
        let first = decide(1, after: scene.root, in: scene)
        decide(1, after: first, in: scene)
        let snapshot = Snapshot([2], after: first, scene.signers[0])
        scene.receive(stable(snapshot, by: [0, 1, 2], in: scene), from: 0)
        #expect(!scene.core.isStateSound && scene.core.report.divergences == 1)
        scene.receive(.piece(try piece(0, of: snapshot)), from: 0)
        #expect(scene.restored.last == [2] && scene.executed == [1, 2, 2])
    }

    @Test func theReportNamesAMemberWithAnotherClockOrALaterFounding() throws {
        let scene = Scene()
        decide(1, after: scene.root, in: scene)
        let claim = try #require(scene.status.checkpoint).claim
        scene.tell(from: [0, 1, 2]) { status, member in
            status.checkpoint = scene.signers[member].sign(claim)
            status.wallClock = Scene.wallClock + [9_000_000, 500_000, 0][member]
            (status.founding, status.stableSlot) = (.zero, member == 2 ? 73 : 0)
        }
        scene.pause(milliseconds: 3_000)
        scene.step()
        #expect(scene.core.report.members.map(\.hasOtherClock) == [true, false, false, false])
        #expect(scene.core.report.members.map(\.hasOtherFounding) == [false, false, true, false])
    }

    // MARK: A lost disk

    /// A member whose first batch after the loss is decided in slot 1.
    private func recovering() throws -> (Scene, Block) {
        let scene = Scene(hasLostVotes: true)
        let fresh = scene.batch(
            of: 3, after: LanePosition(LaneMark(generation: try #require(scene.sentBatches.first).mark.generation)))
        let first = scene.block(after: scene.root, fresh)
        scene.report(first, by: [0, 1])
        return (scene, first)
    }

    @Test func aMemberThatHasLostItsDiskCastsNoVote() {
        let scene = Scene(hasLostVotes: true)
        let batch = scene.batch(of: 1)
        scene.propose(scene.block(after: scene.root, batch), batch)
        #expect(scene.status.prepare == nil)
        scene.tell(from: [0, 1]) { status, _ in status.wish = 1 }
        scene.restart()
        #expect(scene.status.view == 1 && scene.viewChanges.isEmpty && scene.core.report.isRecovering)
    }

    @Test func itVotesAgainWithALockAWholeWindowAfterTheLoss() throws {
        let (scene, first) = try recovering()
        let early = decide(31, after: first, in: scene)
        scene.receive(.lock(scene.certificate(early)), from: 0)
        #expect(scene.core.report.isRecovering)
        let late = decide(1, after: early, in: scene)
        scene.receive(.lock(scene.certificate(late)), from: 0)
        #expect(!scene.core.report.isRecovering && scene.status.commit == scene.id(late))
        #expect(scene.status.wish == 1, "it may have wished that before, and others may still count it")
    }

    /// Snapshots bring it to the same slot, so it hears only the members that the test names.
    @Test func itDoesNotVoteInAViewThatItMayHaveLeft() throws {
        let (other, first) = try recovering()
        let (scene, last) = (Scene(hasLostVotes: true), decide(32, after: first, in: other))
        for block in [first, last] {
            scene.step(milliseconds: 160)
            scene.receive(stable(Snapshot([], after: block, scene.signers[0]), by: [0, 1, 2], in: scene), from: 2)
        }
        scene.tell(from: [2])
        scene.receive(.lock(scene.certificate(last)), from: 2)
        #expect(scene.core.report.decidedSlot == last.slot && scene.core.report.isRecovering)
        scene.tell(from: [1])
        #expect(!scene.core.report.isRecovering)
    }

    @Test func anOldCopyDoesNotTakeADecidedBatchForItsOwn() {
        let scene = Scene()
        let copy = scene.records
        scene.restart()
        let earlier = scene.core.seal([])
        scene.restart(on: copy)
        let later = scene.core.seal([])
        #expect(later.mark == earlier.mark && later.hash != earlier.hash)
    }

    @Test(arguments: [(0, false), (-2_000_000, false), (1_100_000, true), (-86_400_000_000, true)])
    func aRequestForASnapshotCountsAfterAPauseOrOnceTheClocksWereSetBack(offset: Int, counts: Bool) throws {
        let scene = Scene()
        let first = decide(1, after: scene.root, in: scene)
        let claim = try #require(scene.status.checkpoint).claim
        scene.tell(from: [0, 1]) { status, member in status.checkpoint = scene.signers[member].sign(claim) }
        let batch = Batch(
            [], of: 1, after: LanePosition(LaneMark(generation: 1)), asksForSnapshot: true, scene.signers[1])
        var block = scene.block(after: first, batch)
        block.clock = UInt64(Int(block.clock) + offset)
        scene.report(block, batch, by: [0, 1])
        #expect((scene.status.checkpoint != nil) == counts)
    }

    @Test func anOldCopyOfTheDirectoryStopsVoting() {
        let scene = Scene()
        let later = scene.batch(of: 3, after: LanePosition(LaneMark(generation: 5)))
        scene.report(scene.block(after: scene.root, later), later, by: [0, 1])
        #expect(scene.core.report.isRecovering)
    }
}
