// Shows the ``SessionBook`` what the host of one life does with envelopes, timers and sessions.
import TriremeCore
import TriremeExecution
import TriremeRuntime

struct SessionWatch {
    private let book: SessionBook
    private let replica: ReplicaID
    /// The last batch, until the state after it is compared.
    private var last: BatchDescriptor?
    private var lastSessions: UInt64 = 0
    /// Lanes of which a piece was executed since the last restore.
    private var lanesWithPieces: MemberSet = MemberSet()

    init(_ book: SessionBook, replica: ReplicaID) { (self.book, self.replica) = (book, replica) }

    /// - Parameter digest: of the chains of events.
    func isAtRest(_ host: StateMachineHost, digest: UInt64) -> Bool {
        host.execution.envelopes.sessions == 0 && digest & EventChain.countMask == book.eventCount
    }

    /// The host is about to take a batch.
    mutating func note(_ batch: BatchDescriptor, _ payload: UnsafeRawBufferPointer, timestamp: UInt64) {
        book.noteBatch(at: timestamp)
        last = batch
        guard !batch.isEmpty, batch.form != .plain else { return }
        if batch.form == .piece {
            let isFirst: Bool = payload.loadUnaligned(fromByteOffset: 4, as: UInt32.self) == 0
            if !isFirst, !lanesWithPieces.contains(batch.lane) { book.counts.restoredPieces += 1 }
            return lanesWithPieces.insert(batch.lane)
        }
        var runs = RunTable(payload)
        while let run = runs?.next() {
            book.referee.demand(
                run.envelope.deadline < Envelope.localDeadlineBit,
                "batch \(batch.name) has a deadline in the time of its replica's own clock")
        }
    }
    /// The cluster version may rise before the workers have finished, and the sessions' digest depends on it.
    mutating func noteTaken(by host: StateMachineHost) { lastSessions = host.sessionDigest }

    /// No worker is busy.
    mutating func compare(_ host: StateMachineHost, digest: UInt64) {
        guard let batch = last.take() else { return }
        let counts: EnvelopeCounts = host.execution.envelopes
        book.compare(
            .init(digest: digest &+ lastSessions, sessions: counts.sessions, keptReplyBytes: counts.keptReplyBytes),
            after: batch, by: replica)
    }

    mutating func beginRestore() { (last, lanesWithPieces) = (nil, MemberSet()) }
    func noteRestored(isWhole: Bool, by host: StateMachineHost) {
        book.emitted?.restoring = isWhole ? nil : replica
        if isWhole, host.execution.envelopes.sessions > 0 { book.counts.restoredSessions += 1 }
    }
}
