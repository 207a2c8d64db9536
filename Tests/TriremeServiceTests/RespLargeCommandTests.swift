// Commands and transactions that are larger than a batch.
import NIOCore
import Testing
import TriremeRESP
import TriremeRuntime

@Suite struct RespLargeCommandTests {
    private let long = String(repeating: "x", count: 200_000)

    private func harness(_ configuration: RespConfiguration = RespConfiguration()) -> RespHarness {
        let sink = HandSink()
        sink.commandBytesMaximum = 1 << 20
        return RespHarness(configuration, sink)
    }
    private func send(_ text: String, to client: RespHarness.Client, pieceBytes: Int) throws {
        let bytes = Array(text.utf8)
        for start in stride(from: 0, to: bytes.count, by: pieceBytes) {
            try client.send(String(decoding: bytes[start..<min(bytes.count, start + pieceBytes)], as: UTF8.self))
        }
    }

    @Test func valuesAndTransactionsExceedABatch() throws {
        let client = try harness().connect()
        let transaction = "MULTI\r\n" + array("APPEND", "k", long) + array("HSET", "h", "f", long) + "EXEC\r\n"
        #expect(
            try client.ask(array("SET", "k", long) + transaction + "HSTRLEN h f\r\n")
                == "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:400000\r\n:1\r\n:200000\r\n")
    }

    @Test(arguments: ["", "READMODE LOCAL\r\n"]) func aLongQueryGoesAsACommand(before: String) throws {
        let client = try harness().connect()
        _ = try client.ask("SET k v\r\n" + before)
        try client.send(array("EXISTS", "k", long))
        #expect(client.harness.sink.pending.map(\.mode) == [nil])
        #expect(try client.ask("EXISTS k\r\n") == ":1\r\n:1\r\n")
    }

    /// The parser goes on where the last read ended, wherever that is.
    @Test(arguments: [1, 7, 1_000]) func manyArgumentsArriveInPieces(pieceBytes: Int) throws {
        let client = try harness().connect()
        let keys = Array(repeating: "k", count: 300)
        try send("SET k v\r\n" + array(["EXISTS"] + keys) + array(["DEL"] + keys), to: client, pieceBytes: pieceBytes)
        #expect(try client.ask("") == "+OK\r\n:300\r\n:1\r\n")
        try send(array(["EXISTS"] + keys).dropLast(5) + "?\r\n", to: client, pieceBytes: pieceBytes)
        #expect(try client.received() == "-ERR Protocol error: expected '$', got '?'\r\n")
    }
    @Test func manyArgumentsBeyondTheLimitAreSkipped() throws {
        let client = try RespHarness().connect()
        try send(array(["DEL"] + Array(repeating: "key", count: 900)), to: client, pieceBytes: 500)
        #expect(try client.ask("PING\r\n") == oversize + "+PONG\r\n")
    }

    /// HSCAN's numbers take more bytes in the log than in the protocol.
    @Test func aCommandThatOutgrowsTheLimitWhenEncodedIsRefused() throws {
        let client = try RespHarness().connect()
        #expect(try client.ask(array("HSCAN", String(repeating: "k", count: 4_071), "0")) == oversize)
    }

    @Test(arguments: [400_000, 1_000_000, 5_000_000]) func theBeginningOfTheNextCommandKeepsNoLargeStorage(bytes: Int) {
        var large = RespLargeInput(bytesMaximum: 64 << 20, freeBytes: 128 << 10)
        var input = ByteBuffer(repeating: 120, count: bytes)
        input.writeString("*3\r\n")
        input.moveReaderIndex(forwardBy: bytes)
        large.shrink(&input)
        #expect(input.capacity < 128 << 10 && String(buffer: input) == "*3\r\n")
    }

    @Test func aRestThatIsNotCountedKeepsNoLargeStorage() {
        var large = RespLargeInput(bytesMaximum: 64 << 20, freeBytes: 128 << 10)
        var input = ByteBuffer(repeating: 120, count: 130 << 10)
        input.reserveCapacity(2 << 20)
        input.moveReaderIndex(forwardBy: 60 << 10)
        large.shrink(&input)
        #expect(input.capacity <= 128 << 10 && input.readableBytes == 70 << 10)
    }

    @Test func otherClientsLargeInputIsBounded() throws {
        var configuration = RespConfiguration()
        configuration.largeInputBytesMaximum = 150_000
        let harness = harness(configuration)
        let (first, second) = (try harness.connect(id: 1), try harness.connect(id: 2))
        let command = array("SET", "k", long)
        let crowded =
            "-TRYAGAIN the large commands of other clients fill this replica's buffers; the command was not executed\r\n"
        try first.send(String(command.dropLast(10)))
        #expect(try second.ask(command + "SET small 1\r\n") == crowded + "+OK\r\n")
        let part = array("SET", "k", String(long.prefix(3_000)))
        #expect(try second.ask("MULTI\r\n" + part + part + "DISCARD\r\n") == "+OK\r\n+QUEUED\r\n" + crowded + "+OK\r\n")
        #expect(try first.ask(String(command.suffix(10))) == "+OK\r\n")
        #expect(try second.ask(command) == "+OK\r\n")
        // A transaction counts, too, until its connection closes.
        _ = try first.ask("MULTI\r\n" + command)
        #expect(try second.ask(command) == crowded)
        first.channel.close(promise: nil)
        #expect(first.isClosed)
        #expect(try second.ask(command) == "+OK\r\n")
    }

    @Test func aLargeCommandWaitsForRoom() throws {
        let client = try harness().connect()
        client.harness.sink.room = 0
        try client.send(array("SET", "k", long) + "STRLEN k\r\n")
        client.harness.eventLoop.advanceTime(by: .milliseconds(5))
        client.harness.sink.room = .max
        client.harness.eventLoop.advanceTime(by: .milliseconds(5))
        #expect(client.harness.sink.execute() == 2)
        #expect(try client.received() == "+OK\r\n:200000\r\n")
    }

    @Test func aConnectionKeepsNoLongName() throws {
        let client = try harness().connect()
        #expect(try client.ask(array("CLIENT", "SETNAME", long)).hasPrefix("-ERR the arguments of this command exceed"))
        #expect(try client.ask(array("ECHO", long)).utf8.count == 200_011)
    }

    @Test func hscanHasACursor() throws {
        let client = try harness().connect()
        _ = try client.ask(array(["HSET", "h"] + (0..<200).flatMap { ["f\($0)", "v"] }))
        let first = try client.ask("HSCAN h 0 COUNT 150\r\n").split(separator: "\r\n")
        #expect(first[3] == "*300")
        #expect(try client.ask("HSCAN h \(first[2]) MATCH f* COUNT 150\r\n").hasPrefix("*2\r\n$1\r\n0\r\n*100\r\n"))
    }
}
