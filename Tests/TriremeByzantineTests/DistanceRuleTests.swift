// Runs of history, round trips, and the blocks of a stale backup, one rule at a time.
import Testing
import TriremeByzantineCore

@Suite struct DistanceRuleTests {
    /// The others have decided a hundred slots, each with a batch of member 1. The core has asked member 0 for them.
    private func behind() -> (scene: Scene, blocks: [Block], batches: [SignedBatch]) {
        let scene = Scene()
        var (blocks, batches) = ([Block](), [Batch]())
        for _ in 0..<100 {
            batches.append(scene.batch(of: 1, after: batches.last?.position))
            blocks.append(scene.block(after: blocks.last ?? scene.root, batches[batches.count - 1]))
        }
        scene.tell(from: [0, 1]) { status, _ in status.decidedSlot = 100 }
        return (scene, blocks, batches.map(\.signed))
    }

    @Test func aRunIsDecidedOnceTwoMembersHaveToldItsHashes() {
        let (scene, blocks, batches) = behind()
        scene.receive(.history(blocks, batches), from: 0)
        scene.receive(.decided(from: 1, blocks.map { scene.id($0).hash }), from: 0)
        #expect(scene.core.report.decidedSlot == 0)
        scene.receive(.decided(from: 1, blocks.map { scene.id($0).hash }), from: 1)
        #expect(scene.core.report.decidedSlot == 100 && scene.askedForBlocks.isEmpty)
    }

    @Test(arguments: [(1, 31), (10, 40), (15, 30)]) func aRunFillsItsLinkAndFitsIntoIt(
        batchesInABlock: Int, messages: Int
    ) {
        var terms = Scene.terms
        (terms.batchBytes, terms.snapshotIntervalBytes) = (31_000, 1 << 24)
        let scene = Scene(terms: terms)
        var (block, last) = (scene.root, Batch?.none)
        for number in 1...60 {
            let batch = scene.batch(of: 1, after: last?.position, Array(repeating: 0, count: 31_000))
            last = batch
            scene.receive(.batch(batch.signed), from: 1)
            guard number.isMultiple(of: batchesInABlock) else { continue }
            block = scene.block(after: block, batch)
            scene.report(block, batch, by: [0, 1])
        }
        scene.step(milliseconds: 200)
        scene.receive(.fetchHistory(from: 1, bytes: 2_000_000, withBlocks: true), from: 2)
        #expect(scene.core.report.decidedSlot == 60 / batchesInABlock)
        #expect(scene.sent.count { if case .history = $0 { true } else { false } } == messages)
    }

    @Test func aRunWithAFalseSignatureIsInvalid() {
        let (scene, blocks, batches) = behind()
        var forged = batches
        forged[7].signature = batches[8].signature
        scene.receive(.history(blocks, forged), from: 0)
        // A batch that no decided block needs costs no check.
        #expect(scene.core.report.members[0].invalidMessages == 0)
        for member in 0...1 { scene.receive(.decided(from: 1, blocks.map { scene.id($0).hash }), from: member) }
        #expect(scene.core.report.members[0].invalidMessages == 1 && scene.core.report.decidedSlot == 7)
    }

    @Test func aMemberRepeatsItsBatchSoonAfterAnOutage() {
        let scene = Scene()
        scene.answersPings = false
        scene.tell(from: [0, 1, 2])
        scene.core.seal([1])
        scene.step(milliseconds: 3_000)
        scene.tell(from: [0])
        let before = scene.sentBatches.count
        for member in 0...2 { scene.receive(.pong(scene.core.report.now), from: member) }
        scene.step(milliseconds: 10)
        scene.tell(from: [0, 1, 2])
        scene.step(milliseconds: 50)
        scene.tell(from: [0])
        #expect(scene.sentBatches.count > before + 2)
    }

    @Test func anUnaskedRunIsDropped() {
        let (_, blocks, batches) = behind()
        let scene: Scene = Scene()
        scene.receive(.history(blocks, batches), from: 0)
        #expect(scene.core.heldBytes == 0)
    }

    @Test func aStatusHasTheBitThatTheReleaseLooksFor() {
        let scene: Scene = Scene()
        scene.step(milliseconds: 500)
        #expect(scene.status.liars == 0x80)
    }

    @Test(arguments: [(1, 150_000), (2, 1_200_000)] as [(Int, UInt64)]) func theTimeoutFollowsTheRoundTripToAQuorum(
        far: Int, timeout: UInt64
    ) {
        let scene = Scene()
        scene.step(milliseconds: 200)
        scene.answersPings = false
        scene.tell(from: [0, 1, 2])
        scene.step(milliseconds: 10)
        for member in 0...2 { scene.receive(.pong(scene.core.report.now - (member < far ? 100_000 : 0)), from: member) }
        scene.pause(milliseconds: 10)
        scene.step()
        #expect(scene.core.report.timeout == timeout)
    }

