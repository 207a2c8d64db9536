// Clients that write many commands before they read a reply: served up to a bound, and sent away where they never read.
import NIOCore
import NIOEmbedded
import Testing
import TriremeRESP

/// A socket whose other side reads when it is told to.
private final class FullSocket: ChannelOutboundHandler {
    typealias OutboundIn = ByteBuffer
    private let client: RespHarness.Client
    private var isFull = false
    private var context: ChannelHandlerContext?

    init(_ client: RespHarness.Client) throws {
        self.client = client
        try client.channel.pipeline.syncOperations.addHandler(self, position: .first)
    }
    func handlerAdded(context: ChannelHandlerContext) { self.context = context }
    func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }
    func flush(context: ChannelHandlerContext) { if !isFull { context.flush() } }

    func fill() {
        isFull = true
        tell()
    }
    /// Takes what waits, without being empty yet.
    func read() { context?.flush() }
    func drain() {
        isFull = false
        context?.flush()
        tell()
    }
    private func tell() {
        client.channel.isWritable = !isFull
        client.channel.pipeline.fireChannelWritabilityChanged()
    }
}

@Suite struct RespUnreadTests {
    private func connect(unreadBytes: Int = 64 << 20) throws -> (RespHarness.Client, FullSocket) {
        var configuration = RespConfiguration()
        configuration.unreadBytesMaximum = unreadBytes
        let client = try RespHarness(configuration).connect()
        return (client, try FullSocket(client))
    }
    private static let value = String(repeating: "v", count: 1_000)
    private static let reply = "$1000\r\n\(value)\r\n"

    @Test func whoWritesEverythingFirstGetsAllRepliesInOrder() throws {
        let (client, socket) = try connect()
        socket.fill()
        var expected = "+OK\r\n"
        #expect(try client.ask("SET k \(Self.value)\r\n") == "", "the socket takes nothing")
        for round in 0..<50 {
            #expect(try client.ask((0..<40).map { "INCR n\r\nECHO \(round)-\($0)\r\nGET k\r\n" }.joined()) == "")
            for part in 0..<40 {
                let echo = "\(round)-\(part)"
                expected += ":\(round * 40 + part + 1)\r\n$\(echo.count)\r\n\(echo)\r\n\(Self.reply)"
            }
        }
        socket.drain()
        #expect(try client.received() == expected)
        #expect(try client.ask("PING\r\n") == "+PONG\r\n")
    }

    @Test func atTheBoundNothingMoreIsExecutedUntilTheClientHasRead() throws {
        let (client, socket) = try connect(unreadBytes: 200_000)
        _ = try client.ask("SET k \(Self.value)\r\n")
        socket.fill()
        for _ in 0..<10 { _ = try client.ask(String(repeating: "GET k\r\n", count: 50)) }
        try client.send("GET k\r\nINCR n\r\n")
        client.harness.eventLoop.run()
        #expect(client.harness.sink.pending.isEmpty)
        // It reads slowly: that is no reason to close.
        client.harness.eventLoop.advanceTime(by: .milliseconds(4_999))
        socket.read()
        client.harness.eventLoop.advanceTime(by: .milliseconds(4_999))
        #expect(!client.isClosed && client.harness.sink.pending.isEmpty)
        socket.drain()
        var replies = try client.received()
        while client.harness.sink.execute() > 0 { replies += try client.received() }
        #expect(replies == String(repeating: Self.reply, count: 501) + ":1\r\n")
    }

    @Test func whoReadsNothingAtTheBoundIsSentAway() throws {
        let (client, socket) = try connect(unreadBytes: 200_000)
        let other = try client.harness.connect(id: 8)
        _ = try client.ask("SET k \(Self.value)\r\n")
        socket.fill()
        for _ in 0..<10 { _ = try client.ask(String(repeating: "GET k\r\n", count: 50)) }
        client.harness.eventLoop.advanceTime(by: .milliseconds(59_999))
        #expect(!client.isClosed)
        #expect(try other.ask("GET k\r\n") == Self.reply)
        client.harness.eventLoop.advanceTime(by: .milliseconds(1))
        #expect(client.isClosed)
        #expect(try other.ask("GET k\r\n") == Self.reply)
    }

