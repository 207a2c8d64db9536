// A state machine whose methods are the callbacks of a trireme_machine. ``CallbackStates`` has checked that the required ones are there.
import CTriremeAPI
import Trireme

final class CallbackMachine: StateMachine {
    private let callbacks: trireme_machine
    let state: UnsafeMutableRawPointer
    /// In a test, which drops instances at any time.
    var ownsState: Bool = false
    @exclusivity(unchecked) private var caller: BatchCaller = BatchCaller()
    private let output: SnapshotOutput = SnapshotOutput()
    private var isFirstPiece: Bool = true
    private var isInSnapshot: Bool = false

    init(_ callbacks: trireme_machine, state: UnsafeMutableRawPointer) {
        self.callbacks = callbacks
        self.state = state
    }

    deinit {
        guard ownsState else { return }
        endSnapshot()
        callbacks.destroy?(state)
    }

    var newestVersion: Int { max(1, Int(callbacks.newest_version)) }
    var stateFiles: (any StateFiles)? { CallbackFiles(callbacks, state: state) }
    var digest: UInt64 { Callback.run { callbacks.digest(state) } }

    func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        caller.call(.commands, batch, replies: &replies) { callbacks.apply(state, $0, $1) }
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        guard let query = callbacks.query else { return NoStateMachine().answer(queries: queries, replies: &replies) }
        caller.call(.queries, queries, replies: &replies) { query(state, $0, $1) }
    }

    var nextTimer: UInt64? {
        guard let next = callbacks.next_timer, case let time = Callback.run({ next(state) }), time != .max else {
            return nil
        }
        return time
    }
    func fire(at moment: Moment, events: inout EventWriter) {
        caller.call(at: moment, events: &events) { callbacks.fire?(state, $0, $1) }
    }
    func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment, events: inout EventWriter) {
        let reason = UInt32(reason == .closed ? TRIREME_SESSION_CLOSED : TRIREME_SESSION_EXPIRED)
        caller.call(at: moment, events: &events) { callbacks.session_ended?(state, session, reason, $0, $1) }
    }

    // MARK: Snapshots

    func snapshot(to writer: inout SnapshotWriter) throws {
        defer { endSnapshot() }
        var progress = try beginSnapshot(to: &writer)
        while progress == .unfinished { progress = try continueSnapshot(to: &writer, budgetBytes: 1 << 20) }
    }
    func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        isInSnapshot = true
        let version = UInt32(clamping: writer.version)
        return try progress(output.lend(&writer) { callbacks.snapshot(state, version, $0) }, of: "snapshot")
    }
    func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress {
        try progress(output.lend(&writer) { callbacks.snapshot_piece(state, budgetBytes, $0) }, of: "snapshot_piece")
    }
    func endSnapshot() { if exchange(&isInSnapshot, with: false) { Callback.run { callbacks.snapshot_end?(state) } } }
    var snapshotBacklogBytes: Int {
        Int(min(UInt(bitPattern: Callback.run { callbacks.snapshot_backlog?(state) } ?? 0), 1 << 46))
    }
    private func progress(_ result: Int32, of callback: String) throws(TriremeError) -> SnapshotProgress {
        guard result == TRIREME_MORE else {
            try Callback.check(result, of: callback)
            return .finished
        }
        guard callbacks.snapshot_piece != nil else {
            throw TriremeError(
                .stateMachine, "snapshot has returned TRIREME_MORE, and snapshot_piece is NULL: give that callback")
        }
        return .unfinished
    }

    func restore(from reader: inout SnapshotReader) throws {
        beginRestore()
        try continueRestore(from: &reader)
    }
    func beginRestore() { isFirstPiece = true }
    func continueRestore(from reader: inout SnapshotReader) throws {
        let (version, rest) = (UInt32(clamping: reader.version), reader.unread)
        var used = 0
        if let restorePiece = callbacks.restore_piece {
            var piece = trireme_piece(
                size: UInt32(MemoryLayout<trireme_piece>.size), version: version, is_first: isFirstPiece ? 1 : 0,
                is_last: reader.isLast ? 1 : 0, data: rest.baseAddress, length: rest.count)
            isFirstPiece = false
            try Callback.check(Callback.run { restorePiece(state, &piece, &used) }, of: "restore_piece")
        } else if reader.isLast {
            try Callback.check(
                Callback.run { callbacks.restore(state, version, rest.baseAddress, rest.count) }, of: "restore")
            used = rest.count
        }
        _ = try reader.read(bytes: used)
    }
}
