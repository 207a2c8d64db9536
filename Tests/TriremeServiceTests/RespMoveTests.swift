// What a node of a Redis Cluster replies while ranges move, and for keys that are locked.
import Testing
import Trireme
import TriremeRESP

/// Another thread must not post to an event loop that a test moves by hand.
private func never<Value: Sendable>() async -> Value { await withUnsafeContinuation { _ in } }

@Suite struct RespMoveTests {
    private let cluster: HandCluster
    private var sink: HandSink { cluster.harness.sink }
    private let session: String

    init() throws {
        cluster = try HandCluster()
        session = "\(SessionID(cluster: try cluster.configuration.ofShard(0).clusterID, number: 1))"
    }

    private func move(_ key: String, to shard: Int, epoch: UInt32 = 1) {
        var view = RangeView()
        view.places.merge([.init(KeyRange.of(key)...KeyRange.of(key), shard: shard, epoch: epoch)])
        cluster.host.note(view, of: 0)
    }
    private func ask(_ command: String, refusedWith words: String) throws -> String {
        try cluster.client.send(command + "\r\n")
        let code = words.hasPrefix("waiting") ? "UNKNOWN" : "TRYAGAIN"
        sink.answer(Array("-\(code) trireme-shard \(words)\r\n".utf8))
        cluster.wait(milliseconds: 1)
        return try cluster.client.received()
    }

