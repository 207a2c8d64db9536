// What RESP clients get when their replica shuts down.
import NIOCore
import NIOEmbedded
import NIOSSL
import Testing
import TriremeRESP

private final class FullSocket: ChannelOutboundHandler {
    typealias OutboundIn = ByteBuffer
    var isFull = true
    func flush(context: ChannelHandlerContext) { if !isFull { context.flush() } }
}

@Suite struct RespShutdownTests {
    @Test func aConnectionThatRetiresEndsBehindItsNextReplies() throws {
        let harness = RespHarness()
        let (busy, idle) = (try harness.connect(id: 1), try harness.connect(id: 2))
        try busy.send("SET a 1\r\n")
        harness.loop.retire()
        harness.eventLoop.run()
        #expect(!busy.isClosed && !idle.isClosed)
        harness.sink.execute()
        #expect(try busy.received() == "+OK\r\n" && busy.isClosed)
        #expect(try idle.ask("PING\r\n") == "+PONG\r\n" && idle.isClosed)
    }

    /// Its library would send all of it again if the connection ended after a part.
    @Test func aPipelineThatComesInPartsIsFinished() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        #expect(try client.ask("INCR a\r\nINCR a\r\n") == ":1\r\n:2\r\n")
        harness.loop.retire()
        var early = ""
        for _ in 3...8 {
            harness.eventLoop.advanceTime(by: .milliseconds(499))
            #expect(harness.loop.connectionCounts == (open: 1, busy: 1))
            early += try client.ask(Self.bulkIncrement)
        }
        #expect(
            early == ":3\r\n:4\r\n:5\r\n:6\r\n:7\r\n", "with its last reply, the client would begin another pipeline")
        harness.eventLoop.advanceTime(by: .milliseconds(500))
        #expect(try client.received() == ":8\r\n" && client.isClosed)
    }
    /// Empty lines have no reply.
    private static let bulkIncrement = "INCR a\r\n" + String(repeating: "\r\n", count: 10_000)

    /// Many callers share its connection, so it never pauses.
    @Test(arguments: [(false, false, 4), (true, false, 4), (true, true, 20)])
    func aClientThatNeverPausesGetsItsRepliesAndTheEnd(isRefused: Bool, isBulk: Bool, commands: Int) throws {
        let harness = RespHarness()
        let client = try harness.connect()
        _ = try client.ask("SET b 1\r\nSET b 1\r\n")
        harness.loop.retire()
        if isRefused { harness.loop.refusePipelines() }
        var (sent, replies) = (0, "")
        while !client.isClosed, sent < 100 {
            replies += try client.ask(isBulk ? Self.bulkIncrement : "INCR a\r\n")
            sent += 1
            harness.eventLoop.advanceTime(by: .milliseconds(250))
        }
        replies += try client.received()
        #expect(sent == commands && replies.split(separator: "\r\n").count == sent)
    }

    @Test func anExecInTheRefusedRestInvitesNoRetry() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        _ = try client.ask("WATCH a\r\nGET a\r\nMULTI\r\nSET a 1\r\n")
        harness.loop.retire()
        harness.loop.refusePipelines()
        try client.send("EXEC\r\n")
        harness.eventLoop.advanceTime(by: .milliseconds(500))
        #expect(try client.received().hasPrefix("-EXECABORT ") && client.isClosed)
    }

    @Test func repliesThatWaitForAPauseAreBounded() throws {
        var configuration = RespConfiguration()
        configuration.outputBytesMaximum = 16
        let harness = RespHarness(configuration)
        let client = try harness.connect()
        _ = try client.ask("SET a 1\r\nSET a 1\r\n")
        harness.loop.retire()
        let early = try client.ask(String(repeating: "PING\r\n", count: 9))
        harness.eventLoop.advanceTime(by: .milliseconds(500))
        #expect(
            try early == String(repeating: "+PONG\r\n", count: 6) && client.received() == "+PONG\r\n+PONG\r\n+PONG\r\n")
    }

    @Test func aPipelineThatOutlastsTheShutdownGetsErrorsForItsRest() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        try client.send("INCR a\r\nINCR a\r\nIN")
        harness.loop.retire()
        harness.loop.refusePipelines()
        #expect(try client.ask("CR a\r\nPING\r\n") == "")
        harness.eventLoop.advanceTime(by: .milliseconds(500))
        let replies = try client.received().split(separator: "\r\n").map { $0.prefix { $0 != " " } }
        #expect(replies == [":1", ":2", "-TRYAGAIN", "-TRYAGAIN"] && client.isClosed)
    }

    @Test func aShutdownWaitsForAPendingWait() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        #expect(try client.ask("SET a 1\r\nWAIT 2 0\r\n") == "+OK\r\n")
        harness.loop.retire()
        #expect(harness.loop.connectionCounts == (open: 1, busy: 1))
        harness.sink.held[3]?.execute()
        harness.eventLoop.advanceTime(by: .milliseconds(500))
        #expect(try client.received() == ":2\r\n" && client.isClosed)
        #expect(harness.loop.connectionCounts == (open: 0, busy: 0))
    }

    @Test func aShutdownAnswersAllThatItTakesFromADeepPipeline() throws {
        var configuration = RespConfiguration()
        configuration.pipelineMaximum = 3
        let harness = RespHarness(configuration)
        let deep = try harness.connect()
        try deep.send(String(repeating: "INCR a\r\n", count: 10))
        harness.loop.retire()
        harness.loop.stopTakingCommands()
        #expect(!deep.isClosed)
        #expect(harness.sink.execute() == 3)
        #expect(try deep.received() == ":1\r\n:2\r\n:3\r\n" && deep.isClosed && harness.sink.pending.isEmpty)
    }

    @Test func aShutdownWaitsForASlowReader() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        harness.loop.retire()
        #expect(harness.loop.connectionCounts == (open: 1, busy: 0))
        client.channel.isWritable = false
        client.channel.pipeline.fireChannelWritabilityChanged()
        #expect(harness.loop.connectionCounts == (open: 1, busy: 1))
    }

    @Test func aShutdownWaitsUntilTheLastReplyHasLeft() throws {
        let (harness, socket) = (RespHarness(), FullSocket())
        let client = try harness.connect()
        try client.channel.pipeline.syncOperations.addHandler(socket, position: .first)
        harness.loop.retire()
        #expect(try client.ask("SET a 1\r\n") == "")
        #expect(harness.loop.connectionCounts == (open: 1, busy: 1))
        socket.isFull = false
        client.channel.flush()
        #expect(try client.received() == "+OK\r\n" && client.isClosed)
        #expect(harness.loop.connectionCounts == (open: 0, busy: 0))
    }

    @Test func aWaitInFlightAtTheCutoffGetsItsCount() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        try client.send("WAIT 2 0\r\nINCR a\r\n")
        harness.loop.retire()
        harness.loop.stopTakingCommands()
        harness.sink.held[3]?.execute()
        #expect(try client.received() == ":2\r\n" && client.isClosed && harness.sink.pending.isEmpty)
    }

    @Test func aWaitThatNeverEndsGetsUnknown() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        try client.send("WAIT 2 0\r\nINCR a\r\n")
        harness.loop.abandonWaits()
        #expect(try client.received().hasPrefix("-UNKNOWN") && client.isClosed && harness.sink.pending.isEmpty)
    }

    @Test func anAuthInFlightAtTheCutoffGetsItsReply() throws {
        let access = HandAccess()
        access.isSlow = true
        let harness = access.harness()
        let client = try harness.connect()
        try client.send("AUTH write secret\r\nINCR a\r\n")
        harness.loop.retire()
        harness.loop.stopTakingCommands()
        access.finishChecks()
        #expect(try client.received() == "+OK\r\n" && client.isClosed && harness.sink.pending.isEmpty)
    }

    @Test func aStalledCommandDoesNotBlockItsClientsWrites() throws {
        final class Reads: ChannelOutboundHandler {
            typealias OutboundIn = ByteBuffer
            var count = 0
            func read(context: ChannelHandlerContext) { count += 1 }
        }
        let (harness, reads) = (RespHarness(), Reads())
        let client = try harness.connect()
        try client.send("INCR a\r\n")
        try client.channel.pipeline.syncOperations.addHandler(reads, position: .first)
        harness.loop.stopTakingCommands()
        for _ in 0..<3 { try client.send("INCR a\r\n") }
        #expect(reads.count == 3)
        #expect(try client.ask("") == ":1\r\n" && client.isClosed)
    }

    @Test func aShutdownWaitsForRepliesBelowTheHighWaterMark() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        try client.channel.pipeline.syncOperations.addHandler(FullSocket(), position: .first)
        #expect(try client.ask("SET a 1\r\n") == "")
        harness.loop.retire()
        #expect(harness.loop.connectionCounts == (open: 1, busy: 1))
    }

    @Test func aShardThatStopsClosesItsLingeringConnections() throws {
        let cluster = try HandCluster()
        try cluster.client.channel.pipeline.syncOperations.addHandler(FullSocket(), position: .first)
        #expect(try cluster.client.ask("QUIT\r\n") == "" && !cluster.client.isClosed)
        cluster.harness.loop.close()
        #expect(cluster.client.isClosed)
    }

    @Test func aStalledHandshakeDoesNotDelayAShutdown() throws {
        let access = HandAccess()
        access.serverTLS = try NIOSSLContext(configuration: .makeClientConfiguration())
        let harness = access.harness()
        let client = try harness.connect()
        harness.loop.retire()
        harness.loop.stopTakingCommands()
        #expect(client.isClosed && harness.loop.connectionCounts == (open: 0, busy: 0))
    }

    @Test(arguments: [0, 3, 100]) func aConnectionLingersWhileItsClientWrites(writes: Int) throws {
        final class HalfClosing: ChannelOutboundHandler {
            typealias OutboundIn = ByteBuffer
            func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
                if mode == .output { promise?.succeed() } else { context.close(mode: mode, promise: promise) }
            }
        }
        let harness = RespHarness()
        let client = try harness.connect()
        try client.channel.pipeline.syncOperations.addHandler(HalfClosing(), position: .first)
        client.channel.connect(to: try SocketAddress(ipAddress: "192.0.2.1", port: 1), promise: nil)
        #expect(try client.ask("QUIT\r\n") == "+OK\r\n")
        var halfSeconds = 0
        while !client.isClosed, halfSeconds < 100 {
            if halfSeconds < writes { try client.send("PING\r\n") }
            harness.eventLoop.advanceTime(by: .milliseconds(500))
            halfSeconds += 1
        }
        #expect(halfSeconds == min(writes + 1, 20))
    }

    @Test func aClientThatShutsItsSendingSideStillGetsTheLastReply() throws {
        let (harness, socket) = (RespHarness(), FullSocket())
        let client = try harness.connect()
        try client.channel.pipeline.syncOperations.addHandler(socket, position: .first)
        harness.loop.retire()
        #expect(try client.ask("SET a 1\r\n") == "")
        try client.send("SET a 2\r\n")
        client.shutSendingSide()
        #expect(!client.isClosed && harness.sink.pending.isEmpty)
        socket.isFull = false
        client.channel.flush()
        #expect(try client.received() == "+OK\r\n" && client.isClosed)
    }
}
