// Client ports over one gateway, with the reactor's part done by hand.
import Testing
import Trireme
import TriremeCore
import TriremeRuntime

/// Takes out what the clients have filled and executes it: the reply to a command is the command.
final class HandReactor {
    let pool: BufferPool
    let gateway: ClientGateway
    private(set) var now: UInt64 = 0

    init(own: Int = 64, windowBatches: Int = 8, wake: @escaping @Sendable () -> Void = {}, clock: (() -> UInt64)? = nil)
    {
        pool = BufferPool(batchBytes: 4_096, own: own, receive: 4, reserve: 4)
        gateway = ClientGateway(pool: pool, windowBatches: windowBatches, wake: wake, clock: clock)
    }

    func take(mustSeal: Bool = true) -> Submission? {
        now += 1
        return gateway.poll(now: now, mustSeal: mustSeal, pool: pool)
    }
    func execute(_ batch: Submission) {
        // Replies have headers, also where the commands had none.
        var replies: [UInt8] = []
        for command in commands(of: batch) {
            replies += withUnsafeBytes(of: UInt32(command.count).littleEndian) { Array($0) } + command
            while replies.count % 4 > 0 { replies.append(0) }
        }
        replies.withUnsafeBytes { gateway.executed(count: batch.count, replies: $0, at: .none) }
    }
    func commands(of batch: Submission) -> [[UInt8]] {
        let view = CommandBatch(
            payload: UnsafeRawBufferPointer(start: pool.payload(batch.buffer), count: batch.payloadBytes),
            count: batch.count, stride: batch.stride, slot: 1, timestamp: 0, isOwn: true)
        var commands = view.commands
        var all: [[UInt8]] = []
        while let command = commands.next() { all.append(command.withUnsafeBytes { Array($0) }) }
        return all
    }
    func free(_ batch: Submission) { _ = pool.drop(batch.buffer, .filling) }
    /// A turn that executes all there is at once.
    func turn() {
        while let batch = take() {
            execute(batch)
            free(batch)
        }
        gateway.turnEnded()
    }
}

func append(_ command: UInt64, to port: ClientPort) -> Bool { withUnsafeBytes(of: command) { port.append($0) } }
func drain(_ port: ClientPort) -> [UInt64] {
    var replies: [UInt64] = []
    _ = port.drain(limit: .max) { replies.append($0.reply?.loadUnaligned(as: UInt64.self) ?? .max) }
    return replies
}
/// Commands of one length have no headers.
private func laidOut(_ commands: [UInt64]) -> [UInt8] {
    commands.flatMap { command in withUnsafeBytes(of: command) { Array($0) } }
}

@Suite struct ClientBufferTests {
    private let reactor = HandReactor()
    private let idle: ClientPort
    private let busy: ClientPort
    init() throws {
        idle = try #require(reactor.gateway.makePort(capacity: 64))
        busy = try #require(reactor.gateway.makePort(capacity: 64))
    }

