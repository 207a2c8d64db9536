// What RESP clients hear of a replica whose disk is full.
import Testing

@Suite struct RespFullDiskTests {
    private let full =
        "-TRYAGAIN this replica's disk is full; the command was not executed: free some room there, or ask another replica\r\n"

    /// What was submitted before is answered as well as what comes later, and the connection goes on when there is room.
    @Test func commandsAreRefusedWithTheReason() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        try client.send("SET a 1\r\nPING\r\n")
        harness.sink.fail(.refused(.diskFull))
        #expect(try client.received() == full + "+PONG\r\n")
        harness.sink.diskIsFull = true
        #expect(try client.ask("SET a 1\r\nPING\r\n") == full + "+PONG\r\n")
        harness.sink.diskIsFull = false
        try client.send("SET a 1\r\n")
        harness.sink.execute()
        #expect(try client.received() == "+OK\r\n")
    }

    /// A client that found the replica busy waits for room, and is told when there will be none.
    @Test func whoWaitsForRoomHearsOfIt() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        harness.sink.room = 0
        #expect(try client.ask("SET a 1\r\n") == "")
        harness.sink.diskIsFull = true
        harness.eventLoop.advanceTime(by: .milliseconds(1))
        #expect(try client.received() == full)
    }

    /// WAIT ends with its own time.
    @Test func waitGoesOnTrying() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        try client.send("WAIT 2 50\r\n")
        let third = try #require(harness.sink.held[3])
        third.diskIsFull = true
        third.fail(.refused(.diskFull))
        harness.eventLoop.advanceTime(by: .milliseconds(10))
        third.diskIsFull = false
        harness.eventLoop.advanceTime(by: .milliseconds(1))
        #expect(third.execute() == 1)
        #expect(try client.received() == ":2\r\n")
    }
}