    private func changeViews(_ scene: Scene, _ edit: (inout Status, _ member: Int) -> Void = { _, _ in }) {
        for view in 1...8 as ClosedRange<UInt64> {
            scene.tell(from: [0, 1, 2], view: view, edit)
        }
    }

    @Test func viewsInWhichNoQuorumCouldVoteDoNotRaiseTheTimeout() {
        let (lost, late) = (Scene(), Scene())
        changeViews(lost) { status, member in status.isRecovering = member < 2 }
        changeViews(late) { status, _ in status.wallClock = Scene.wallClock - 1_050_000 }
        #expect(lost.core.report.view == 8 && lost.core.report.timeout == 150_000)
        #expect(late.core.report.timeout > 9_000_000, "a distant member's clock seems late, and it votes all the same")
    }

    @Test func aMemberWhoseBatchesLeaveOneByOneHasNoneThatStaysUnsent() {
        let scene = Scene()
        let positions = (0..<2).map { scene.core.seal([$0]) }
        scene.tell(from: [0, 1])
        #expect(scene.core.report.unsentBatch == positions[0].mark)
        scene.tell(from: [0, 1]) { status, _ in status.held[3] = positions[0].mark }
        #expect(scene.core.report.unsentBatch == nil)
    }

    /// The first period without a change of view ends after 2.4 s.
    @Test(arguments: [false, true]) func aWaitThatHasJustBegunKeepsTheTimeout(waits: Bool) {
        let scene = Scene()
        changeViews(scene)
        let raised = scene.core.report.timeout
        scene.step(milliseconds: 2_300)
        if waits { scene.receive(.batch(scene.batch(of: 1).signed), from: 1) }
        scene.step(milliseconds: 100)
        #expect(raised > 9_000_000 && scene.core.report.timeout == (waits ? raised : 1_200_000))
    }

    @Test(arguments: [false, true]) func theTimeoutFallsBackWithinSecondsUnlessABatchWaits(waits: Bool) {
        let scene = Scene()
        changeViews(scene)
        let raised = scene.core.report.timeout
        if waits { scene.receive(.batch(scene.batch(of: 1).signed), from: 1) }
        scene.step(milliseconds: 2_600)
        #expect(raised > 9_000_000 && scene.core.report.timeout == (waits ? raised : 1_200_000))
        guard !waits else { return }
        let batch = scene.batch(of: 1)
        scene.receive(.batch(batch.signed), from: 1)
        scene.step(milliseconds: 10)
        scene.report(scene.block(after: scene.root, batch), batch, by: [0, 1])
        scene.step(milliseconds: 2_600)
        #expect(scene.core.report.timeout <= 600_000)
    }

    @Test(arguments: [([0, 0, 0], 8), ([3, 0, 0], 6), ([20, 0, 0], 4), ([9, 9, 0], 8), ([40, 0, 0], 8)])
    func theWindowShrinksWhileOneLinkLags(queues: [Int], batches: Int) {
        let scene = Scene()
        scene.step(milliseconds: 200)
        scene.answersPings = false
        scene.tell(from: [0, 1, 2])
        scene.step(milliseconds: 10)
        var status = Status()
        status.held = Array(repeating: LaneMark(), count: 4)
        for member in 0...2 {
            scene.core.receive(.pong(scene.core.report.now - 100_000), from: member)
            scene.core.receive(.status(status), from: member, queued: queues[member])
        }
        scene.pause(milliseconds: 10)
        scene.step()
        while scene.core.maySeal { scene.core.seal([]) }
        #expect(scene.core.undecidedOwnBatches == batches)
    }

    @Test func theBlocksOfAStaleBackupNeedAQuorumAndTheirSnapshot() throws {
        let scene = Scene()
        let batch = scene.batch(of: 1)
        let block = scene.block(after: scene.root, batch)
        scene.propose(block, batch)
        scene.prepare(block, by: [0, 1])
        let tail = try #require(scene.core.logTail)
        #expect(tail.verified(after: scene.founding, scene.signers[0])?.map(\.block) == [block])
        #expect(tail.verified(after: Snapshot(founding: [9], scene.signers[0]), scene.signers[0]) == nil)
        var other = Scene.terms
        other.identity = Hash(1, 0, 0, 0)
        #expect(tail.verified(after: scene.founding, Signer(scene.signers[0].keys, other)) == nil)
    }
}
