// The production threads of execution in the simulator: a state in partitions, executed by workers whose steps a seed draws, beside the same
// state executed in order.
import TriremeConfiguration
import TriremeCore
import TriremeExecution
import TriremeRuntime
import TriremeStateMachine

/// Numbers under small keys. A command touches the cell that its first bytes name, and one in eight another one too.
struct Cells: PartitionedStateMachine {
    private static let count = 64
    static let snapshotBytes = count * 8
    private var values = [UInt64](repeating: 0, count: count)

    subscript(cell: Int) -> UInt64 { values[cell] }

    struct Meaning {
        var cell: Int
        var other: Int?
        var addend: UInt64
        init(_ command: borrowing RawSpan) {
            var word: UInt64 = 0
            for place in 0..<min(8, command.byteCount) {
                word = word << 8 | UInt64(command.load(UInt8.self, at: place))
            }
            word = mixed(0xCE11, word)
            cell = Int(word % UInt64(Cells.count))
            other = word >> 32 & 7 == 0 ? Int((word >> 8) % UInt64(Cells.count)) : nil
            addend = word >> 40
        }
    }

    static func partition(of command: borrowing RawSpan) -> Int? {
        let meaning = Meaning(command)
        return meaning.other == nil ? meaning.cell : nil
    }
    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        var commands = batch.commands
        while let command = commands.next() {
            let meaning = Meaning(command)
            let old = values[meaning.cell]
            values[meaning.cell] = Self.next(old, meaning.addend)
            // In order, where there is but one partition.
            if let other = meaning.other { values[other] = Self.next(values[other], old) }
            replies.append(old)
            replies.finish()
        }
    }
    static func apply(
        _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<Cells>, replies: inout ReplyWriter
    ) {
        var commands = batch.commands
        while let command = commands.next() {
            let meaning = Meaning(command)
            let old = partitions[for: meaning.cell].values[meaning.cell]
            partitions[for: meaning.cell].values[meaning.cell] = next(old, meaning.addend)
            if let other = meaning.other {
                partitions[for: other].values[other] = next(partitions[for: other].values[other], old)
            }
            replies.append(old)
            replies.finish()
        }
    }
    /// Depends on the order of what was added.
    private static func next(_ old: UInt64, _ addend: UInt64) -> UInt64 { old &* 31 &+ addend }

    func snapshot(to writer: inout SnapshotWriter) throws { for value in values { try writer.write(value) } }
    mutating func restore(from reader: inout SnapshotReader) throws {
        for cell in 0..<Self.count { values[cell] = try reader.read() }
    }
    /// A sum, so that several partitions have the digest of one.
    var digest: UInt64 {
        var sum: UInt64 = 0
        for cell in 0..<Self.count where values[cell] != 0 { sum &+= mixed(UInt64(cell), values[cell]) }
        return sum
    }
}

/// An application whose workers have no threads: they take their steps in the replica's turns.
package protocol DrivenExecution: Application {
    /// The workers have something, and no event of the engine would bring it on.
    var isBusy: Bool { get }
}

