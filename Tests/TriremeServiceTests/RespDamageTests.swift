// What RESP clients hear of a replica that can execute nothing more, since commands that come next are lost.
import Testing

@Suite struct RespDamageTests {
    /// Not `TRYAGAIN`: it would be no use. The connection stays, since commands of the front end itself still work.
    @Test func commandsAreRefusedWithTheReason() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        try client.send("SET a 1\r\nPING\r\n")
        harness.sink.fail(.refused(.damaged))
        let reply = try client.received()
        #expect(reply.hasPrefix("-DAMAGED ") && reply.contains("lost") && reply.hasSuffix("\r\n+PONG\r\n"))
        #expect(!client.isClosed)
    }

    @Test func waitIsRefusedToo() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        try client.send("WAIT 2 50\r\n")
        try #require(harness.sink.held[3]).fail(.refused(.damaged))
        #expect(try client.received().hasPrefix("-DAMAGED "))
        #expect(!client.isClosed)
    }
}
