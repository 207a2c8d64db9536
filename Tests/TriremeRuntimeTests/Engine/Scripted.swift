// The network and the services that engine tests script.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine
import TriremeTransport

/// What a scripted network is told to bring, and what was sent through it.
final class Scripted {
    var arrivals: [(inout Scripted.Empty) -> Arrival?] = []
    struct Empty { var buffers: [(UInt32, UnsafeMutableRawPointer)] = [] }
    var empty = Empty()
    var sentBatches: [BatchDescriptor] = []
    var leaving: [UInt32] = []
    var sentControl: [(kind: DatagramKind, body: [UInt8], to: ReplicaID?)] = []
    /// Control messages that still wait for the end of the turn.
    var unsent = 0
}
struct ScriptedNetwork: Network, ~Copyable {
    let script: Scripted
    mutating func provide(buffer: UInt32, at address: UnsafeMutableRawPointer) {
        script.empty.buffers.append((buffer, address))
    }
    mutating func takeBuffer() -> UInt32? { script.empty.buffers.popLast()?.0 }
    var wantsBuffers: Bool { false }
    var history: UInt64? = 0
    var lastHistory: UInt64 { 0 }
    mutating func multicast(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer) {
        script.unsent += 1
        script.sentControl.append((kind, Array(body), nil))
    }
    mutating func send(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, to: ReplicaID) {
        script.sentControl.append((kind, Array(body), to))
    }
    mutating func multicast(_ batch: BatchDescriptor, payload: UnsafeRawPointer, token: UInt32) {
        script.leaving.append(token)
    }
    mutating func send(_ batch: BatchDescriptor, payload: UnsafeRawPointer, to: ReplicaID, token: UInt32) {
        script.sentBatches.append(batch)
        script.leaving.append(token)
    }
    mutating func flush() { script.unsent = 0 }
    mutating func next() -> Arrival? {
        if !script.leaving.isEmpty { return .sent(token: script.leaving.removeFirst()) }
        guard !script.arrivals.isEmpty else { return nil }
        return script.arrivals.removeFirst()(&script.empty)
    }
}
class Nothing: NoState, Gateway {
    func apply(_ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool) {}
    override func execute(
        _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
    )
        -> Bool
    {
        apply(batch, payload: payload, slot: slot, timestamp: timestamp, isOwn: isOwn)
        return true
    }
    override func beginSnapshot() throws {}
    override func continueSnapshot(into memory: UnsafeMutableRawBufferPointer) throws -> (bytes: Int, isFinished: Bool)
    {
        UnsafeMutableRawBufferPointer(rebasing: memory[..<100]).initializeMemory(as: UInt8.self, repeating: 1)
        return (100, true)
    }
    override func answer(_ reads: ReadBatch, to sink: any AnswerSink) {}

    func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? { nil }
    var pendingSince: UInt64? { nil }
    var hasWork: Bool { false }
    var isFedByThreads: Bool { false }
    func turnEnded() {}
    func nextDue(now: UInt64) -> UInt64 { .max }
    func tell(diskIsFull: Bool) {}
    func tell(isStoppedByDamage: Bool) {}
    func tell(standstill: Standstill?) {}
    var readQueues: ReadQueues? { nil }
    func takesAnswers(_ queue: ReadQueue) -> Bool { true }
    func refuse(_ queue: ReadQueue, _ numbers: Range<UInt64>, _ refusal: CommandOutcome.Refusal) {}
    func answer(_ queue: ReadQueue, _ numbers: Range<UInt64>, replies: UnsafeRawBufferPointer, at place: OrderPosition)
    {}
}
/// A state of so many sevens, which takes some turns.
final class Sevens: Nothing {
    let bytes: Int
    private var given = 0
    init(_ bytes: Int) { self.bytes = bytes }
    override func beginSnapshot() throws { given = 0 }
    override func continueSnapshot(
        into memory: UnsafeMutableRawBufferPointer
    ) throws -> (bytes: Int, isFinished: Bool) {
        let count = min(memory.count, bytes - given)
        UnsafeMutableRawBufferPointer(rebasing: memory[..<count]).initializeMemory(as: UInt8.self, repeating: 7)
        given += count
        return (count, given == bytes)
    }
}
