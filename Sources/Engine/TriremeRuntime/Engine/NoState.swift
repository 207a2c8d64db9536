// What a witness has in the place of a state machine (PROTOCOL §10, witnesses).
import TriremeCore
import TriremeStateMachine

/// It takes every batch and every snapshot, and keeps nothing. So "executed" still means that the log holds everything up to there.
///
/// Tests of the engine alone, and trials of the network, override the few calls that they watch.
open class NoState: Application {
    public init() {}

    open func execute(_ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool)
        -> Bool
    { true }
    open func executeEmpty(_ batch: BatchDescriptor, slot: UInt64, timestamp: UInt64) -> Bool { true }
    open func takeExecuted() -> Int { 0 }
    open func skipOwn(batches count: Int) {}
    open func skipLost(in slot: UInt64, lane: ReplicaID) {}
    open func use(version: UInt16) {}
    public func use(level: UInt8) {}
    public func use(history: ClusterHistory) {}
    public func tell(_ trust: StateTrust) {}
    public func executionTurnEnded() {}
    public func reviewExecution(now: UInt64) -> String? { nil }
    public func end() {}
    open var hasRoom: Bool { true }
    open var hasSubscribers: Bool { false }
    open var nextTurnAt: UInt64 { .max }
    public var hasExecuted: Bool { false }
    public var nextTimer: UInt64 { .max }
    public var isFiring: Bool { false }
    public var timerPortions: UInt64 { 0 }
    public var execution: ExecutionReport { ExecutionReport() }
    public var failure: Sentence? { nil }
    public var schemaKeeper: (any SchemaKeeper)? { nil }
    public var feedKeeper: (any FeedKeeper)? { nil }

    open func answer(_ reads: ReadBatch, to sink: any AnswerSink) { preconditionFailure("a witness answers no reads") }
    public var hasRoomForReads: Bool { true }
    public func placeOfRead(within slot: UInt64) -> OrderPosition { .end(of: slot) }

    open var stateDigest: UInt64 { 0 }
    public var sessionDigest: UInt64 { 0 }
    public var isDigesting: Bool { false }
    public func digestNow() -> TimedDigest { TimedDigest(stateDigest) }
    public func beginDigest() -> TimedDigest? { digestNow() }
    public func takeDigest() -> TimedDigest? { nil }
    public func restoredDigest() -> UInt64? { stateDigest }

    // A snapshot of nothing would replace the state of whoever fetched it ◆.
    open func beginSnapshot() throws { preconditionFailure("a witness takes no snapshot") }
    open func continueSnapshot(into memory: UnsafeMutableRawBufferPointer) throws -> (bytes: Int, isFinished: Bool) {
        preconditionFailure("a witness takes no snapshot")
    }
    open func endSnapshot() {}
    open func omitEntriesFromSnapshot() {}
    open func snapshotBecameDurable() {}
    open var awaitsSnapshot: Bool { false }
    open var snapshotEntryBytes: (next: UInt64, former: UInt64) { (0, 0) }
    public var snapshotBacklogBytes: Int { 0 }
    public var estimatedStateBytes: UInt64 { 0 }
    public var longestSnapshotPause: UInt64 { 0 }
    public var snapshotFiles: SnapshotFiles? { nil }

    open func beginRestore(slot: UInt64) throws {}
    open func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws {}
    public func isRestoringBeside(waits: Bool) throws -> Bool { false }
    public func beginWithoutSnapshot() throws {}
}
