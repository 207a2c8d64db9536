// A client and the reactor wake each other only for what the other one can use.
import CTrireme
import Synchronization
import Testing
import TriremeRuntime

@Suite struct ClientWakeUpTests {
    private final class Count: Sendable { let value = Atomic(0) }

    @Test func commandsBehindAFullBufferDoNotWakeTheReactor() throws {
        let count = Count()
        let reactor = HandReactor { count.value.add(1, ordering: .relaxed) }
        let port = try #require(reactor.gateway.makePort(capacity: 4_096))
        reactor.turn()
        func wakeUps(forBytes bytes: Int) -> Int {
            count.value.store(0, ordering: .relaxed)
            let taken = [UInt8](repeating: 1, count: bytes).withUnsafeBytes { port.append($0, each: 8) }
            #expect(taken == bytes / 8)
            return count.value.load(ordering: .relaxed)
        }
        let whole = reactor.pool.payloadBytes
        #expect([8, whole - 8, whole, 8].map(wakeUps) == [1, 1, 0, 0])
        for _ in 0..<2 { #expect(reactor.take(mustSeal: false) != nil) }
        #expect(reactor.gateway.hasWork, "the reactor finds the last command before it sleeps")
        #expect(reactor.take()?.count == 1)
        #expect(wakeUps(forBytes: 8) == 1)
    }

    @Test(arguments: [false, true]) func aFreeBufferIsReportedOnlyToASubscriber(subscribes: Bool) throws {
        let count = Count()
        let reactor = HandReactor()
        let port = try #require(
            reactor.gateway.makePort(capacity: 64, wantsBuffers: !subscribes) { count.value.add(1, ordering: .relaxed) }
        )
        port.subscribe(toBuffers: subscribes)
        reactor.turn()
        #expect(count.value.load(ordering: .relaxed) == (subscribes ? 1 : 0))
    }

    /// The client's wake-up does nothing while the reactor is awake, so the reactor has to look before it sleeps.
    @Test func roomForWaitingRepliesKeepsTheReactorAwake() throws {
        let reactor = HandReactor()
        let port = try #require(reactor.gateway.makePort(capacity: 64, replyBytes: 64))
        reactor.turn()
        for command in 0..<8 as Range<UInt64> { #expect(append(command, to: port)) }
        reactor.turn()
        #expect(!reactor.gateway.hasRepliesToMove)
        var replies = drain(port)
        #expect(replies.count < 8 && reactor.gateway.hasRepliesToMove)
        reactor.turn()
        #expect(!reactor.gateway.hasRepliesToMove)
        replies += drain(port)
        #expect(replies == Array(0..<8))
    }

    @Test func aClientWaitsUntilItsLastOutcomeIsInTheRing() throws {
        let reactor = HandReactor()
        let port = try #require(reactor.gateway.makePort(capacity: 64, replyBytes: 64))
        reactor.turn()
        var waits = [reactor.gateway.hasWaitingClients]
        for command in 0..<8 as Range<UInt64> { #expect(append(command, to: port)) }
        waits.append(reactor.gateway.hasWaitingClients)
        let batch = try #require(reactor.take())
        waits.append(reactor.gateway.hasWaitingClients)
        reactor.execute(batch)
        waits.append(reactor.gateway.hasWaitingClients)
        _ = drain(port)
        reactor.turn()
        #expect(waits + [reactor.gateway.hasWaitingClients] == [false, true, true, true, false])
    }

    @Test func aReplyThatComesAfterItsTagWasGivenUpIsIgnored() throws {
        let reactor = HandReactor()
        var client = PortClient(port: try #require(reactor.gateway.makePort(capacity: 4)), capacity: 4)
        defer { client.leave() }
        reactor.turn()
        for tag in 0..<3 as Range<UInt64> { #expect(withUnsafeBytes(of: tag) { client.submit($0, tag: tag) } == nil) }
        client.port.abandon()
        var unknown: [UInt64] = []
        client.collect(limit: 1) { if case .unknown = $1 { unknown.append($0) } }
        reactor.turn()
        client.collect { if case .unknown = $1 { unknown.append($0) } }
        #expect(unknown == [0, 1, 2])
    }

    /// A client looks twice before each sleep, and once when its time is up.
    @Test func anEmptyBufferDoesNotWakeAClientThatWaitsForReplies() throws {
        let reactor = HandReactor()
        let port = try #require(reactor.gateway.makePort(capacity: 64))
        var looks = 0
        _ = port.sleep(until: trm_monotonic_nanoseconds() + 100_000_000, wantsBuffer: false) {
            looks += 1
            if looks == 2 { reactor.turn() }
            return false
        }
        #expect(looks <= 3)
    }
}
