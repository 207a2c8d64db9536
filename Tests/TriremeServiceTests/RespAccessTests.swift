// RESP with users: who gets in, what each may do, and what a connection gets until then.
import NIOCore
import Testing

private let (ok, noAuth) = ("+OK\r\n", "-NOAUTH Authentication required.\r\n")

struct RespAccessTests {
    private let access: HandAccess = HandAccess()

    private func client(_ user: String, at harness: RespHarness, id: UInt64 = 7) throws -> RespHarness.Client {
        let client = try harness.connect(id: id)
        #expect(try client.ask("AUTH \(user) secret\r\n") == ok)
        return client
    }

    /// The commands that get an error with some number of arguments.
    private func commands(refusedWith error: String, after login: String) throws -> [String] {
        let harness = access.harness()
        let names = try client("read", at: harness).ask("COMMAND LIST\r\n").split(separator: "\r\n")
        return try names.filter { $0.first!.isLetter }.map(String.init).sorted().filter { name in
            let lines = (0...5).map { name + String(repeating: " 1", count: $0) + "\r\n" }
            return try harness.connect().ask(login + lines.joined()).contains(error)
        }
    }

    /// The harness's connections have no address, so none is from this host.
    @Test func anotherHostGetsOneSentenceAndRunsNothing() throws {
        access.hostRestriction = .noTLS
        let harness = access.harness()
        let (eager, silent) = (try harness.connect(), try harness.connect(id: 8))
        let reply = try eager.ask("AUTH write secret\r\nSET a 1\r\n")
        #expect(reply.hasPrefix("-DENIED this replica serves only its own host") && reply.count { $0 == "\r\n" } == 1)
        #expect(eager.isClosed && !silent.isClosed)
        harness.eventLoop.advanceTime(by: .seconds(2))
        #expect(try silent.received() == reply && silent.isClosed)
    }

