// Reads that driven workers answer from partitions, held against the same reads of the state that is executed in order.
import TriremeConfiguration
import TriremeRuntime
import TriremeStateMachine

extension Cells {
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        Self.answer(queries, replies: &replies) { self[$0] }
    }
    static func answer(
        queries: borrowing CommandBatch, from partitions: borrowing Partitions<Cells>, replies: inout ReplyWriter
    ) {
        answer(queries, replies: &replies) { partitions[for: $0][$0] }
    }
    private static func answer(_ queries: borrowing CommandBatch, replies: inout ReplyWriter, value: (Int) -> UInt64) {
        let timestamp = queries.timestamp
        var commands = queries.commands
        while let query = commands.next() {
            let meaning = Meaning(query)
            replies.append(value(meaning.cell))
            if let other = meaning.other { replies.append(value(other)) }
            replies.append(timestamp)
            replies.expires(at: query.withUnsafeBytes { ReadQuery($0)?.expiry(after: timestamp) ?? .max })
            replies.finish()
        }
    }
}

/// The engine gets the recorded state's answers, at the moment at which the workers have theirs.
final class PartitionedReads: AnswerSink {
    private struct Run {
        var inOrder: [UInt8]
        var recorded: (replies: [UInt8], expiresAt: UInt64)
        var sink: any AnswerSink
    }
    private let recording: RecordingApplication
    private let referee: Referee
    private var runs: [Run] = []
    private var replies = ReplyWriter()

    init(_ recording: RecordingApplication, referee: Referee) {
        self.recording = recording
        self.referee = referee
    }

    /// The workers are about to get these reads.
    func expect(_ reads: ReadBatch, of inOrder: Cells, for sink: any AnswerSink) {
        let queries = CommandBatch(
            payload: reads.payload, count: reads.count, stride: 0, slot: reads.slot, timestamp: reads.timestamp,
            isOwn: true)
        replies.beginBatch(count: reads.count, isWanted: true)
        inOrder.answer(queries: queries, replies: &replies)
        _ = replies.endBatch()
        runs.append(Run(inOrder: replies.withBytes { Array($0) }, recorded: recording.answers(to: reads), sink: sink))
        replies.removeAll()
    }

    func answered(replies: UnsafeRawBufferPointer, expiresAt: UInt64) {
        let run = runs.removeFirst()
        referee.demand(
            run.inOrder.elementsEqual(replies) && run.recorded.expiresAt == expiresAt,
            "replica \(recording.replica) answers reads otherwise when partitions execute side by side")
        run.recorded.replies.withUnsafeBytes { run.sink.answered(replies: $0, expiresAt: expiresAt) }
    }
}
