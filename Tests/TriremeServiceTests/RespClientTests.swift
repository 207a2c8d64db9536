// When the reactor wakes an event loop, and what a loop gets from a replica without a free port.
import Synchronization
import Testing
import TriremeRESP
import TriremeRuntime

@Suite struct RespClientTests {
    private final class Count: Sendable { let value = Atomic(0) }
    private let pool = BufferPool(batchBytes: 4_096, own: 16, receive: 0, reserve: 0)
    private let gateway: ClientGateway
    private let clients: ReplicaClients
    init() {
        gateway = ClientGateway(pool: pool, windowBatches: 4) {}
        clients = ReplicaClients(gateway, commandBytesMaximum: 1_000, queryBytesMaximum: 1_000, copies: 1...1)
    }

    @Test func aLoopIsWokenForOutcomesAndNotForFreeBuffers() throws {
        let wakeUps = Count()
        let client = clients.makeClient(copies: 0) { wakeUps.value.add(1, ordering: .relaxed) }
        gateway.turnEnded()
        #expect([1].withUnsafeBytes { client.submit($0, tag: 7) } == nil)
        let batch = try #require(gateway.poll(now: 1, mustSeal: true, pool: pool))
        gateway.turnEnded()
        let before = wakeUps.value.load(ordering: .relaxed)
        gateway.executed(count: batch.count, replies: UnsafeRawBufferPointer(start: nil, count: 0), at: .none)
        gateway.turnEnded()
        let after = wakeUps.value.load(ordering: .relaxed)
        var tags: [UInt64] = []
        client.collect { tag, _ in tags.append(tag) }
        #expect(before == 0 && after == 1 && tags == [7])
    }

    @Test func aLoopWithoutAPortIsRefused() {
        for _ in 0..<ClientGateway.ports { _ = gateway.makePort(capacity: 1, replyBytes: 64) }
        let client = clients.makeClient(copies: 0) {}
        #expect([1].withUnsafeBytes { client.submit($0, tag: 7) } == .ended)
    }
}
