// Each checker of reads is fed a history that breaks its promise, and one that does not.
import Testing
import TriremeCore
import TriremeRuntime
import TriremeSimulator
import TriremeStateMachine

@Suite struct ReadCheckerTests {
    let referee = Referee(seed: 1, queue: EventQueue())
    let entries: DecidedEntries
    let reads: ReadBook
    let replica = ReplicaID(0)
    var finding: String { referee.violation?.sentence ?? "none" }

    /// The order has three slots of one batch each. Slot, time and chain are the batch's number.
    init() {
        let ledger = Ledger(referee: referee, commands: CommandBook())
        entries = DecidedEntries(referee: referee)
        reads = ReadBook(ledger: ledger, entries: entries, referee: referee)
        for slot in UInt64(1)...3 {
            let batch = BatchDescriptor(
                lane: replica, generation: Generation(epoch: 1, counter: 1), sequence: slot, payloadBytes: 0,
                payloadChecksum: 0, count: 0, stride: 16, digest: slot)
            ledger.executed(
                batch, UnsafeRawBufferPointer(start: nil, count: 0), at: OrderPosition(slot: slot, index: 0),
                timestamp: slot, chain: slot,
                count: Int(slot) - 1, by: replica)
            entries.decided(Entry(Cut(epoch: 1)), slot: slot, by: replica)
        }
    }
    private func begin(_ strength: ReadBook.Strength) -> Int {
        reads.begin(strength, at: replica, ReadBook.Standing())
        return reads.count - 1
    }
    private func answer(
        _ id: Int, batches: Int, slot: UInt64? = nil, _ change: (inout ReadAnswer) -> Void = { _ in }
    ) {
        var answer = ReadAnswer(id: id)
        (answer.batches, answer.commands) = (batches, batches)
        (answer.chain, answer.timestamp) = (UInt64(batches), UInt64(batches))
        change(&answer)
        reads.answer(id, answer, slot: slot ?? UInt64(batches), ReadBook.Standing())
    }

    @Test(arguments: [false, true]) func aLinearizableReadMissesWhatWasShown(byRead: Bool) {
        let concurrent = begin(.linearizable)
        if byRead { answer(begin(.local), batches: 2) } else { reads.show(.init(slot: 2, commands: 2), timestamp: 2) }
        answer(concurrent, batches: 1)
        answer(begin(.local), batches: 1)
        #expect(finding == "none")
        answer(begin(.linearizable), batches: 1)
        #expect(finding.contains("after a client was shown 2"))
    }
    @Test func aStateIsNotAPrefix() {
        answer(begin(.local), batches: 2) { $0.chain = 9 }
        #expect(finding.contains("not a prefix"))
    }
    @Test func aStateIsPartial() {
        answer(begin(.local), batches: 2) { $0.isPartial = true }
        #expect(finding.contains("during a restore"))
    }
    @Test func anAnswerNamesAnotherSlot() {
        answer(begin(.local), batches: 1, slot: 2)
        #expect(finding == "none")
        answer(begin(.local), batches: 1, slot: 3)
        #expect(finding.contains("not the state of its slot"))
    }
    @Test func aReadMissesItsPosition() {
        answer(begin(.atLeast(.init(slot: 2, commands: 2))), batches: 2)
        #expect(finding == "none")
        answer(begin(.atLeast(.init(slot: 2, commands: 2))), batches: 1)
        #expect(finding.contains("its position is after 2"))
    }
    @Test func aTruePositionIsRefused() {
        reads.refuse(begin(.beyond), .unknownPosition, ReadBook.Standing())
        #expect(finding == "none")
        reads.refuse(begin(.atLeast(.init(slot: 2, commands: 2))), .unknownPosition, ReadBook.Standing())
        #expect(finding.contains("whose position is in the order"))
    }
    @Test func anExpiredAnswerIsGiven() {
        let ids = [begin(.local), begin(.linearizable), begin(.linearizable)]
        for id in ids { reads.ran(id, clock: 100) }
        answer(ids[0], batches: 3) { $0.expiresAt = 50 }
        answer(ids[1], batches: 3, slot: 4) { $0.expiresAt = 50 }
        #expect(finding == "none")
        answer(ids[2], batches: 3) { $0.expiresAt = 50 }
        #expect(finding.contains("expired 50 µs before"))
    }
    @Test func aReadHasTwoOutcomes() {
        let id = begin(.local)
        answer(id, batches: 1)
        reads.refuse(id, .ended, ReadBook.Standing())
        #expect(finding.contains("a second outcome"))
    }

    /// The client submits command 0, a read, and command 1. Each command's number is its place.
    @Test(arguments: [
        (0, true, "does not see its client's earlier command"), (1, false, "none"), (2, true, "none"),
        (2, false, "sees its client's later command"),
    ])
    func aReadStandsBetweenItsClientsCommands(seen: Int, followsCommands: Bool, expected: String) {
        var order = ClientOrder(referee: referee)
        order.submitted(command: 0)
        order.submitted(read: 0, followsCommands: followsCommands)
        order.submitted(command: 1)
        order.finished(read: 0, seen: seen) { $0 }
        #expect(finding.contains(expected))
    }
    @Test func aClientsReadsGoBack() {
        var order = ClientOrder(referee: referee)
        for (id, seen) in [2, 1].enumerated() {
            order.submitted(read: id, followsCommands: false)
            order.finished(read: id, seen: seen) { $0 }
        }
        #expect(finding.contains("goes back"))
    }
}