    @Test func whoIsStillWritingMayPassItsOwnBound() throws {
        let (client, socket) = try connect(unreadBytes: 100_000)
        socket.fill()
        for _ in 0..<20 { _ = try client.ask(String(repeating: "SET k \(Self.value) GET\r\n", count: 50)) }
        _ = try client.ask("SET last 1\r\n")
        #expect(try client.harness.connect(id: 8).ask("EXISTS last\r\n") == ":1\r\n")
    }

    /// Such a client would time out in its write, and send everything again.
    @Test(arguments: [false, true]) func whoCannotFinishWritingGetsErrorsForTheRest(readsMeanwhile: Bool) throws {
        var configuration = RespConfiguration()
        (configuration.unreadBytesMaximum, configuration.unreadBytesOfAllMaximum) = (50_000, 100_000)
        let harness = RespHarness(configuration)
        let client = try harness.connect()
        let socket = try FullSocket(client)
        _ = try client.ask("SET k \(Self.value)\r\n")
        socket.fill()
        _ = try client.ask(String(repeating: "GET k\r\n", count: 90))
        let writes = String(repeating: array("APPEND", "log", Self.value), count: 1_100)
        try client.send(writes)
        if readsMeanwhile { socket.read() }
        harness.eventLoop.advanceTime(by: .seconds(1))
        try client.send(String(repeating: "PING\r\n", count: 20_000))
        socket.drain()
        var replies = try client.ask("")
        harness.eventLoop.advanceTime(by: .milliseconds(500))
        replies += try client.received()
        let lines = replies.utf8.split(separator: UInt8(ascii: "\n"))
        let refused = lines.count { $0.starts(with: "-TRYAGAIN ".utf8) }
        #expect(lines.count == 2 * 90 + 21_100 && refused == (readsMeanwhile ? 0 : 21_100))
        #expect(client.isClosed == !readsMeanwhile)
        #expect(try harness.connect(id: 8).ask("EXISTS log\r\n") == (readsMeanwhile ? ":1\r\n" : ":0\r\n"))
    }

    /// Each is far from its own bound, and together they are over that of all.
    @Test func allClientsTogetherAreBounded() throws {
        var configuration = RespConfiguration()
        configuration.unreadBytesOfAllMaximum = 300_000
        let harness = RespHarness(configuration)
        let clients = try (0..<4).map { try harness.connect(id: $0) }
        let sockets = try clients.map { try FullSocket($0) }
        _ = try clients[0].ask("SET k \(Self.value)\r\n")
        for socket in sockets { socket.fill() }
        for client in clients { _ = try client.ask(String(repeating: "GET k\r\n", count: 90)) }
        harness.eventLoop.advanceTime(by: .seconds(5))
        sockets[0].drain()
        #expect(
            clients.map(\.isClosed) == [false, false, false, true], "the last one was told to wait, and read nothing")
        // Its replies are gone, and so there is room for others'.
        _ = try clients[1].ask(String(repeating: "GET k\r\n", count: 90))
        harness.eventLoop.advanceTime(by: .seconds(5))
        #expect(!clients[1].isClosed)
    }

    @Test func whoIsStillWritingGoesOnWhenOthersGiveRoomBack() throws {
        var configuration = RespConfiguration()
        configuration.unreadBytesOfAllMaximum = 2_000_000
        let harness = RespHarness(configuration)
        let clients = try (0..<3).map { try harness.connect(id: $0) }
        let sockets = try clients.prefix(2).map { try FullSocket($0) }
        for socket in sockets { socket.fill() }
        let writes = String(repeating: "SET k \(Self.value) GET\r\n", count: 50)
        for client in clients.prefix(2) { for _ in 0..<24 { _ = try client.ask(writes) } }
        _ = try clients[1].ask("SET last 1\r\n")
        #expect(try clients[2].ask("EXISTS last\r\n") == ":0\r\n")
        sockets[0].drain()
        harness.eventLoop.advanceTime(by: .seconds(5))
        while harness.sink.execute() > 0 { _ = try clients[1].received() }
        #expect(try clients[2].ask("EXISTS last\r\n") == ":1\r\n")
    }

    /// Below the bound a client may take its time.
    @Test func whoReadsNothingBelowTheBoundStays() throws {
        let (client, socket) = try connect()
        socket.fill()
        _ = try client.ask(String(repeating: "ECHO \(Self.value)\r\n", count: 60) + "PING\r\n")
        client.harness.eventLoop.advanceTime(by: .hours(1))
        #expect(!client.isClosed)
        socket.drain()
        #expect(try client.received() == String(repeating: Self.reply, count: 60) + "+PONG\r\n")
    }
}
