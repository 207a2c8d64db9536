// Commands and reads of the key-value store that wait for locks.
import Testing
import Trireme
import TriremeKeyValue

@Suite struct KeyValueQueueTests: HandShards {
    let shards = [HandShard(), HandShard()]

    private func useQueues() -> HandShard {
        for shard in shards { shard.version = 6 }
        return shards[0]
    }

    @Test func commandsAndReadsWaitForALockInTheirOrder() throws {
        let shard = useQueues()
        var replies: [String] = []
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "1"])) {
            replies = [
                shard.run(.get, ["bar"]), shard.run(.append, ["bar", "2"]),
                shard.run(.setMany, ["bar", "3", "hello", "3"]),
                shard.run(.append, ["hello", "4"]),
                String(decoding: shard.apply(encode(.get, ["hello"])), as: UTF8.self),
            ]
            #expect(shard.run(.get, ["hello"]) == "$-1\r\n" && shard.signal.figures.waiters == 4)
        }
        #expect(replies.map(shard.late) == ["$1\r\n1\r\n", ":2\r\n", "+OK\r\n", ":2\r\n", "$2\r\n34\r\n"])
    }

    @Test func readersShareTheirKeysAndAWriterStopsNewOnes() throws {
        let (shard, both) = (useQueues(), encode(.getMany, ["bar", "foo"]))
        var write = ""
        let first = try spread(both) {
            let second = try spread(both)
            #expect(second == "*2\r\n$-1\r\n$-1\r\n" && shard.run(.get, ["bar"]) == "$-1\r\n")
            write = shard.run(.set, ["bar", "1"])
            #expect(try spread(both) == ":0\r\n")
        }
        #expect(first == "*2\r\n$-1\r\n$-1\r\n" && shard.late(write) == "+OK\r\n")
    }

    @Test func aSessionFindsItsLateReplyAfterARestore() throws {
        let shard = useQueues()
        var (own, plain) = ("", "")
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "1"])) {
            own = String(decoding: shard.apply(encode(.append, ["bar", "2"]), session: 7), as: UTF8.self)
            plain = shard.run(.append, ["bar", "3"])
            try shard.restart()
        }
        #expect(shard.late(own) == ":2\r\n" && shard.late(plain) == "unknown")
        try shard.restart()
        #expect(shard.late(own) == ":2\r\n" && shard.run(.get, ["bar"]) == "$3\r\n123\r\n")
    }

    @Test func nothingWaitsLongForALockThatStays() throws {
        let shard = useQueues()
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "1"])) {
            let waiting = [shard.run(.set, ["bar", "2"]), shard.run(.removeAll)]
            shard.now += 10_001
            let overdue = String(decoding: KeyValueRefusal.overdue.reply, as: UTF8.self)
            #expect(shard.run(.set, ["bar", "3"]) == overdue && shard.run(.get, ["bar"]) == overdue)
            #expect(waiting.map(shard.late) == [overdue, overdue])
        }
        #expect(shard.run(.get, ["bar"]) == "$1\r\n1\r\n")
    }

    @Test func aWriteThatComesAsAQueryOrOutlivesItsSessionIsNeverExecuted() throws {
        let shard = useQueues()
        _ = try spread(encode(.setMany, ["bar", "1", "foo", "1"])) {
            _ = shard.read(encode(.append, ["bar", "2"]))
            _ = shard.apply(encode(.append, ["bar", "3"]), session: 7)
            _ = shard.apply(encode(.append, ["bar", "4"]), session: 8)
            shard.machine.sessionEnded(7, reason: .closed, at: Moment(timestamp: shard.now * 1_000, version: 6))
        }
        #expect(shard.run(.get, ["bar"]) == "$2\r\n14\r\n")
    }

    @Test func oneCommitMakesOnlySoManyBytesOfLateReplies() throws {
        let shard = useQueues()
        var reads: [String] = []
        _ = try spread(encode(.setMany, ["bar", String(repeating: "v", count: 1 << 20), "foo", "1"])) {
            reads = (0..<100).map { _ in shard.run(.get, ["bar"]) }
        }
        #expect(reads.count { shard.late($0).hasPrefix("$") } == 64)
    }

    @Test func shardsOfVersionsFiveAndSixShareTransactions() throws {
        shards[0].version = 6
        #expect(try spread(encode(.setMany, ["bar", "1", "foo", "1"])) == "+OK\r\n")
    }

    @Test func aFullQueueRefuses() throws {
        let shard = useQueues()
        _ = try spread(encode(.setMany, ["bar", "0", "foo", "1"])) {
            for _ in 0...LockQueue.waitersMaximum { shard.run(.add, ["bar"], amount: 1) }
        }
        #expect(shard.run(.get, ["bar"]) == "$5\r\n16384\r\n" && shard.signal.figures.timeouts == 1)
    }

    @Test func writesToAFrozenRangeWaitAndLearnWhereItWent() throws {
        let shard = useQueues()
        let move = try freeze(["bar"])
        let write = shard.run(.set, ["bar", "1"])
        try finish(move)
        #expect(shard.late(write) == "-TRYAGAIN trireme-shard 5061 1\r\n")
    }

    @Test func aLockKeepsOnlyItsOwnKeyFromExpiring() throws {
        let shard = useQueues()
        shard.run(.setUntil, ["bar", "1"], amount: 50)
        let reply = try spread(encode(.getMany, ["bar", "foo"])) {
            for key in 0..<100 { shard.run(.setUntil, ["{hello}\(key)", "1"], amount: 60) }
            try shard.restart()
            shard.now += 300
            shard.run(.set, ["hello", "1"])
            let (count, next) = (shard.machine.store.count, shard.machine.nextTimer)
            #expect(count == 2 && next == (shard.now + 100) * 1_000)
        }
        #expect(reply == "*2\r\n$1\r\n1\r\n$-1\r\n")
    }
}