    @Test func everyCommandNeedsItsPermission() throws {
        let harness = access.harness()
        let all = try commands(refusedWith: "\r\n", after: "")
        let (loggedOut, read) = (
            try commands(refusedWith: noAuth, after: ""),
            try commands(refusedWith: "-NOPERM", after: "AUTH read secret\r\n")
        )
        #expect(all.filter { !loggedOut.contains($0) } == ["auth", "hello", "quit", "reset"])
        #expect(
            all.filter { !read.contains($0) }.joined(separator: " ") == """
                auth command dbsize discard echo exec exists expiretime get getrange hello hexists hget hgetall hkeys \
                hlen hmget hscan hstrlen hvals info keys mget multi pexpiretime ping pttl quit randomkey readmode \
                readonly readwrite reset role scan select strlen substr time touch ttl type unwatch watch
                """)
        #expect(
            try commands(refusedWith: "-NOPERM", after: "AUTH secret\r\n") == [
                "acl", "client", "config", "flushall", "flushdb", "script",
            ])
        #expect(try commands(refusedWith: "-NOPERM", after: "AUTH administer secret\r\n") == [])
        let reader = try client("read", at: harness)
        #expect(try reader.ask("CLIENT SETNAME a\r\nACL WHOAMI\r\n") == ok + "$4\r\nread\r\n")
        #expect(try reader.ask("SCRIPT EXISTS a\r\n").hasPrefix("-NOPERM"))
        let writer = try client("write", at: harness)
        #expect(try writer.ask("SCRIPT EXISTS a\r\n") == "*1\r\n:0\r\n")
        for command in ["SCRIPT FLUSH", "CLIENT KILL USER read", "CLIENT LIST"] {
            #expect(try writer.ask(command + "\r\n").hasPrefix("-NOPERM"))
        }
    }

    @Test func transactionsAndSessionsGiveNoMore() throws {
        let harness = access.harness()
        let writer = try client("write", at: harness)
        for command in ["FLUSHALL", "AUTH administer secret", "HELLO 2 AUTH administer secret"] {
            #expect(try writer.ask("MULTI\r\nSET a 1\r\n\(command)\r\nEXEC\r\n").contains("-EXECABORT"))
        }
        #expect(
            try writer.ask("SESSION.RUN \(String(repeating: "0", count: 32)):5 0 0 FLUSHALL\r\n").hasPrefix("-NOPERM"))
        #expect(try writer.ask("MULTI\r\nRESET\r\nEXEC\r\nGET a\r\n") == ok + "+RESET\r\n" + noAuth + noAuth)
    }

    @Test func aWrongSecretChangesNothingAndIsNotQuoted() throws {
        let client = try access.harness().connect()
        #expect(try client.ask("HELLO 3\r\n").hasPrefix("-NOAUTH"))
        #expect(try client.ask("HELLO 3 AUTH read wrong SETNAME a\r\n").hasPrefix("-WRONGPASS"))
        #expect(try !client.ask("AUHT hunter2\r\nHELLO 3 hunter2\r\nAUTH a b hunter2\r\n").contains("hunter2"))
        #expect(try client.ask("AUTH read secret\r\nGET a\r\n") == ok + "$-1\r\n")
        #expect(try client.ask("AUTH write wrong\r\nACL WHOAMI\r\n").hasSuffix("disabled.\r\n$4\r\nread\r\n"))
        access.isBusy = true
        #expect(try client.ask("AUTH write secret\r\n").hasPrefix("-TRYAGAIN"))
    }

    @Test func commandsWaitForASlowCheck() throws {
        let harness = access.harness()
        let client = try client("administer", at: harness)
        access.isSlow = true
        #expect(try client.ask("SET a 1\r\nHELLO 3 AUTH read secret SETNAME n\r\nFLUSHALL\r\nGET b\r\n") == ok)
        access.finishChecks()
        let replies = try client.ask("")
        #expect(replies.hasPrefix("%7") && replies.contains("-NOPERM") && replies.hasSuffix("_\r\n"))
    }

    @Test func aRemovedUserLosesItsConnections() throws {
        let harness = access.harness()
        let (reader, writer) = (try client("read", at: harness), try client("write", at: harness, id: 8))
        let late = try harness.connect(id: 9)
        access.isSlow = true
        try late.send("AUTH write secret\r\n")
        try writer.send("SET a 1\r\n")
        access.remove("write")
        access.finishChecks()
        #expect(try late.received().hasPrefix("-WRONGPASS"))
        #expect(try writer.ask("SET a 2\r\n") == ok)
        #expect(writer.isClosed)
        #expect(try reader.ask("GET a\r\n") == "$1\r\n1\r\n")
    }

    @Test func aWaitDoesNotKeepARemovedUserConnected() throws {
        let client = try client("write", at: access.harness())
        try client.send("WAIT 2 0\r\n")
        access.remove("write")
        #expect(client.isClosed)
    }

    @Test func aFullReplicaDoesNotKeepARemovedUserConnected() throws {
        let harness = access.harness()
        let (first, second) = (try client("administer", at: harness), try client("write", at: harness, id: 8))
        harness.sink.room = 0
        for client in [first, second] { try client.send("INCR a\r\n") }
        access.remove("write")
        #expect(second.isClosed)
        harness.sink.room = 10
        harness.eventLoop.advanceTime(by: .milliseconds(1))
        #expect(try first.ask("GET a\r\n") == ":1\r\n$1\r\n1\r\n")
    }

    @Test func aConnectionGetsLittleUntilItAuthenticates() throws {
        let harness = access.harness()
        let (admitted, loggedOut, slow) = (
            try client("read", at: harness), try client("read", at: harness), try harness.connect()
        )
        let (large, talkative, browser) = (try harness.connect(), try harness.connect(), try harness.connect())
        try large.send("*2\r\n$4\r\nAUTH\r\n$100000\r\n" + String(repeating: "x", count: 33_000))
        #expect(try talkative.ask(String(repeating: "a\n", count: 99)) == String(repeating: noAuth, count: 17))
        #expect(try browser.ask("POST / HTTP/1.1\r\nAUTH secret\r\n").hasSuffix("not HTTP\r\n"))
        #expect(large.isClosed && talkative.isClosed && browser.isClosed)
        let eager = try harness.connect()
        #expect(try eager.ask("AUTH secret\r\n" + String(repeating: "\n", count: 40_000)) == ok)
        try loggedOut.send("RESET\r\n")
        harness.eventLoop.advanceTime(by: .seconds(9))
        try slow.send("RESET\r\n")
        #expect(!slow.isClosed && !loggedOut.isClosed)
        harness.eventLoop.advanceTime(by: .seconds(1))
        #expect(slow.isClosed && loggedOut.isClosed && !admitted.isClosed && !eager.isClosed)
    }

    @Test func connectionsThatAreNotAdmittedTakeNoPlace() throws {
        let harness = access.harness { ($0.connectionsMaximum, $0.admission.connections) = (2, 3) }
        let first = try client("read", at: harness)
        let idle = try (0..<5).map { _ in try harness.connect() }
        let second = try client("read", at: harness)
        #expect(idle.map(\.isClosed) == [true, true, true, false, false])
        #expect(!first.isClosed && !second.isClosed)
        #expect(try idle[3].ask("AUTH secret\r\nPING\r\n") == "-ERR max number of clients reached\r\n")
        #expect(try first.ask("QUIT\r\n") == ok && first.isClosed)
        #expect(try idle[4].ask("AUTH secret\r\n") == ok)
    }
}
