// Transactions: all or nothing, in one piece, and only if what was watched is as it was.
import Testing
import TriremeKeyValue
import TriremeRESP
import TriremeRuntime

@Suite struct RespTransactionTests {
    private static let queued = "+QUEUED\r\n"
    private static let aborted = "-EXECABORT Transaction discarded because of previous errors.\r\n"

    @Test func itIsOneCommandOfTheLog() throws {
        let harness = RespHarness()
        let (client, other) = (try harness.connect(), try harness.connect(id: 8))
        try client.send("MULTI\r\nINCR n\r\nGET n\r\nPING\r\nSET n\r\n")
        #expect(try other.ask("GET n\r\n") == "$-1\r\n")
        #expect(
            try client.received() == "+OK\r\n" + Self.queued + Self.queued + Self.queued
                + "-ERR wrong number of arguments for 'set' command\r\n")
        #expect(try client.ask("EXEC\r\nGET n\r\n") == Self.aborted + "$-1\r\n", "one that is wrong has all refused")
        try client.send("MULTI\r\nINCR n\r\nSET k v BOGUS\r\nECHO x\r\nINCR n\r\nDEL a b\r\nEXEC\r\nPING\r\n")
        harness.eventLoop.run()
        #expect(harness.sink.pending.count == 1)
        harness.sink.execute()
        #expect(
            try client.received() == "+OK\r\n" + String(repeating: Self.queued, count: 5)
                + "*5\r\n:1\r\n-ERR syntax error\r\n$1\r\nx\r\n:2\r\n:0\r\n+PONG\r\n")
    }

    @Test func whatWasWatchedMustBeAsItWas() throws {
        let harness = RespHarness()
        let (client, other) = (try harness.connect(), try harness.connect(id: 8))
        for (change, isDone) in [
            ("", true), ("SET other 1\r\n", true), ("SET a 2\r\n", false), ("DEL b\r\n", false),
            ("EXPIRE a 100\r\n", false), ("INCR a\r\nDECR a\r\n", false), ("SET none 1\r\nDEL none\r\n", false),
        ] {
            _ = try other.ask("MSET a 1 b 2\r\nDEL new\r\n")
            // EXEC may come before the log has answered WATCH.
            try client.send("WATCH a b none\r\n")
            harness.sink.execute()
            _ = try other.ask(change)
            #expect(
                try client.ask("MULTI\r\nSET new 1\r\nEXEC\r\nEXISTS new\r\n")
                    == "+OK\r\n+OK\r\n" + Self.queued + (isDone ? "*1\r\n+OK\r\n:1\r\n" : "*-1\r\n:0\r\n"), "\(change)")
        }
        #expect(
            try client.ask("WATCH a\r\nMULTI\r\nINCR a\r\nEXEC\r\n") == "+OK\r\n+OK\r\n" + Self.queued + "*1\r\n:2\r\n")
        _ = try client.ask("WATCH a\r\nUNWATCH\r\nSET a 7\r\n")
        #expect(try client.ask("MULTI\r\nEXEC\r\n") == "+OK\r\n*0\r\n")
    }

    /// A client repeats what gets TRYAGAIN, and the WATCH would not guard that.
    @Test(arguments: [false, true], [false, true]) func aRefusedExecAbortsIfKeysWereWatched(watches: Bool, atOnce: Bool)
        throws
    {
        let harness = RespHarness()
        let client = try harness.connect()
        _ = try client.ask((watches ? "WATCH a\r\n" : "") + "MULTI\r\nSET a 1\r\n")
        harness.sink.diskIsFull = atOnce
        try client.send("EXEC\r\nSET b 1\r\nPING\r\n")
        harness.sink.fail(.refused(.diskFull))
        let replies = try client.received().split(separator: "\r\n")
        #expect(
            replies.map { $0.prefix { $0 != " " } } == [watches ? "-EXECABORT" : "-TRYAGAIN", "-TRYAGAIN", "+PONG"])
        #expect(replies[0].contains("disk is full"))
        harness.sink.diskIsFull = false
        #expect(try client.ask("WATCH a\r\nMULTI\r\nINCR a\r\nEXEC\r\n").hasSuffix("*1\r\n:1\r\n"))
    }

    @Test func aConnectionWatchesNoMoreKeysThanTheStoreKeeps() throws {
        let sink = HandSink()
        sink.commandBytesMaximum = 1 << 20
        let client = try RespHarness(.init(), sink).connect()
        let keys = Array(repeating: "k", count: KeyValueWatches.keysMaximum)
        #expect(
            try client.ask("WATCH a\r\n" + array(["WATCH"] + keys)).hasPrefix(
                "+OK\r\n-ERR a connection may watch 65536"))
        #expect(try client.ask("MULTI\r\nEXEC\r\n") == "+OK\r\n" + Self.aborted)
        #expect(try client.ask("UNWATCH\r\nWATCH a\r\nMULTI\r\nEXEC\r\n").hasSuffix("*0\r\n"))
    }

    @Test func itsEndsHaveTheirOrder() throws {
        let client = try RespHarness().connect()
        #expect(try client.ask("EXEC\r\nDISCARD\r\n") == "-ERR EXEC without MULTI\r\n-ERR DISCARD without MULTI\r\n")
        #expect(
            try client.ask("MULTI\r\nMULTI\r\nWATCH a\r\nSET a 1\r\nDISCARD\r\nGET a\r\n")
                == "+OK\r\n-ERR MULTI calls can not be nested\r\n-ERR WATCH inside MULTI is not allowed\r\n"
                + Self.queued
                + "+OK\r\n$-1\r\n")
        #expect(try client.ask("MULTI\r\nQUIT\r\n") == "+OK\r\n+OK\r\n" && client.isClosed)
    }

    /// One batch holds all of it.
    @Test func oneThatIsTooLargeIsRefused() throws {
        let client = try RespHarness().connect()
        let value = String(repeating: "v", count: 1_000)
        let replies = try client.ask(
            "MULTI\r\n" + String(repeating: "SET a \(value)\r\n", count: 6) + "EXEC\r\nGET a\r\n")
        #expect(replies.contains("-ERR transaction exceeds the limit of 4096 bytes"))
        #expect(replies.hasSuffix(Self.aborted + "$-1\r\n"))
    }

    @Test func aFullReplicaTakesItLater() throws {
        let harness = RespHarness()
        harness.sink.room = 0
        let client = try harness.connect()
        try client.send("MULTI\r\nINCR n\r\nEXEC\r\n")
        harness.eventLoop.run()
        harness.sink.room = 1
        harness.eventLoop.advanceTime(by: .milliseconds(1))
        #expect(try client.ask("GET n\r\n") == "+OK\r\n" + Self.queued + "*1\r\n:1\r\n$1\r\n1\r\n")
    }
}
