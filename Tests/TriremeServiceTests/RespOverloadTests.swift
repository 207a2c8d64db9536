// Redis clients at a replica that has no room, on a hand-moved clock.
import NIOCore
import Testing
import TriremeRESP
import TriremeRuntime

@Suite struct RespOverloadTests {
    private let harness: RespHarness
    private let overload: Overload = Overload(refuseAfterNanoseconds: 2_000_000_000)

    init() {
        var configuration: RespConfiguration = RespConfiguration()
        configuration.overload = overload
        harness = RespHarness(configuration)
        harness.sink.room = 0
    }

    private func client(_ text: String) throws -> RespHarness.Client {
        let client: RespHarness.Client = try harness.connect()
        try client.send(text)
        return client
    }
    private func crowd(_ count: Int = 9) throws -> [RespHarness.Client] {
        try (0..<count).map { _ in try client("SET crowd 1\r\n") }
    }
    private func pass(milliseconds: Int64) { harness.eventLoop.advanceTime(by: .milliseconds(milliseconds)) }
    private func makeRoom() {
        harness.sink.room = .max
        repeat { pass(milliseconds: 1) } while harness.sink.execute() > 0
    }
    /// The first word of each reply.
    private func replies(_ client: RespHarness.Client) throws -> [String] {
        try client.received().split(separator: "\r\n").map { String($0.prefix { $0 != " " }) }
    }

    @Test(arguments: [(50, 1_900), (8, 5_000)] as [(Int, Int64)])
    func aPauseOrAFewClientsAreNoOverload(count: Int, milliseconds: Int64) throws {
        let clients: [RespHarness.Client] = try crowd(count)
        pass(milliseconds: milliseconds)
        makeRoom()
        #expect(try clients.allSatisfy { try replies($0) == ["+OK"] })
    }

    @Test func aPipelineIsRefusedAsAWhole() throws {
        let (first, others) = (try client("INCR n\r\nPING\r\nMULTI\r\nINCR n\r\n"), try crowd())
        try first.send("EXEC\r\nGET n\r\nIN")
        pass(milliseconds: 2_100)
        makeRoom()
        try first.send("CR n\r\n")
        #expect(try replies(first) == ["-TRYAGAIN", "+PONG", "+OK", "+QUEUED", "-TRYAGAIN", "-TRYAGAIN", "-TRYAGAIN"])
        #expect(try others[0].received().contains("overloaded") && overload.refusedRequests == 13)
        #expect(try first.ask("INCR n\r\n") == ":1\r\n")
    }

    @Test func aRefusedExecAfterWatchInvitesNoRetry() throws {
        harness.sink.room = 1
        let watcher: RespHarness.Client = try harness.connect()
        #expect(try watcher.ask("WATCH n\r\n") == "+OK\r\n")
        harness.sink.room = 0
        try watcher.send("MULTI\r\nSET n 1\r\nEXEC\r\n")
        _ = try crowd()
        pass(milliseconds: 2_100)
        #expect(try replies(watcher) == ["+OK", "+QUEUED", "-EXECABORT"])
    }

    @Test func aRefusedPipelineWhoseEndIsUnknownEndsItsConnection() throws {
        let (long, others) = (try client("INCR n\r\n"), try crowd())
        try long.send(String(repeating: array("SET", "n", String(repeating: "7", count: 2_000)), count: 70))
        pass(milliseconds: 2_100)
        #expect(try replies(long) == Array(repeating: "-TRYAGAIN", count: 71))
        makeRoom()
        try? long.send("INCR n\r\n")
        _ = try others[0].received()
        #expect(try others[0].ask("INCR n\r\n") == ":1\r\n")
    }

    @Test func aPipelineThatHasBegunGoesOn() throws {
        harness.sink.room = 1
        let (bulk, others) = (try client("INCR n\r\nINCR n\r\nINCR n\r\n"), try crowd())
        bulk.shutSendingSide()
        harness.sink.room = 0
        harness.sink.execute()
        pass(milliseconds: 3_000)
        makeRoom()
        #expect(try replies(bulk) == [":1", ":2", ":3"] && replies(others[0]) == ["-TRYAGAIN"])
    }

    @Test func refusalsAreQuickUntilTheOverloadEnds() throws {
        _ = try crowd()
        pass(milliseconds: 2_100)
        let (gone, reader, during) = (try client("INCR n\r\n"), try client("GET n\r\n"), try crowd())
        gone.shutSendingSide()
        pass(milliseconds: 40)
        #expect(try replies(gone) == ["-TRYAGAIN"] && replies(during[0]).isEmpty)
        pass(milliseconds: 500)
        #expect(try (during + [reader]).allSatisfy { try replies($0) == ["-TRYAGAIN"] })
        pass(milliseconds: 2_100)
        let after: [RespHarness.Client] = try crowd()
        after[0].shutSendingSide()
        pass(milliseconds: 1_000)
        makeRoom()
        #expect(try after.allSatisfy { try replies($0) == ["+OK"] })
    }
}
