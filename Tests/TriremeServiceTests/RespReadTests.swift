// Which reading commands go past the log, and that a connection's replies keep their order.
import Testing
import TriremeRuntime

@Suite struct RespReadTests {
    private let harness = RespHarness()
    private var modes: [ReadMode?] { harness.sink.pending.map(\.mode) }

    @Test func everyReadingCommandGoesPastTheLog() throws {
        let client = try harness.connect()
        let commands = [
            "get a", "mget a b", "strlen a", "getrange a 0 1", "exists a b", "ttl a", "type a", "keys *", "scan 0",
            "randomkey", "dbsize", "hget a b", "hgetall a", "hlen a", "hexists a b", "hscan a 0", "getex a",
        ]
        try client.send(commands.map { $0 + "\r\n" }.joined())
        #expect(modes == commands.map { _ in .linearizable })
    }

    @Test func aReadAfterAnUnansweredWriteIsSentAsACommand() throws {
        let (client, other) = (try harness.connect(), try harness.connect(id: 8))
        try client.send("get a\r\nset a 1\r\nget a\r\n")
        try other.send("get a\r\n")
        #expect(modes == [.linearizable, nil, nil, .linearizable])
        harness.sink.execute()
        #expect(try client.received() == "$-1\r\n+OK\r\n$1\r\n1\r\n")
        try client.send("get a\r\n")
        #expect(modes == [.linearizable])
    }

    @Test func aPipelineThatNeverRunsEmptyLeavesTheLogAgain() throws {
        let client = try harness.connect()
        try client.send("set a 1\r\nget a\r\n")
        var replies = ""
        for _ in 0..<1_100 {
            try client.send("get a\r\n")
            harness.sink.execute(1)
            replies += try client.received()
        }
        #expect(!modes.isEmpty && modes.allSatisfy { $0 == .linearizable })
        replies += try client.ask("")
        #expect(replies == "+OK\r\n" + String(repeating: "$1\r\n1\r\n", count: 1_101))
    }

    @Test func aRefusalThatOvertakesAReadWaitsForItsTurn() throws {
        let client = try harness.connect()
        try client.send("get a\r\nset a 1\r\nping\r\n")
        harness.sink.failLast(.refused(.diskFull))
        #expect(try client.received() == "")
        harness.sink.execute()
        let replies = try client.received()
        #expect(replies.hasPrefix("$-1\r\n-TRYAGAIN this replica's disk is full") && replies.hasSuffix("+PONG\r\n"))
    }

    @Test(arguments: ["readmode linearizable", "readwrite", "reset"]) func readsAreLocalUntil(end: String) throws {
        let client = try harness.connect()
        try client.send("readmode local\r\nget a\r\n\(end)\r\nget a\r\nmulti\r\nreadmode local\r\ndiscard\r\nget a\r\n")
        #expect(modes == [.local], "a read of another strength could overtake it")
        harness.sink.execute()
        harness.eventLoop.run()
        #expect(modes == [.linearizable, .linearizable])
    }

    @Test func readOnlyChangesNothingAtAMaster() throws {
        let client = try harness.connect()
        try client.send("READONLY\r\nREADMODE stale\r\nGET a\r\nREADMODE LOCAL\r\n")
        #expect(modes == [.linearizable])
        #expect(try client.ask("") == "+OK\r\n-ERR READMODE takes LOCAL or LINEARIZABLE\r\n$-1\r\n+OK\r\n")
    }

    @Test func aWatchGoesThroughTheLog() throws {
        try harness.connect().send("READMODE LOCAL\r\nWATCH a\r\nGET a\r\n")
        #expect(modes == [nil, nil])
    }

    @Test func aRefusedReadSaysWhy() throws {
        let client = try harness.connect()
        try client.send("get a\r\n")
        harness.sink.fail(.refused(.unread(.noQuorum)))
        #expect(try client.received().hasPrefix("-TRYAGAIN the read was refused: this replica hears too few"))
    }
}
