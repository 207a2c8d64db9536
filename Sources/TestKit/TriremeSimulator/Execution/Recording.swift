// What one life of a replica was given to execute, and the state that follows from that. The checkers hold the ledger, the state machine and
// the answers to reads against it.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

package final class Recording {
    private struct State {
        var batches: Int = 0
        /// A hash over those.
        var chain: UInt64 = 0
        /// Of plain clients.
        var commands: Int = 0
        var cells: Cells = Cells()
    }

    let replica: ReplicaID
    let incarnation: Int
    private let ledger: Ledger
    private let referee: Referee
    /// Bytes that a snapshot has beyond its numbers, so that it spans pages and may be torn.
    private let paddingBytes: Int
    private var state: State = State()
    /// As it was when the last snapshot began. A worker may write that later.
    private var saved: State = State()
    /// The place of the next batch, if that is in the same slot as the last.
    private var nextPlace: OrderPosition = .none
    private(set) var isRestoring: Bool = false
    /// The reads that the state machine has yet to answer, with what each has to see. One may be handed over again before that.
    private var dueAnswers: [Int: [(answer: ReadAnswer, view: UInt64)]] = [:]
    /// For each batch of those, when its first answer expires.
    private var dueExpiries: [UInt64] = []
    /// The reads that were handed over since ``takeAnsweredReads()``.
    private var answeredReads: [Int] = []
    /// Of the state machine, as the engine has last said.
    var version: Int = 1
    private(set) var snapshots: Int = 0
    private(set) var restores: Int = 0
    /// The state is to change by itself, with the next batch of a plain client.
    var changesWithNextBatch: Bool = false
    /// The state machine makes that change when it executes this command.
    private(set) var changingCommand: UInt64?

    init(replica: ReplicaID, incarnation: Int, ledger: Ledger, referee: Referee, paddingBytes: Int) {
        (self.replica, self.incarnation, self.paddingBytes) = (replica, incarnation, paddingBytes)
        (self.ledger, self.referee) = (ledger, referee)
    }

    var count: Int { state.batches }
    var chain: UInt64 { state.chain }
    var isChanged: Bool { state.cells.isChanged }
    /// What the cells of all partitions have to add up to.
    var digest: UInt64 { state.cells.digest }

    // MARK: Batches

    /// A caller's batch goes into the hash, and its commands do not count here.
    func record(
        _ batch: BatchDescriptor, _ bytes: UnsafeRawBufferPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
    ) {
        // A batch without commands takes one place (PROTOCOL §17).
        let place = OrderPosition(slot: slot, index: slot == nextPlace.slot ? nextPlace.index : 0)
        nextPlace = OrderPosition(slot: slot, index: place.index + max(batch.count, 1))
        guard !batch.isEmpty else {
            return referee.demand(!isOwn, "replica \(replica) has its clients wait for empty batch \(batch.name)")
        }
        let stamp: UInt64 = Cells.stamp(slot: slot, timestamp: timestamp, version: version)
        state.chain = mixed(mixed(state.chain, hashed(bytes, seed: batch.digest)), stamp)
        ledger.executed(batch, bytes, at: place, timestamp: timestamp, chain: state.chain, count: count, by: replica)
        state.batches += 1
        guard !ledger.isOfCallers(batch, bytes), referee.violation == nil else { return }
        _ = CommandBook.forEach(bytes, count: Int(batch.count), stride: Int(batch.stride)) { command in
            let id: UInt64 = command.loadUnaligned(as: UInt64.self)
            _ = state.cells.execute(id, stamp: stamp)
            state.commands += 1
            if exchange(&changesWithNextBatch, with: false), !isChanged {
                (state.cells.isChanged, changingCommand) = (true, id)
            }
        }
        ledger.commands.checkOwner(
            bytes, batch: batch, isOwn: isOwn, by: replica, incarnation: incarnation, referee: referee)
    }

    // MARK: Reads

    /// The state machine is about to get these reads.
    func expect(_ reads: ReadBatch) {
        var expiresAt: UInt64 = .max
        defer { dueExpiries.append(expiresAt) }
        let isWhole: Bool = CommandBook.forEach(reads.payload, count: reads.count, stride: 0) { bytes in
            guard let query = ReadQuery(bytes) else {
                return referee.report("replica \(replica) runs a part of a query")
            }
            var answer = ReadAnswer(id: query.id)
            (answer.batches, answer.commands, answer.chain) = (state.batches, state.commands, state.chain)
            (answer.timestamp, answer.expiresAt) = (reads.timestamp, query.expiry(after: reads.timestamp))
            answer.isPartial = isRestoring
            let view: UInt64 = Cells.view(Cells.Reach(UInt64(query.id))) { state.cells.trails[$0] }
            dueAnswers[query.id, default: []].append((answer, view))
            answeredReads.append(query.id)
            expiresAt = min(expiresAt, answer.expiresAt)
        }
        referee.demand(isWhole, "replica \(replica) hands over reads whose bytes are not their queries")
    }
    /// The state machine has run a read. Returns its answer, which tells the client's checkers what state that was.
    func answer(read id: Int, seeing view: UInt64, at timestamp: UInt64) -> ReadAnswer {
        guard let due = dueAnswers[id]?.removeFirst() else {
            referee.report("replica \(replica) answers read \(id), which its engine has not handed over")
            return ReadAnswer(id: id)
        }
        if dueAnswers[id]?.isEmpty == true { dueAnswers[id] = nil }
        referee.demand(
            due.answer.isPartial || (due.view, due.answer.timestamp) == (view, timestamp),
            "replica \(replica) answers read \(id) from another state than the one at its place in the order")
        return due.answer
    }
    /// The host has answered the oldest batch of reads.
    func checkAnswers(expiringAt time: UInt64) {
        referee.demand(
            dueExpiries.removeFirst() == time, "replica \(replica) gives reads another expiry than their answers have")
    }
    func takeAnsweredReads() -> [Int] { exchange(&answeredReads, with: []) }

    // MARK: Snapshots

    func beginSnapshot() {
        snapshots += 1
        saved = state
    }
    func write(to writer: inout SnapshotWriter) throws {
        for word in [UInt64(saved.batches), saved.chain, UInt64(saved.commands)] { try writer.write(word) }
        try saved.cells.write(to: &writer)
        for place in 0..<paddingBytes / 8 { try writer.write(saved.chain &+ UInt64(place)) }
    }

    func beginRestore() { (isRestoring, nextPlace, changingCommand) = (true, .none, nil) }
    func restore(from reader: inout SnapshotReader) throws {
        (state.batches, state.chain, state.commands) = (try reader.read(), try reader.read(), try reader.read())
        try state.cells.restore(from: &reader)
        for place in 0..<paddingBytes / 8 where try reader.read() != state.chain &+ UInt64(place) {
            referee.report("replica \(replica) is handed a snapshot that is not what was written")
        }
    }
    func endRestore() {
        restores += 1
        isRestoring = false
        ledger.restored(count: count, chain: chain, by: replica)
    }
}
