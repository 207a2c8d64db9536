// What the threads that execute are given.
import CTrireme
import TriremeRuntime
import TriremeStateMachine

/// A batch, or something to do at its place between two batches.
struct ExecutionJob {
    enum Work {
        case batch
        /// Laid out and routed as a batch is.
        case reads
        /// Of the state after the batches before it.
        case beginSnapshot
        case continueSnapshot(partition: Int, budgetBytes: Int)
        case endSnapshot
        /// Of the state after the batches before it.
        case digest(number: UInt64)
        case tidy
    }
    var work = Work.batch
    var payload = UnsafeRawBufferPointer(start: nil, count: 0)
    var count = 0
    var stride = 0
    /// What the state machine is asked, for the report of a crash or a stall.
    var call: MachineCall
    var timestamp: UInt64 = 0
    var origins = CommandOrigins()
    var version = 1
    var isOwn = false
    /// A client waits for its replies, or a session keeps them.
    var isWanted = false
    var excess: ReplyExcess = .charge(shortBytes: ReplyBudget.shortBytes)
    var remote: ReadBatch.Remote?
    var isRemote: Bool { remote != nil }
    /// Whether the cluster version has timers.
    var firesTimers = false
    /// Whether the cluster version has holds.
    var takesHolds = false
    /// Whether the cluster version lets a typed service say what the feed of commands gets.
    var takesSubstitutes = false
    /// `nil` for a plain batch with which no session ends.
    var judged: Unmanaged<JudgedBatch>?

    var slot: UInt64 { call.slot }
    /// That of the ordered batch's first command.
    var position: OrderPosition { OrderPosition(slot: slot, index: origins.firstIndex) }
    var endsSessions: Bool { judged?._withUnsafeGuaranteedRef { !$0.expired.isEmpty || !$0.closed.isEmpty } ?? false }
    var isReads: Bool { if case .reads = work { true } else { false } }
    var isDigest: Bool { if case .digest = work { true } else { false } }

    /// Some of its commands, which lie at `bytes`.
    func commands(_ bytes: UnsafeRawBufferPointer, count: Int, origins: CommandOrigins) -> CommandBatch {
        CommandBatch(
            payload: bytes, count: count, stride: stride, slot: slot, timestamp: timestamp, isOwn: isOwn,
            version: version, origins: origins)
    }

    /// Gives `call` these commands or reads as one batch. Remote reads come one by one, so that a crash names the read that has caused it.
    @inline(__always)
    func forEachCall(
        _ bytes: UnsafeRawBufferPointer, count: Int, origins: CommandOrigins, _ record: CallRecord,
        _ call: (borrowing CommandBatch) -> Void
    ) {
        let note = isRemote ? trm_reads_note() : nil
        var (rest, done) = (bytes, 0)
        repeat {
            var (part, taken) = (rest, count)
            if let note {
                let length = Int(UInt32(littleEndian: rest.loadUnaligned(as: UInt32.self)))
                (part, taken) = (UnsafeRawBufferPointer(rebasing: rest.prefix(commandFootprint(length))), 1)
                (note.pointee.bytes, note.pointee.count) = (
                    rest.baseAddress?.advanced(by: CommandLayout.headerBytes), length
                )
                record.note(read: note.pointee.bytes, count: length)
                rest = UnsafeRawBufferPointer(rebasing: rest[part.count...])
            }
            call(commands(part, count: taken, origins: done == 0 ? origins : origins.dropFirst(done)))
            done += taken
        } while done < count
        note?.pointee.bytes = nil
    }

    /// Whether the client of this one remote read has left. Routing must not ask, since all workers need the same routes.
    @inline(__always)
    func isWithdrawn(_ read: borrowing CommandBatch) -> Bool {
        guard let remote else { return false }
        let number = remote.firstNumber + UInt64(read.origins.index(of: 0))
        return remote.withdrawn._withUnsafeGuaranteedRef { $0.contains(number) }
    }

    private var moment: Moment { Moment(timestamp: timestamp, slot: slot, index: origins.firstIndex, version: version) }
    /// What each partition does before a batch, whether or not that has commands for it ◆. Returns whether a timer has fired.
    @inline(__always)
    func begin(_ machine: AnyStateMachine, _ record: CallRecord, events: inout EventWriter) -> Bool {
        let isDue = firesTimers && machine.nextTimer <= timestamp
        events.cause = .beforeBatch
        if isDue {
            // Each portion is a call of its own, so that many timers do not look like one call that hangs.
            while fireSome(machine, record, events: &events) {}
            if machine.nextTimer <= timestamp {
                record.during(.fire, within: call) { machine.fire(at: moment, events: &events) }
            }
        }
        guard let judged = judged?.takeUnretainedValue() else { return isDue }
        for session in judged.expired {
            record.during(.sessionEnded, within: call) {
                machine.sessionEnded(session, reason: .expired, at: moment, events: &events)
            }
        }
        return isDue
    }
    /// Fires some timers ahead of ``begin(_:_:events:)``, with the same result. Returns whether more are left.
    @inline(never)
    func fireSome(_ machine: AnyStateMachine, _ record: CallRecord, events: inout EventWriter) -> Bool {
        guard firesTimers else { return false }
        var hasMore: Bool = false
        events.cause = .beforeBatch
        record.during(.fire, within: call) { hasMore = machine.fireSome(at: moment, events: &events) }
        if hasMore { machine.timerPortions.add(1, ordering: .relaxed) }
        return hasMore
    }
    /// What each partition does after a batch.
    @inline(__always)
    func end(_ machine: AnyStateMachine, _ record: CallRecord, events: inout EventWriter) {
        guard let judged = judged?.takeUnretainedValue() else { return }
        events.cause = .afterBatch
        for session in judged.closed {
            record.during(.sessionEnded, within: call) {
                machine.sessionEnded(session, reason: .closed, at: moment, events: &events)
            }
        }
    }

    /// As ``footprint(at:)``, where a wrong length may have led to the end of the payload.
    func checkedFootprint(at offset: Int) -> Int {
        stride > 0 || payload.count - offset >= CommandLayout.headerBytes ? footprint(at: offset) : 0
    }
    /// Bytes that the command at an offset takes: it was found there when the commands were routed. The last one's padding may be missing.
    @inline(__always)
    func footprint(at offset: Int) -> Int {
        if stride > 0 { return stride }
        let length = payload.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
        return min(commandFootprint(Int(UInt32(littleEndian: length))), payload.count &- offset)
    }
}