    @Test func aNodeFollowsItsOwnReplica() throws {
        move("bar", to: 1)
        #expect(
            try cluster.ask("GET bar").hasPrefix("-MOVED 5061 192.0.2.1")
                && cluster.ask("CLUSTER NODES").contains(" 5061 8192-16383\n"))
        move("bar", to: 0, epoch: 2)
        #expect(try cluster.ask("GET bar") == "$-1\r\n")
        move("bar", to: 9, epoch: 3)
        #expect(try cluster.ask("GET bar").hasPrefix("-CLUSTERDOWN the key has moved to shard 9"))
    }

    @Test func aDivertedNodeGivesItsReplicaNothing() throws {
        move("bar", to: 0, epoch: 2)
        cluster.host.divert(0, true)
        for command in ["INCR bar", "SESSION.RUN \(session) 0 0 INCR bar"] {
            #expect(try cluster.ask(command).hasPrefix("-MOVED 5061 "))
        }
        for command in ["FLUSHALL", "SESSION.OPEN 1000", "DBSIZE"] {
            #expect(try cluster.ask(command).hasPrefix("-CLUSTERDOWN no replica"))
        }
        cluster.host.divert(0, false)
        #expect(try cluster.ask("INCR bar") == ":1\r\n")
    }

    @Test func aConnectionGoesToTheNextServerWithItsTransactionAndItsInput() throws {
        let next = RespHarness(eventLoop: cluster.harness.eventLoop)
        cluster.client.channel.connect(to: try .init(ipAddress: "192.0.2.1", port: 1), promise: nil)
        #expect(try cluster.ask("CLIENT SETNAME ada\r\nWATCH hello") == "+OK\r\n+OK\r\n")
        // A real replica of the same shard has executed that WATCH, too.
        _ = try next.connect().ask("WATCH hello\r\n")
        try cluster.client.send("INCR bar\r\nMULTI\r\nINCRBY bar 5\r\nEX")
        cluster.harness.loop.pass(to: next.loop)
        let owed = try cluster.client.ask("EC\r\nCLIENT GETNAME\r\n")
        #expect(owed == ":1\r\n+OK\r\n+QUEUED\r\n")
        cluster.harness.loop.close()
        #expect(try next.sink.execute() == 1 && cluster.client.received() == "*1\r\n:5\r\n$3\r\nada\r\n")
        #expect(!cluster.client.isClosed && cluster.harness.loop.connectionCounts.open == 0)
    }

    @Test func aLibraryFindsTheKeyOfASessionsCommandWithoutAsking() throws {
        #expect(try cluster.ask("COMMAND INFO session.exec").contains("+noscript\r\n:5\r\n:5\r\n:1\r\n"))
        #expect(try cluster.ask("SESSION.EXEC \(session) 0 0 INCR foo").hasPrefix("-MOVED 12182 "))
    }

    @Test func theMapWaitsForAShardThatAMoveHasNamed() throws {
        move("bar", to: 2)
        try cluster.client.send("CLUSTER INFO\r\n")
        cluster.wait(milliseconds: 300)
        try cluster.host.adopt(cluster.configuration.addingShard(on: [1, 2, 3]))
        cluster.wait(milliseconds: 300)
        #expect(try cluster.client.received().contains("cluster_slots_assigned:16384"))
    }

    @Test func aSessionOfAShardThatThisHostHasNeverSeenComesAsAGuest() throws {
        var file = cluster.configuration
        file.removedShards = [try #require(RemovedShard("2 none - - -"))]
        try cluster.host.adopt(file)
        cluster.storeVersion = 6
        let old = SessionID(cluster: file.removedShards[0].clusterID(in: file.clusterID), number: 1)
        #expect(try cluster.ask("SESSION.CLOSE \(old)") == "+OK\r\n")
        try cluster.client.send("SESSION.RUN \(old) 0 0 INCR bar\r\n")
        #expect(sink.pending.count == 1)
    }

    @Test func aProbeChangesRedirectionsAndGivesANodeNoKeys() throws {
        var state = RespNodeState(isReady: true)
        state.runs = [.init(12_182...12_182, shard: 0, epoch: 1)]
        for host in 1...3 { cluster.answers[host] = .state(state) }
        #expect(try cluster.ask("CLUSTER NODES").contains(" 0-8191 12182\n"))
        #expect(try cluster.ask("GET foo").hasPrefix("-TRYAGAIN the key may have just moved here"))
    }

    @Test func theStateMachinesRefusalsAreWorded() throws {
        #expect(try ask("SET bar 1", refusedWith: "5061 1").hasPrefix("-MOVED 5061 192.0.2.1"))
        #expect(try ask("GET bar", refusedWith: "locked").hasPrefix("-TRYAGAIN a transaction or a move"))
        #expect(try ask("SESSION.RUN \(session) 0 0 GET bar", refusedWith: "locked").hasPrefix("-LOCKED "))
        #expect(try ask("WATCH bar", refusedWith: "locked").hasPrefix("-TRYAGAIN "))
        #expect(try cluster.ask("MULTI\r\nSET bar 1\r\nEXEC").contains("-EXECABORT"))
    }

    @Test(arguments: ["5061 1", "locked", "split"]) func anExecAfterWatchIsNotRedirected(refusal: String) throws {
        _ = try cluster.ask("WATCH bar\r\nMULTI\r\nSET bar 1")
        #expect(try ask("EXEC", refusedWith: refusal).hasPrefix("-EXECABORT "))
    }

    /// The library resends the first commands only after the last reply.
    @Test(arguments: [0, 20_000]) func aPipelineDoesNotOvertakeItsRedirectedCommands(milliseconds: Int64) throws {
        #expect(try cluster.ask("SET foo 1\r\nSET foo 2").hasPrefix("-MOVED"))
        move("foo", to: 0, epoch: 1)
        // A MOVED for another range does not keep this one remembered.
        for _ in 0..<4 {
            cluster.wait(milliseconds: milliseconds / 4)
            #expect(try cluster.ask("GET a").hasPrefix("-MOVED"))
        }
        let replies = try cluster.ask("SET bar 3\r\nSET foo 3\r\nGET bar").split(separator: "\r\n")
        let expected = milliseconds == 0 ? ["+OK", "-TRYAGAIN", "-TRYAGAIN"] : ["+OK", "+OK", "$1", "3"]
        #expect(replies.map { String($0.prefix { $0 != " " }) } == expected)
        #expect(try cluster.harness.connect().ask("SET foo 4\r\n") == "+OK\r\n")
    }

    @Test func nothingFollowsACommandThatTheLogMayRedirect() throws {
        var view = RangeView()
        view.places.merge([.init(12_182...12_182, shard: 1, epoch: 0)])
        view.expected = KeyRanges([12_182])
        cluster.host.note(view, of: 0)
        try cluster.client.send("SET foo 1\r\nSET foo 2\r\n")
        #expect(sink.pending.count == 1)
        move("foo", to: 0, epoch: 1)
        sink.answer(Array("-TRYAGAIN trireme-shard 12182 1\r\n".utf8))
        cluster.wait(milliseconds: 500)
        let replies = try cluster.client.received()
        #expect(sink.pending.isEmpty && replies.hasPrefix("-MOVED") && replies.contains("might overtake"))
    }

    @Test func aRangeThatIsOnItsWayHereIsLeftToTheLog() throws {
        var view = RangeView()
        view.places.merge([.init(12_182...12_182, shard: 1, epoch: 0)])
        view.expected = KeyRanges([12_182])
        cluster.host.note(view, of: 0)
        #expect(try cluster.ask("SET foo 1") == "+OK\r\n" && cluster.ask("SET a 1").hasPrefix("-MOVED"))
    }

    @Test func anotherShardsSessionComesAsAGuest() throws {
        cluster.storeVersion = 6
        let other = "\(SessionID(cluster: try cluster.configuration.ofShard(1).clusterID, number: 1))"
        #expect(
            try ask("SESSION.RUN \(other) 0 0 INCR bar", refusedWith: "stranger").hasPrefix(
                "-ERR the session is of another shard"))
        #expect(try ask("SESSION.RUN \(other) 0 0 INCR bar", refusedWith: "overdue").hasPrefix("-UNKNOWN "))
        #expect(
            try cluster.ask("SESSION.RUN \(other) 0 0 FLUSHALL").hasPrefix("-ERR the session is of shard 1,")
                && sink.envelopes.isEmpty)
    }

    @Test func aStoredRedirectionDoesNotOutliveTheKeysReturn() throws {
        cluster.storeVersion = 6
        move("bar", to: 0, epoch: 2)
        #expect(try ask("SESSION.RUN \(session) 0 0 INCR bar", refusedWith: "5061 1") == "")
        #expect(sink.pending.count == 1 && sink.envelopes.count == 1)
        sink.answer(Array(":7\r\n".utf8))
        cluster.wait(milliseconds: 1)
        #expect(try cluster.client.received() == ":7\r\n")
    }

    @Test func aSecondCopyNeverFollowsALaterCommand() throws {
        cluster.storeVersion = 6
        move("bar", to: 0, epoch: 2)
        let pipeline = "SESSION.RUN \(session) 0 0 SET bar 1\r\nSESSION.RUN \(session) 1 0 SET bar 2"
        #expect(try ask(pipeline, refusedWith: "overdue").hasPrefix("-UNKNOWN ") && sink.pending.count == 1)
        sink.answer(Array("-TRYAGAIN trireme-shard overdue\r\n".utf8))
        cluster.wait(milliseconds: 1)
        #expect(try cluster.client.received().hasPrefix("-UNKNOWN ") && sink.pending.isEmpty)
        // The next time they go one at a time, so each gets its second copy.
        #expect(try ask(pipeline, refusedWith: "overdue") == "" && sink.pending.count == 1 && sink.envelopes.count == 3)
    }

    @Test func aSessionThatHasEndedHereMayHaveLivedOnWithItsKey() throws {
        cluster.storeVersion = 6
        move("bar", to: 0, epoch: 2)
        for (reply, expected) in [(":7\r\n", ":7"), ("-TRYAGAIN trireme-shard stranger\r\n", "-NOSESSION")] {
            try cluster.client.send("SESSION.RUN \(session) 0 0 INCR bar\r\n")
            sink.failLast(.refused(.ruledOut(.sessionEnded)))
            cluster.wait(milliseconds: 1)
            sink.answer(Array(reply.utf8))
            cluster.wait(milliseconds: 1)
            #expect(try cluster.client.received().hasPrefix(expected))
        }
    }

    @Test(arguments: ["MSET bar 1 hello 1", "MULTI\r\nSET bar 1\r\nEXEC", "WATCH bar", "DEL bar"])
    func whatCannotFollowALeavingRangeRunsAsATransaction(command: String) throws {
        var view = RangeView()
        view.leaving = KeyRanges([5_061])
        cluster.host.note(view, of: 0)
        cluster.host.reach = .transactions { _ in await never() }
        try cluster.client.send(command + "\r\n")
        #expect(sink.pending.count == (command == "DEL bar" ? 1 : 0))
    }

    @Test func theKeysOfASlotAreCountedAndListed() throws {
        #expect(
            try cluster.ask("MSET bar 1 {bar}2 2 hello 3") == "+OK\r\n"
                && cluster.ask("CLUSTER COUNTKEYSINSLOT 5061") == ":2\r\n")
        #expect(
            try cluster.ask("CLUSTER GETKEYSINSLOT 866 5") == "*1\r\n$5\r\nhello\r\n"
                && cluster.ask("CLUSTER GETKEYSINSLOT 5061 1").hasPrefix("*1\r\n"))
        #expect(
            try cluster.ask("CLUSTER COUNTKEYSINSLOT 16384") == "-ERR Invalid slot\r\n"
                && cluster.ask("CLUSTER GETKEYSINSLOT 1 -1").hasPrefix("-ERR Invalid slot or"))
    }

    @Test func laterRepliesStayBehindACommandThatWaits() throws {
        cluster.late.expect(7, isKept: false)
        #expect(
            try ask("INCR bar", refusedWith: "waiting 7") == "" && cluster.client.ask("SET hello 1\r\nPING\r\n") == "")
        cluster.late.deliver(Array(":1\r\n".utf8), to: 7)
        cluster.wait(milliseconds: 1)
        #expect(try cluster.client.received() == ":1\r\n+OK\r\n+PONG\r\n")
    }

    @Test func aWaitThatNobodyEndsHasAnUnknownOutcome() throws {
        cluster.late.expect(7, isKept: false)
        #expect(try ask("INCR bar", refusedWith: "waiting 7") == "")
        cluster.wait(milliseconds: 13_000)
        #expect(try cluster.client.received().hasPrefix("-UNKNOWN ") && !cluster.late.isExpected(7))
    }

    @Test func noLibraryRepeatsARefusedWriteBehindItsPipeline() throws {
        #expect(try ask("SET bar 1\r\nSET bar 2", refusedWith: "overdue").hasPrefix("-LOCKED "))
        #expect(try ask("MSET bar 1 hello 1\r\nSET bar 2", refusedWith: "split").contains("-CROSSSLOT "))
    }

    @Test func aReadOfAllKeysStaysBehindAWriteThatWaits() throws {
        cluster.late.expect(7, isKept: false)
        #expect(try ask("SET bar 1\r\nDBSIZE", refusedWith: "waiting 7") == "" && sink.pending.isEmpty)
        cluster.late.deliver(Array("+OK\r\n".utf8), to: 7)
        #expect(try cluster.ask("PING") == "+OK\r\n:0\r\n+PONG\r\n")
    }

    @Test(arguments: ["MGET bar hello", "FLUSHALL"]) func noWritePassesACommandThatWaitsOutsideOfItsKeysQueue(
        _ command: String
    ) throws {
        cluster.late.expect(7, isKept: false)
        #expect(try ask(command + "\r\nSET hello 1", refusedWith: "waiting 7") == "" && sink.pending.isEmpty)
        cluster.late.deliver(Array("+late\r\n".utf8), to: 7)
        #expect(try cluster.ask("PING") == "+late\r\n+OK\r\n+PONG\r\n")
    }

    @Test func keysThatAMoveHasSeparatedEndASessionsRetries() throws {
        #expect(try ask("MGET bar hello", refusedWith: "split").hasPrefix("-TRYAGAIN "))
        #expect(try ask("SESSION.RUN \(session) 0 0 MGET bar hello", refusedWith: "split").hasPrefix("-CROSSSLOT "))
    }

    @Test func noForeignKeyReachesTheReplicaWithoutATransaction() throws {
        cluster.host.reach = .transactions { _ in .committed(replies: [], outputs: []) }
        #expect(try cluster.ask("EVALSHA 00 2 foo bar x").hasPrefix("-CROSSSLOT "))
        #expect(try cluster.ask("MULTI\r\nSET foo 1") == "+OK\r\n+QUEUED\r\n")
        cluster.host.reach = .none("reload")
        #expect(try cluster.ask("EXEC").hasPrefix("-CROSSSLOT ") && cluster.ask("DBSIZE") == ":0\r\n")
    }

    @Test func aTransactionOverShardsKeepsItsPlaceInAPipeline() throws {
        cluster.host.reach = .transactions { _ in await never() }
        try cluster.client.send("SET bar 1\r\nMSET bar 2 foo 2\r\nSET bar 3\r\n")
        #expect(sink.execute() == 1)
        cluster.wait(milliseconds: 5)
        #expect(try cluster.client.received() == "+OK\r\n" && sink.pending.isEmpty)
    }

    @Test func aSessionIsRedirectedOnlyByAReplicaThatHasCaughtUp() throws {
        cluster.host.catchUp = { _ in await never() }
        #expect(try cluster.ask("SESSION.RUN \(session) 0 0 INCR foo").isEmpty && sink.pending.isEmpty)
    }

    @Test func aSessionsRetryReachesTheShardThatTheKeyHasLeft() throws {
        move("bar", to: 1)
        try cluster.client.send("SESSION.RUN \(session) 0 0 INCR bar\r\n")
        #expect(sink.pending.count == 1)
    }
}
