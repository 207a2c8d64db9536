// What the threads that execute are given.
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
        case digest
    }
    var work = Work.batch
    var payload = UnsafeRawBufferPointer(start: nil, count: 0)
    var count = 0
    var stride = 0
    /// What the state machine is asked, for the report of a crash or a stall.
    var call: MachineCall
    var timestamp: UInt64 = 0
    /// How many commands of its slot come before it.
    var index: UInt32 = 0
    var version = 1
    var isOwn = false
    /// Somebody waits for its replies.
    var isWanted = false

    var slot: UInt64 { call.slot }
    var isReads: Bool { if case .reads = work { true } else { false } }
    var isDigest: Bool { if case .digest = work { true } else { false } }

    /// Some of its commands, which lie at `bytes`.
    func commands(_ bytes: UnsafeRawBufferPointer, count: Int) -> CommandBatch {
        CommandBatch(
            payload: bytes, count: count, stride: stride, slot: slot, timestamp: timestamp, isOwn: isOwn,
            version: version)
    }
    /// Bytes that the command at an offset takes: it was found there when the commands were routed. The last one's padding may be missing.
    @inline(__always)
    func footprint(at offset: Int) -> Int {
        if stride > 0 { return stride }
        let length = payload.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
        return min(commandFootprint(Int(UInt32(littleEndian: length))), payload.count &- offset)
    }
}
