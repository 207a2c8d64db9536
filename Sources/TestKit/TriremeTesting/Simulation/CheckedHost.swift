// The production host of a state machine, checked after each batch and each restore. It executes on the caller's thread.
import Trireme
import TriremeCore
import TriremeExecution
import TriremeRuntime

final class CheckedHost: Application {
    /// The user's state machine, or its partitions.
    let state: [AnyStateMachine]
    /// A replica would warn and try again. A test has to fail.
    private(set) var snapshotFailure: String?
    private let member: Int
    private let agreement: Agreement
    private let recorder = Recorder()
    private let host: StateMachineHost
    private var restoredSlot: UInt64 = 0

    init(
        _ blueprint: Blueprint, member: Int, sink: any ReplySink, agreement: Agreement, log: RunLog,
        schemas: SchemaSettings
    ) throws {
        self.member = member
        self.agreement = agreement
        state = try blueprint.make()
        var settings = ExecutionSettings(ExecutionChoice(.fused, partitions: state.count, processors: 1))
        // There is no other thread.
        nonisolated(unsafe) let log = log
        settings.replies = ReplyRules(isStrict: true) { log.fail($0.text) }
        (settings.schemas, settings.failure) = (schemas, log.latch)
        host = StateMachineHost(blueprint.observe(state, recorder), sink: sink, execution: settings)
    }

    func apply(_ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool) {
        host.apply(batch, payload: payload, slot: slot, timestamp: timestamp, isOwn: isOwn)
        compare(batch, slot: slot)
    }
    private func compare(_ batch: BatchDescriptor, slot: UInt64) {
        if failure == nil { agreement.note(recorder.take(), of: batch, slot: slot, by: member, state: state) }
    }
    func executeEmpty(_ batch: BatchDescriptor, slot: UInt64, timestamp: UInt64) -> Bool {
        defer { compare(batch, slot: slot) }
        return host.executeEmpty(batch, slot: slot, timestamp: timestamp)
    }
    func continueSnapshot(into memory: UnsafeMutableRawBufferPointer) throws -> (bytes: Int, isFinished: Bool) {
        do {
            return try host.continueSnapshot(into: memory)
        } catch {
            snapshotFailure = "the state machine cannot write its snapshot: \(error)"
            throw error
        }
    }
    func beginRestore(slot: UInt64) throws {
        restoredSlot = slot
        try host.beginRestore(slot: slot)
    }
    func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws {
        try host.restore(piece, isLast: isLast)
        guard isLast else { return }
        agreement.checkInvariants(of: member, state: state, wholeSlot: restoredSlot, "after it has restored a snapshot")
    }

    /// What a consumer of this member's events would get; `nil` where the oldest ones are gone.
    var feed: [[UInt8]]? {
        let reader = host.feedBoard.reader(of: .events, after: .start)
        var events: [[UInt8]] = []
        while true {
            switch reader.next() {
            case .entry(_, let value): events.append(Array(value))
            case .atEnd: return events
            case .trimmed, .keepsNothing, .loading, .withheld, .unreadable: return nil
            }
        }
    }

    // The host's `beginDigest` measures real time, which would change the run. The protocol's default does not.
    var stateDigest: UInt64 { host.stateDigest }
    var failure: Sentence? { host.failure }
    var hasRoom: Bool { failure == nil }
    var sessionDigest: UInt64 { host.sessionDigest }
    var schemaKeeper: (any SchemaKeeper)? { host.schemaKeeper }
    var nextTimer: UInt64 { host.nextTimer }
    func use(version: UInt16) { host.use(version: version) }
    func use(level: UInt8) { host.use(level: level) }
    func skipOwn(batches count: Int) { host.skipOwn(batches: count) }
    func answer(_ reads: ReadBatch, to sink: any AnswerSink) { host.answer(reads, to: sink) }
    func placeOfRead(within slot: UInt64) -> OrderPosition { host.placeOfRead(within: slot) }
    func beginSnapshot() throws { try host.beginSnapshot() }
    func endSnapshot() { host.endSnapshot() }
    var snapshotBacklogBytes: Int { host.snapshotBacklogBytes }
    var snapshotEntryBytes: (next: UInt64, former: UInt64) { host.snapshotEntryBytes }
    func omitEntriesFromSnapshot() { host.omitEntriesFromSnapshot() }
    func snapshotBecameDurable() { host.snapshotBecameDurable() }
    func beginRestore() throws { try host.beginRestore() }
    var hasSubscribers: Bool { host.hasSubscribers }
    func executionTurnEnded() { host.executionTurnEnded() }
}
