// The production host of a state machine, which judges envelopes and fires timers, beside the recorded state of the other checkers.
import TriremeConfiguration
import TriremeCore
import TriremeExecution
import TriremeRuntime
import TriremeStateMachine

/// Both get every batch. Callers get the host's replies. Plain clients and readers get the recorded state's, when the host has its own.
final class SessionExecution: DrivenExecution {
    private final class Replies: ReplySink, AnswerSink {
        weak var gateway: (any ReplySink)?
        /// For each own batch that the host has, the recorded state's replies; `nil` for a caller's batch.
        var recorded: [(replies: [UInt8], place: OrderPosition)?] = []
        var answers: [(replies: [UInt8], expiresAt: UInt64, sink: any AnswerSink)] = []
        var wantsReplies: Bool { true }

        func executed(count: Int, replies: UnsafeRawBufferPointer, at place: OrderPosition) {
            guard let plain = recorded.removeFirst() else {
                gateway?.executed(count: count, replies: replies, at: place)
                return
            }
            plain.replies.withUnsafeBytes { gateway?.executed(count: count, replies: $0, at: plain.place) }
        }
        func skipped(batches: Int) { gateway?.skipped(batches: batches) }
        func answered(replies: UnsafeRawBufferPointer, expiresAt: UInt64) {
            let run = answers.removeFirst()
            run.replies.withUnsafeBytes { run.sink.answered(replies: $0, expiresAt: run.expiresAt) }
        }
    }
    private let recording: RecordingApplication
    private let book: SessionBook
    private let host: StateMachineHost
    private let replies = Replies()
    private let workers: Int
    private var random: CoreRandom
    private var level: UInt8 = 1
    /// The last batch, until the state after it is compared.
    private var last: BatchDescriptor?
    private var lastSessions: UInt64 = 0
    /// Lanes of which a piece was executed since the last restore.
    private var lanesWithPieces = MemberSet()
    private var isRecordingWritten = false
    /// Bytes of the recorded state that a restore still has to bring; `nil` outside a restore.
    private var missingBytes: Int?

    init(_ recording: RecordingApplication, book: SessionBook, load: SessionLoad, seed: UInt64) {
        let partitions = load.partitions
        self.recording = recording
        self.book = book
        random = CoreRandom(seed: seed)
        let choice = ExecutionChoice(
            random.pick([.fused, .split, .partitions]), partitions: partitions, processors: random.between(2, 6))
        workers = choice.threads
        var settings = ExecutionSettings(choice)
        settings.isDriven = true
        if let bytes = load.eventBytes { settings.feeds.limits.eventBytes = bytes }
        func machine(_ place: Int) -> EventChain { EventChain(book, replica: recording.replica, place: place) }
        let state = partitions == 1 ? StateMachines(machine(0)) : StateMachines(partitions: partitions, machine)
        host = StateMachineHost(state, sink: replies, execution: settings)
    }

    var isBusy: Bool { host.underWay > 0 }
    var feedBoard: FeedBoard { host.feedBoard }
    /// It has done all that any replica has, and no session is left.
    var isAtRest: Bool {
        !isBusy && missingBytes == nil && host.execution.envelopes.sessions == 0
            && host.stateDigest & EventChain.countMask == book.eventCount
    }

