// `checkDeterminism` against planted mistakes.
import Testing
import Trireme
import TriremeTesting

struct DeterminismTests {
    /// Step 20 shows most mistakes.
    static let commands = (0..<20).map { Tally.add($0 + 1, to: $0) } + [Tally.command(.trigger), Tally.add(1, to: 1)]
    static let steps: [DeterminismStep<[UInt8]>] =
        commands.map { .command($0, session: 7) } + [
            .command(Tally.command(.timer, 500)), .command(Tally.command(.transfer, 1)), .wait(.seconds(1)),
            .endSession(7), .command(Tally.add(1, to: 2)), .command(Tally.command(.trigger)),
        ]

    @Test func aCorrectMachinePassesWithAndWithoutPartitions() throws {
        try checkDeterminism({ Tally() }, steps: Self.steps)
        try checkDeterminism({ _ in Tally() }, partitions: 3, steps: Self.steps)
    }

    @Test(arguments: [
        (Tally.Mistake.wallClock, DeterminismFailure.Variation.repetition, 20), (.wallClockInSeconds, .repetition, 20),
        (.hashValue, .secondProcess, 20), (.forgottenField, .restore, 20), (.restoreAdds, .restoreOverOldState, 1),
        (.perBatch, .batches, 20), (.perBatchInDigest, .batches, 20), (.skipsReply, .batches, 20),
        (.stride, .packing, 20), (.isOwn, .otherMember, 20), (.isWanted, .otherMember, 20),
        (.snapshotThrows, .restore, 3),
    ])
    func namesTheFirstCommandAndTheVariation(
        mistake: Tally.Mistake, variation: DeterminismFailure.Variation, step: Int
    ) {
        let failure = #expect(throws: DeterminismFailure.self) {
            try checkDeterminism({ Tally(mistake) }, commands: Self.commands)
        }
        #expect(failure?.variation == variation)
        #expect(failure?.step == step)
    }

    /// With SWIFT_DETERMINISTIC_HASHING only the second process has another order.
    @Test func findsTheOrderOfADictionary() {
        let failure = #expect(throws: DeterminismFailure.self) {
            try checkDeterminism({ Tally(.dictionaryOrder) }, commands: Self.commands)
        }
        #expect(failure?.step == 20)
        #expect(failure?.description.contains("iterates over a Dictionary") == true)
    }

    @Test func onlyTheSecondProcessFindsAHashValue() throws {
        try checkDeterminism({ Tally(.hashValue) }, commands: Self.commands, inSecondProcess: false)
    }

    @Test func findsAForgottenTimerBeforeItFires() {
        let failure = #expect(throws: DeterminismFailure.self) {
            try checkDeterminism({ Tally(.forgottenTimer) }, steps: Self.steps)
        }
        #expect(
            failure?.description == """
                step 22, the command [64 00 00 00 00 00 00 00 f4 01 00 00 00 00 00 00]: the next timer after it is none, and at first 1800000000000500.
                    Found with a snapshot and a restore into a new instance after each step.
                    Likely cause: the snapshot leaves out a field or a timer, or restore does not read it back.
                """)
    }

    @Test func triesEachVersion() throws {
        let failure = #expect(throws: DeterminismFailure.self) {
            try checkDeterminism({ Tally(.onlyInVersion2) }, commands: Self.commands)
        }
        #expect(failure?.version == 2)
        try checkDeterminism(
            { Tally(.onlyInVersion2) }, commands: Self.commands, versions: 1...1, inSecondProcess: false)
    }

    @Test(arguments: [true, false]) func executesCommandsWhileASnapshotIsWritten(copies: Bool) {
        let failure = Result {
            try checkDeterminism({ Pieces(copies: copies) }, commands: [[0], [7], [7], [3]], inSecondProcess: false)
        }
        guard case .failure(let error) = failure else { return #expect(copies) }
        #expect(!copies && (error as? DeterminismFailure)?.variation == .snapshotInPieces)
    }

    // MARK: How the second process finds the call

    @Test func tellsCallsFromOneLineApart() throws {
        // The second process has to get past this.
        try #require(throws: DeterminismFailure.self) {
            try checkDeterminism({ Tally(.isOwn) }, commands: Self.commands)
        }
        let failed = [nil, Tally.Mistake.hashValue, nil].map { mistake in
            (try? checkDeterminism({ Tally(mistake) }, commands: Self.commands)) == nil
        }
        #expect(failed == [false, true, false])
    }

    @Test(arguments: [Tally.Mistake.hashValue, nil, .perBatch])
    func `tells the cases of a test apart`(mistake: Tally.Mistake?) {
        // These differ in the second process, which gets ours.
        let commands = [Tally.add(.random(in: 0...1 << 40), to: 1), Tally.command(.trigger)]
        switch Result(catching: { try checkDeterminism({ Tally(mistake) }, commands: commands) }) {
        case .success: #expect(mistake == nil)
        case .failure(let error): #expect(mistake != nil && error is DeterminismFailure)
        }
    }

    private func helper() throws { try checkDeterminism({ Tally() }, commands: Self.commands) }
    private func helper(function: String = #function, passesOn: Void) throws {
        try checkDeterminism({ Tally() }, commands: Self.commands, function: function)
    }
    @Test func throwsWhereTheSecondProcessDoesNotReachTheCall() throws {
        let error = #expect(throws: TriremeError.self) { try helper() }
        #expect(error?.message.contains("a helper function passes its test's `function:`") == true)
        try helper(passesOn: ())
    }

    @Test func refusesBadArguments() {
        #expect(throws: TriremeError.self) { try checkDeterminism({ Tally() }, commands: []) }
        #expect(throws: TriremeError.self) {
            try checkDeterminism({ Tally() }, commands: Self.commands, versions: 1...2)
        }
        #expect(throws: TriremeError.self) {
            try checkDeterminism({ _ in Tally() }, partitions: 0, commands: Self.commands)
        }
    }
}

/// Counts commands in eight cells, and writes and restores one cell at a time.
private struct Pieces: StateMachine, ~Copyable {
    /// Without a copy, a later piece shows later commands.
    let copies: Bool
    var cells = [UInt64](repeating: 0, count: 8)
    var frozen: [UInt64] = []
    var cursor = 0

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        batch.forEach(replies: &replies) { command, _ in cells[Int(command.load(UInt8.self, at: 0))] += 1 }
    }
    var digest: UInt64 { cells.reduce(0) { $0 &* 31 &+ $1 } }
    func snapshot(to writer: inout SnapshotWriter) {}
    func restore(from reader: inout SnapshotReader) {}

    mutating func beginSnapshot(to writer: inout SnapshotWriter) -> SnapshotProgress {
        (frozen, cursor) = (cells, 0)
        return .unfinished
    }
    mutating func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress {
        try writer.write(copies ? frozen[cursor] : cells[cursor])
        cursor += 1
        return cursor == cells.count ? .finished : .unfinished
    }
    mutating func beginRestore() { cells = [] }
    mutating func continueRestore(from reader: inout SnapshotReader) throws {
        while reader.leftBytes >= 8 { cells.append(try reader.read()) }
    }
}