    /// The idle client submits one command, whose buffer is sealed, executed, and lent to the busy one, which puts these commands into it.
    private func lendOn(_ commands: UInt64...) throws {
        _ = reactor.take()
        #expect(append(1, to: idle))
        let sealed = try #require(reactor.take())
        reactor.execute(sealed)
        // The idle one has all that it may have, so that what comes free is the other one's.
        #expect(reactor.take() == nil)
        reactor.free(sealed)
        for _ in 0..<16 {
            for command in commands { #expect(append(command, to: busy)) }
            let memory = UnsafeRawBufferPointer(start: reactor.pool.payload(sealed.buffer), count: commands.count * 8)
            if Array(memory) == laidOut(commands) { return }
            reactor.execute(try #require(reactor.take()))
            _ = drain(busy)
        }
        Issue.record("the buffer is lent to nobody")
    }

    @Test func whoComesBackWritesIntoNobodyElsesBuffer() throws {
        try lendOn(8, 9)
        #expect(append(2, to: idle))
        reactor.turn()
        #expect(drain(busy) == [8, 9] && drain(idle) == [1, 2])
    }

    /// The same where the two buffers look alike: one command of the same length in each.
    @Test func whoComesBackSealsNobodyElsesBuffer() throws {
        try lendOn(8)
        #expect(append(2, to: idle))
        #expect(append(9, to: busy))
        reactor.turn()
        #expect(drain(busy) == [8, 9] && drain(idle) == [1, 2])
    }

    @Test func aClientThatGoesTakesNobodyElsesBuffer() throws {
        try lendOn(8)
        idle.leave()
        reactor.turn()
        #expect(drain(busy) == [8])
    }

    /// Every client gets on beside many idle ones, which keep what they need to begin at once and no more.
    @Test func moreClientsThanBuffersToSpare() throws {
        var settings = EngineSettings(
            core: CoreConfiguration(quorums: try Quorums.standard(members: 3), me: ReplicaID(0)), retainedBatches: 0)
        settings.clients = ClientGateway.ports
        let reactor = HandReactor(own: settings.ownBuffers, windowBatches: settings.windowBatches)
        var ports: [ClientPort] = []
        for _ in 0..<ClientGateway.ports { ports.append(try #require(reactor.gateway.makePort(capacity: 64))) }
        reactor.turn()
        for round in 0..<20 as Range<UInt64> {
            for (number, port) in ports.enumerated() {
                let command = UInt64(number) << 32 | round
                try #require(append(command, to: port), "client \(number) finds no room in round \(round)")
                reactor.turn()
                #expect(drain(port) == [command])
            }
        }
        for port in ports { port.leave() }
        reactor.turn()
        #expect(reactor.pool.freeCount(.own) == settings.ownBuffers)
    }
}

@Suite struct ClientReplyTests {
    /// A reply that takes more than half of the ring finds no place in one piece where the ring's end is near.
    @Test func largeRepliesArrive() throws {
        let reactor = HandReactor()
        let port = try #require(reactor.gateway.makePort(capacity: 64, replyBytes: 1_024))
        _ = reactor.take()
        // The last one is longer than the ring.
        for (number, length) in [600, 600, 8, 700, 600, 500, 3_000].enumerated() {
            let command = [UInt8](repeating: UInt8(number), count: length)
            #expect(command.withUnsafeBytes { port.append($0) })
            reactor.turn()
            var replies: [[UInt8]] = []
            _ = port.drain(limit: .max) { replies.append($0.reply.map(Array.init) ?? []) }
            #expect(replies == [command])
        }
    }

    /// Replies that nobody takes: no more batches are taken from that client than were under way, and none is lost.
    @Test func whoTakesNoRepliesGetsNoMoreOfThem() throws {
        let reactor = HandReactor()
        let slow = try #require(reactor.gateway.makePort(capacity: 4_096, replyBytes: 1_024))
        let other = try #require(reactor.gateway.makePort(capacity: 64))
        _ = reactor.take()
        var sent: UInt64 = 0
        for _ in 0..<10_000 {
            if append(sent, to: slow) { sent += 1 }
            if sent % 100 == 0 { reactor.turn() }
        }
        // Its 8 buffers are full, and what one batch of 496 commands brought fills the ring and waits behind it.
        #expect(sent < 496 * (8 + 2))
        #expect(append(7, to: other))
        reactor.turn()
        #expect(drain(other) == [7])
        var replies: [UInt64] = []
        for _ in 0..<1_000 where replies.count < Int(sent) {
            replies += drain(slow)
            reactor.turn()
        }
        #expect(replies == Array(0..<sent))
        #expect(append(sent, to: slow))
        reactor.turn()
        #expect(drain(slow) == [sent])
    }
}

@Suite struct ClientOrderTests {
    /// One client always has a full buffer; another one's command waits no longer than its bound, as the engine sees it.
    @Test func aPartialBatchWaitsNoLongerThanItsBound() throws {
        let reactor = HandReactor()
        let busy = try #require(reactor.gateway.makePort(capacity: 1 << 20))
        let calm = try #require(reactor.gateway.makePort(capacity: 64))
        _ = reactor.take()
        #expect(append(7, to: calm))
        let bound: UInt64 = 300
        for turn in 0..<3 * bound {
            for number in 0..<1_000 as Range<UInt64> where !append(number, to: busy) { break }
            // A batch of the busy one is always under way, so that only time lets a partial one go.
            let isDue = reactor.gateway.pendingSince.map { reactor.now - $0 >= bound } ?? false
            let batch = try #require(reactor.take(mustSeal: isDue))
            reactor.execute(batch)
            reactor.free(batch)
            _ = drain(busy)
            guard drain(calm).isEmpty else { return #expect(turn <= bound + 5) }
        }
        Issue.record("it waits for ever")
    }
}

@Suite struct ClientRefusalTests {
    private let reactor = HandReactor()

    /// What is under way is answered first, what was not sealed is refused in its turn, and nothing more is taken.
    @Test func aFullDiskIsToldOf() throws {
        var client = Client(
            port: try #require(reactor.gateway.makePort(capacity: 8)), capacity: 8, largestCommandBytes: 1_000)
        _ = reactor.take()
        try [1].withUnsafeBytes { try client.submit($0, tag: 1) }
        let sealed = try #require(reactor.take())
        try [2].withUnsafeBytes { try client.submit($0, tag: 2) }
        reactor.gateway.tell(diskIsFull: true)
        #expect(code { try [3].withUnsafeBytes { try client.submit($0, tag: 3) } } == .diskFull)
        #expect(code { try [3].withUnsafeBytes { try client.submitWaiting($0, tag: 3) { _, _ in } } } == .diskFull)
        var executed: [UInt64] = []
        var refused: [UInt64] = []
        client.poll(refused: { refused.append($0) }, { tag, _ in executed.append(tag) })
        #expect(executed == [] && refused == [])
        reactor.execute(sealed)
        reactor.free(sealed)
        reactor.gateway.tell(diskIsFull: true)
        client.poll(refused: { refused.append($0) }, { tag, _ in executed.append(tag) })
        #expect(executed == [1] && refused == [2])
        // Who comes meanwhile hears so as well.
        let late = try #require(reactor.gateway.makePort(capacity: 8))
        reactor.gateway.tell(diskIsFull: true)
        #expect(late.refusal == .diskFull)
        reactor.gateway.tell(diskIsFull: false)
        #expect(late.refusal == nil)
        try [4].withUnsafeBytes { try client.submit($0, tag: 4) }
        reactor.turn()
        client.poll { tag, _ in executed.append(tag) }
        #expect(executed == [1, 4])
    }

    private func code(_ body: () throws -> Void) -> TriremeError.Code? {
        do { try body() } catch { return (error as? TriremeError)?.code }
        return nil
    }
}