    func apply(_ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool) {
        preconditionFailure("the engine executes")
    }
    func execute(_ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool)
        -> Bool
    {
        let bytes = UnsafeRawBufferPointer(start: payload, count: Int(batch.payloadBytes))
        if batch.form != .plain { checkEnvelopes(batch, bytes) }
        let recorded = recording.record(batch, bytes, slot: slot, timestamp: timestamp, isOwn: isOwn)
        // The gateway traps on a batch that it does not expect, which would hide the checkers' finding.
        guard book.referee.violation == nil else { return true }
        replies.gateway = recording.sink
        if isOwn { replies.recorded.append(recorded.map { ($0, recording.place) }) }
        return run(batch, timestamp) {
            host.execute(batch, payload: payload, slot: slot, timestamp: timestamp, isOwn: isOwn)
        }
    }
    func executeEmpty(_ batch: BatchDescriptor, slot: UInt64, timestamp: UInt64) -> Bool {
        run(batch, timestamp) { host.executeEmpty(batch, slot: slot, timestamp: timestamp) }
    }
    private func run(_ batch: BatchDescriptor, _ timestamp: UInt64, _ execute: () -> Bool) -> Bool {
        book.noteBatch(at: timestamp)
        last = batch
        defer {
            // The cluster version may rise before the workers have finished.
            lastSessions = host.sessionDigest
            compare()
        }
        return execute()
    }
    private func checkEnvelopes(_ batch: BatchDescriptor, _ payload: UnsafeRawBufferPointer) {
        book.referee.demand(
            level >= Versions.baseLevel, "batch \(batch.name) has envelopes at cluster version \(level)")
        if batch.form == .piece {
            let isFirst = payload.loadUnaligned(fromByteOffset: 4, as: UInt32.self) == 0
            if !isFirst, !lanesWithPieces.contains(batch.lane) { book.counts.restoredPieces += 1 }
            lanesWithPieces.insert(batch.lane)
            return
        }
        var runs = RunTable(payload)
        while let run = runs?.next() {
            book.referee.demand(
                run.envelope.deadline < Envelope.localDeadlineBit,
                "batch \(batch.name) has a deadline in the time of its replica's own clock")
        }
    }
    private func compare() {
        guard !isBusy, let batch = last.take() else { return }
        let counts = host.execution.envelopes
        book.compare(
            .init(
                digest: host.stateDigest &+ lastSessions, sessions: counts.sessions,
                keptReplyBytes: counts.keptReplyBytes),
            after: batch, by: recording.replica)
    }
    func takeExecuted() -> Int {
        for _ in 0..<random.below(6) where workers > 0 { host.step(worker: Int(random.below(UInt64(workers)))) }
        defer { compare() }
        return host.takeExecuted()
    }
    func answer(_ reads: ReadBatch, to sink: any AnswerSink) {
        let (bytes, expiresAt) = recording.answers(to: reads)
        replies.answers.append((bytes, expiresAt, sink))
        host.answer(reads, to: replies)
    }
    func use(version: UInt16) {
        recording.use(version: version)
        host.use(version: version)
    }
    func use(level: UInt8) {
        self.level = level
        host.use(level: level)
    }
    func skipOwn(batches count: Int) {
        replies.gateway = recording.sink
        host.skipOwn(batches: count)
    }
    var nextTimer: UInt64 { host.nextTimer }
    var hasRoom: Bool { host.hasRoom }
    var hasRoomForReads: Bool { host.hasRoomForReads }
    var hasExecuted: Bool { host.hasExecuted }
    var stateDigest: UInt64 { recording.stateDigest }

    // MARK: Snapshots: the recorded state, then the host's

    func beginSnapshot() throws {
        recording.beginSnapshot()
        isRecordingWritten = false
        try host.beginSnapshot()
    }
    var awaitsSnapshot: Bool { isRecordingWritten && host.awaitsSnapshot }
    func continueSnapshot(into memory: UnsafeMutableRawBufferPointer) throws -> (bytes: Int, isFinished: Bool) {
        guard !isRecordingWritten else { return try host.continueSnapshot(into: memory) }
        let (bytes, isFinished) = recording.continueSnapshot(into: memory)
        isRecordingWritten = isFinished
        return (bytes, false)
    }
    func endSnapshot() {
        recording.endSnapshot()
        host.endSnapshot()
    }
    var snapshotBacklogBytes: Int { 0 }
    var snapshotEntryBytes: (next: UInt64, former: UInt64) { host.snapshotEntryBytes }
    func omitEntriesFromSnapshot() { host.omitEntriesFromSnapshot() }
    func snapshotBecameDurable() { host.snapshotBecameDurable() }

    func beginRestore() throws { try beginRestore(slot: 0) }
    func beginRestore(slot: UInt64) throws {
        (missingBytes, last, lanesWithPieces) = (recording.snapshotBytes, nil, MemberSet())
        recording.beginRestore()
        try host.beginRestore(slot: slot)
    }
    func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws {
        let missing = missingBytes ?? 0
        let recorded = min(piece.count, missing)
        if recorded > 0 { recording.restore(.init(rebasing: piece[..<recorded]), isLast: recorded == missing) }
        missingBytes = isLast ? nil : missing - recorded
        try host.restore(.init(rebasing: piece[recorded...]), isLast: isLast)
        book.emitted?.restoring = isLast || recorded == piece.count ? nil : recording.replica
        if isLast, host.execution.envelopes.sessions > 0 { book.counts.restoredSessions += 1 }
    }
}