/// Executes each batch three times: as the checkers want it, in order, and by workers that a seed drives.
package final class PartitionedExecution: DrivenExecution {
    /// Replies to own batches, in order.
    private final class Replies: ReplySink {
        struct Batch: Equatable {
            var replies: [UInt8]
            var place: OrderPosition
        }
        var batches: [Batch] = []
        var skippedBatches = 0
        var wantsReplies: Bool { true }
        func executed(count: Int, replies: UnsafeRawBufferPointer, at place: OrderPosition) {
            batches.append(Batch(replies: Array(replies), place: place))
        }
        func skipped(batches: Int) { skippedBatches += batches }
    }
    private let recording: RecordingApplication
    private let referee: Referee
    private var inOrder = Cells()
    private var replies = ReplyWriter()
    private let sideBySide: StateMachineHost
    /// Replies to own batches that are not compared yet.
    private var expected: [Replies.Batch] = []
    private let reads: PartitionedReads
    private var digests: [(inOrder: UInt64, recorded: UInt64)] = []
    private let found = Replies()
    private let workers: Int
    private var random: CoreRandom
    /// Turns in a row after which as much was under way as before.
    private var standstill = 0
    /// Now and then the workers pause with reads in flight, so that later batches are decided meanwhile.
    private var pausedTurns = 0
    private static let standstillTurns = 10_000
    /// A snapshot begins with the recorded state, then the one in order, then the partitions.
    private var written: [UInt8] = []
    private var isRecordingDone = false
    private var recordedBytes = 0
    private var read: [UInt8] = []
    private var isRestoring = false

    package init(_ recording: RecordingApplication, partitions: Int, processors: Int, seed: UInt64, referee: Referee) {
        self.recording = recording
        self.referee = referee
        reads = PartitionedReads(recording, referee: referee)
        random = CoreRandom(seed: seed)
        let choice = ExecutionChoice(.partitions, partitions: partitions, processors: processors)
        workers = choice.threads
        var settings = ExecutionSettings(choice)
        settings.isDriven = true
        sideBySide = StateMachineHost(
            StateMachines(partitions: partitions) { _ in Cells() }, sink: found, execution: settings)
    }

    package var isBusy: Bool { sideBySide.underWay > 0 }

    package func apply(
        _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
    ) { preconditionFailure("the engine executes") }
    package func execute(
        _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
    ) -> Bool {
        recording.apply(batch, payload: payload, slot: slot, timestamp: timestamp, isOwn: isOwn)
        let commands = CommandBatch(
            payload: UnsafeRawBufferPointer(start: payload, count: Int(batch.payloadBytes)), count: Int(batch.count),
            stride: Int(batch.stride), slot: slot, timestamp: timestamp, isOwn: isOwn)
        replies.beginBatch(count: Int(batch.count), isWanted: isOwn)
        inOrder.apply(commands, replies: &replies)
        _ = replies.endBatch()
        if isOwn { expected.append(Replies.Batch(replies: replies.withBytes { Array($0) }, place: recording.place)) }
        replies.removeAll()
        return sideBySide.execute(batch, payload: payload, slot: slot, timestamp: timestamp, isOwn: isOwn)
    }
    package func answer(_ batch: ReadBatch, to sink: any AnswerSink) {
        referee.demand(!isRestoring, "replica \(recording.replica) reads a part of a state, during a restore")
        reads.expect(batch, of: inOrder, for: sink)
        sideBySide.answer(batch, to: reads)
        if isBusy, random.below(32) == 0 { pausedTurns = random.between(1, 300) }
    }
    package var hasRoomForReads: Bool { sideBySide.hasRoomForReads }
    package var hasRoom: Bool { sideBySide.hasRoom }
    package var hasExecuted: Bool { sideBySide.hasExecuted }
    package func takeExecuted() -> Int {
        pausedTurns = max(0, pausedTurns - 1)
        for _ in 0..<random.below(8) where pausedTurns == 0 {
            sideBySide.step(worker: Int(random.below(UInt64(workers))))
        }
        let before = sideBySide.underWay
        let executed = sideBySide.takeExecuted()
        standstill = before > 0 && sideBySide.underWay == before ? standstill + 1 : 0
        referee.demand(
            standstill < Self.standstillTurns, "replica \(recording.replica) has workers that wait for each other")
        referee.demand(
            expected.starts(with: found.batches),
            "replica \(recording.replica) answers otherwise when partitions execute side by side")
        expected.removeFirst(min(found.batches.count, expected.count))
        found.batches.removeAll()
        if !isBusy, !isRestoring {
            referee.demand(
                sideBySide.stateDigest == inOrder.digest,
                "replica \(recording.replica) has another state when partitions execute side by side")
        }
        return executed
    }
    package var stateDigest: UInt64 { recording.stateDigest }
    /// The workers' sum must be that of the place at which it was asked for. The engine gets the recorded state's.
    package func beginDigest() -> TimedDigest? {
        digests.append((inOrder.digest, recording.stateDigest))
        return sideBySide.beginDigest().map(compared)
    }
    package func takeDigest() -> TimedDigest? { sideBySide.takeDigest().map(compared) }
    private func compared(_ digest: TimedDigest) -> TimedDigest {
        let expected = digests.removeFirst()
        referee.demand(
            digest.value == expected.inOrder, "replica \(recording.replica) has a digest of another place in the order")
        return TimedDigest(expected.recorded)
    }
    package func use(version: UInt16) {
        recording.use(version: version)
        sideBySide.use(version: version)
    }
    package func skipOwn(batches count: Int) {
        recording.skipOwn(batches: count)
        sideBySide.skipOwn(batches: count)
    }

    // MARK: Snapshots

    package func beginSnapshot() throws {
        recording.beginSnapshot()
        isRecordingDone = false
        var writer = SnapshotWriter()
        try inOrder.snapshot(to: &writer)
        written = writer.bytes
        try sideBySide.beginSnapshot()
    }
    package var awaitsSnapshot: Bool { isRecordingDone && written.isEmpty && sideBySide.awaitsSnapshot }
    package func continueSnapshot(
        into memory: UnsafeMutableRawBufferPointer
    ) throws -> (bytes: Int, isFinished: Bool) {
        guard isRecordingDone else {
            let (bytes, isFinished) = recording.continueSnapshot(into: memory)
            isRecordingDone = isFinished
            return (bytes, false)
        }
        guard written.isEmpty else {
            let count = min(memory.count, written.count)
            memory.copyBytes(from: written[..<count])
            written.removeFirst(count)
            return (count, false)
        }
        return try sideBySide.continueSnapshot(into: memory)
    }
    package func endSnapshot() {
        recording.endSnapshot()
        sideBySide.endSnapshot()
    }
    package var snapshotBacklogBytes: Int { 0 }

    package func beginRestore() throws {
        recordedBytes = 0
        read = []
        isRestoring = true
        recording.beginRestore()
        try sideBySide.beginRestore()
    }
    package func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws {
        let recorded = min(piece.count, recording.snapshotBytes - recordedBytes)
        if recorded > 0 {
            recordedBytes += recorded
            recording.restore(
                UnsafeRawBufferPointer(rebasing: piece[..<recorded]),
                isLast: recordedBytes == recording.snapshotBytes)
        }
        let own = min(piece.count - recorded, Cells.snapshotBytes - read.count)
        if own > 0 {
            read += piece[recorded..<recorded + own]
            if read.count == Cells.snapshotBytes {
                var reader = SnapshotReader(read)
                try inOrder.restore(from: &reader)
            }
        }
        // What is restored is compared when the next batch has been executed.
        try sideBySide.restore(UnsafeRawBufferPointer(rebasing: piece[(recorded + own)...]), isLast: isLast)
        isRestoring = !isLast
    }
}
