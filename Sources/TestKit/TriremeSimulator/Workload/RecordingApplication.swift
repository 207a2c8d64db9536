// The state machine of a simulated replica: a hash chained over all that it executes, checked at every step.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

package final class RecordingApplication: Application {
    package let replica: ReplicaID
    package let incarnation: Int
    private let ledger: Ledger
    private let referee: Referee
    private let trace: Trace?
    /// Bytes that a snapshot has beyond its numbers, so that it spans pages and may be torn.
    private let paddingBytes: Int
    package private(set) var count = 0
    package private(set) var chain: UInt64 = 0
    private var registers = Registers()
    /// Takes the replies to own batches.
    var sink: (any ReplySink)?
    /// Commands executed so far: the number of the next one.
    private var executedCommands = 0
    private var outputs: [UInt64] = []
    /// The place of the next command, if that is in the same slot as the last.
    private var nextPlace = OrderPosition.none
    /// The place of the last batch's first command.
    private(set) var place = OrderPosition.none
    private var isRestoring = false
    /// The reads that were answered since ``takeAnsweredReads()``.
    private var answeredReads: [Int] = []
    /// Bytes of a snapshot before its padding.
    private static let stateBytes = 24 + 8 * Registers.count
    package private(set) var snapshots = 0
    package private(set) var restores = 0
    /// The snapshot that is being written, and how much of it is; the one that is being read.
    private var writing: [UInt8] = []
    private var written = 0
    private var reading: [UInt8] = []

    package init(
        replica: ReplicaID, incarnation: Int, ledger: Ledger, referee: Referee, paddingBytes: Int, trace: Trace? = nil
    ) {
        self.replica = replica
        self.incarnation = incarnation
        self.ledger = ledger
        self.referee = referee
        self.paddingBytes = paddingBytes
        self.trace = trace
    }
    /// A part of the state that no command explains. Snapshots carry it, and only the digest shows it.
    private(set) var isChanged = false
    var changesWithNextBatch = false
    private static let changedBit: UInt64 = 1 << 63
    package var stateDigest: UInt64 { isChanged ? ~chain : chain }
    private var version: UInt16 = 1
    package func use(version: UInt16) { self.version = version }

    package func apply(
        _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
    ) {
        let bytes = UnsafeRawBufferPointer(start: payload, count: Int(batch.payloadBytes))
        let replies = record(batch, bytes, slot: slot, timestamp: timestamp, isOwn: isOwn)
        // The gateway traps on a batch that it does not expect, which would hide the checkers' finding.
        guard referee.violation == nil else { return }
        replies?.withUnsafeBytes { sink?.executed(count: outputs.count, replies: $0, at: place) }
    }
    /// Returns the replies to an own batch of a plain client. A caller's batch goes into the hash, and its commands do not count here.
    func record(
        _ batch: BatchDescriptor, _ bytes: UnsafeRawBufferPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
    ) -> [UInt8]? {
        referee.demand(!batch.isEmpty, "replica \(replica) hands empty batch \(batch.name) to its state machine")
        place = OrderPosition(slot: slot, index: slot == nextPlace.slot ? nextPlace.index : 0)
        let isPlain = !ledger.isOfCallers(batch, bytes)
        nextPlace = OrderPosition(slot: slot, index: place.index + (isPlain ? batch.count : 0))
        chain = mixed(chain, hashed(bytes, seed: batch.digest))
        chain = mixed(chain, slot &* 31 &+ timestamp)
        // What a later version does differently.
        if version > 1 { chain = mixed(chain, UInt64(version)) }
        ledger.executed(
            batch, bytes, slot: slot, timestamp: timestamp, chain: chain, count: count, by: replica)
        count += 1
        if exchange(&changesWithNextBatch, with: false) { isChanged = true }
        guard isPlain else { return nil }
        outputs.removeAll(keepingCapacity: true)
        _ = CommandBook.forEach(bytes, count: Int(batch.count), stride: Int(batch.stride)) { command in
            guard command.count >= 8 else { return outputs.append(0) }
            outputs.append(registers.execute(command.loadUnaligned(as: UInt64.self)))
        }
        let first = executedCommands
        executedCommands += outputs.count
        ledger.commands.checkOwner(
            bytes, batch: batch, isOwn: isOwn, by: replica, incarnation: incarnation, referee: referee)
        return isOwn ? replies(slot: slot, first: first) : nil
    }
    /// The outputs of the last batch, as the gateway takes them. `first` is the number of its first command.
    private func replies(slot: UInt64, first: Int) -> [UInt8] {
        withUnsafeTemporaryAllocation(byteCount: outputs.count * CommandReply.footprint, alignment: 8) { replies in
            for (i, output) in outputs.enumerated() {
                CommandReply(output: output, slot: slot, number: first + i, item: count - 1)
                    .write(to: replies.baseAddress! + i * CommandReply.footprint)
            }
            return Array(replies)
        }
    }

    package func skipOwn(batches count: Int) { sink?.skipped(batches: count) }

    // MARK: Reads

    package func answer(_ reads: ReadBatch, to sink: any AnswerSink) {
        let (replies, expiresAt) = answers(to: reads)
        replies.withUnsafeBytes { sink.answered(replies: $0, expiresAt: expiresAt) }
    }
    func answers(to reads: ReadBatch) -> (replies: [UInt8], expiresAt: UInt64) {
        var (replies, expiresAt) = ([UInt8](), UInt64.max)
        let isWhole = CommandBook.forEach(reads.payload, count: reads.count, stride: 0) { bytes in
            let query = ReadQuery(bytes) ?? ReadQuery(id: -1, leaseMicroseconds: 0)
            var answer = ReadAnswer(id: query.id)
            (answer.batches, answer.commands, answer.chain) = (count, executedCommands, chain)
            (answer.timestamp, answer.expiresAt) = (reads.timestamp, query.expiry(after: reads.timestamp))
            answer.isPartial = isRestoring
            answer.append(to: &replies)
            expiresAt = min(expiresAt, answer.expiresAt)
            answeredReads.append(query.id)
        }
        referee.demand(isWhole, "replica \(replica) hands over reads whose bytes are not their queries")
        return (replies, expiresAt)
    }
    func takeAnsweredReads() -> [Int] { exchange(&answeredReads, with: []) }

    // MARK: Snapshots

    /// Numbers, registers and padding as they were when the snapshot began.
    package func beginSnapshot() {
        snapshots += 1
        written = 0
        writing = bytes
    }
    package func continueSnapshot(
        into memory: UnsafeMutableRawBufferPointer
    ) -> (bytes: Int, isFinished: Bool) {
        // Now and then less than there is room for.
        let bytes = min(memory.count, writing.count - written, 1 + Int(mixed(chain, UInt64(written)) % 6_000))
        memory.copyBytes(from: writing[written..<written + bytes])
        written += bytes
        return (bytes, written == writing.count)
    }
    package func endSnapshot() {
        // In the middle too: a full disk has no room for the rest.
        writing = []
        written = 0
    }
    package var snapshotBacklogBytes: Int { 0 }

    package func beginRestore() { (reading, isRestoring, nextPlace) = ([], true, .none) }
    package func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) {
        reading.append(contentsOf: piece)
        guard isLast else { return }
        restores += 1
        isRestoring = false
        guard reading.count == Self.stateBytes + paddingBytes else {
            referee.report(
                "replica \(replica) is handed a snapshot of \(reading.count) bytes; it wrote \(Self.stateBytes + paddingBytes)"
            )
            return
        }
        reading.withUnsafeBytes { bytes in
            let first = bytes.loadUnaligned(as: UInt64.self)
            (count, isChanged) = (Int(first & ~Self.changedBit), first & Self.changedBit != 0)
            chain = bytes.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
            executedCommands = Int(truncatingIfNeeded: bytes.loadUnaligned(fromByteOffset: 16, as: UInt64.self))
            for i in 0..<Registers.count {
                registers.values[i] = bytes.loadUnaligned(fromByteOffset: 24 + 8 * i, as: UInt64.self)
            }
        }
        guard reading == bytes else {
            referee.report("replica \(replica) is handed a snapshot that is not what was written")
            return
        }
        reading = []
        ledger.restored(count: count, chain: chain, by: replica)
    }
    package var snapshotBytes: Int { Self.stateBytes + paddingBytes }
    /// The whole state as a snapshot holds it.
    private var bytes: [UInt8] {
        var result = [UInt8](repeating: 0, count: Self.stateBytes)
        result.withUnsafeMutableBytes {
            $0.storeBytes(of: UInt64(count) | (isChanged ? Self.changedBit : 0), as: UInt64.self)
            $0.storeBytes(of: chain, toByteOffset: 8, as: UInt64.self)
            $0.storeBytes(of: UInt64(executedCommands), toByteOffset: 16, as: UInt64.self)
            for (i, value) in registers.values.enumerated() {
                $0.storeBytes(of: value, toByteOffset: 24 + 8 * i, as: UInt64.self)
            }
        }
        for i in 0..<paddingBytes { result.append(Self.padding(chain, i)) }
        return result
    }
    private static func padding(_ chain: UInt64, _ i: Int) -> UInt8 {
        UInt8(truncatingIfNeeded: (chain >> UInt64(i & 7 * 8)) &+ UInt64(i))
    }
}
