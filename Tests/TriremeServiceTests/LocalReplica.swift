// The real gateway and ports under a thread that plays the reactor: it executes each batch as it comes, without order, log or network.
import Foundation
import Synchronization
import Trireme
import TriremeCore
import TriremeKeyValue
import TriremeRESP
import TriremeRuntime

/// This reactor answers no reads, so they go as commands.
struct ReadsAsCommands: RespClientProvider {
    private final class Client: RespClient {
        let base: any RespClient
        init(_ base: any RespClient) { self.base = base }
        func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) -> CommandOutcome.Refusal? {
            base.submit(command, tag: tag)
        }
        func submit(_ command: UnsafeRawBufferPointer, _ envelope: Envelope, tag: UInt64) -> CommandOutcome.Refusal? {
            base.submit(command, envelope, tag: tag)
        }
        func read(_ query: UnsafeRawBufferPointer, mode: ReadMode, tag: UInt64) -> CommandOutcome.Refusal? {
            base.submit(query, tag: tag)
        }
        func collect(_ body: (UInt64, CommandOutcome) -> Void) { base.collect(body) }
    }
    let base: ReplicaClients
    var commandBytesMaximum: Int { base.commandBytesMaximum }
    var queryBytesMaximum: Int { base.queryBytesMaximum }
    var copies: ClosedRange<Int> { base.copies }
    func makeClient(copies: Int, onOutcomes: @escaping @Sendable () -> Void) -> any RespClient {
        Client(base.makeClient(copies: copies, onOutcomes: onOutcomes))
    }
}

final class LocalReplica: @unchecked Sendable {
    let clients: ReadsAsCommands
    private let pool: BufferPool
    private let gateway: ClientGateway
    private let machine = AnyStateMachine.make(KeyValueStore())
    private let wakeUp = DispatchSemaphore(value: 0)
    private let ended = DispatchSemaphore(value: 0)
    private let state = Mutex((isPaused: false, isStopping: false, pendingCommands: 0))

    /// - Parameter buffers: batches that may be filled or wait at a time; the gateway keeps one of them.
    init(batchBytes: Int = Limits.batchBytesMaximum, buffers: Int = 32) {
        pool = BufferPool(batchBytes: batchBytes, own: buffers, receive: 0, reserve: 0)
        gateway = ClientGateway(pool: pool, windowBatches: 8) { [wakeUp] in wakeUp.signal() }
        let bytes = batchBytes - Limits.headerBytes - 8
        clients = ReadsAsCommands(
            base: ReplicaClients(gateway, commandBytesMaximum: bytes, queryBytesMaximum: bytes, copies: 1...1))
        Thread.detachNewThread { self.run() }
    }

    /// Commands that are sealed and wait to be executed.
    var pendingCommands: Int { state.withLock { $0.pendingCommands } }
    /// Stops executing (and starts again), as a replica does that cannot reach the others.
    func pause(_ isPaused: Bool) { state.withLock { $0.isPaused = isPaused } }
    /// What has not been executed has an unknown outcome. Called once.
    func stop() {
        state.withLock { $0.isStopping = true }
        ended.wait()
    }

    private func run() {
        var replies = ReplyWriter()
        var sealed: [Submission] = []
        var slot: UInt64 = 0
        while !state.withLock({ $0.isStopping }) {
            while let batch = gateway.poll(now: 0, mustSeal: true, pool: pool) { sealed.append(batch) }
            while !sealed.isEmpty, !state.withLock({ $0.isPaused }) {
                slot += 1
                execute(sealed.removeFirst(), slot: slot, &replies)
            }
            state.withLock { $0.pendingCommands = sealed.reduce(0) { $0 + $1.count } }
            gateway.turnEnded()
            _ = wakeUp.wait(timeout: .now() + .milliseconds(1))
        }
        gateway.shut()
        ended.signal()
    }

    private func execute(_ sealed: Submission, slot: UInt64, _ replies: inout ReplyWriter) {
        replies.removeAll()
        replies.beginBatch(count: sealed.count, isWanted: true)
        let payload = UnsafeRawBufferPointer(start: pool.payload(sealed.buffer), count: sealed.payloadBytes)
        let batch = CommandBatch(
            payload: payload, count: sealed.count, stride: sealed.stride, slot: slot,
            timestamp: UInt64(Date().timeIntervalSince1970 * 1e6), isOwn: true, version: machine.newestVersion)
        machine.apply(batch, replies: &replies)
        _ = replies.endBatch()
        replies.withBytes { gateway.executed(count: sealed.count, replies: $0, at: .none) }
        _ = pool.drop(sealed.buffer, .filling)
    }
}
