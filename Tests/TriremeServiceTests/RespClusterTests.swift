// Redis Cluster as one node's clients see it: which keys it serves, and how it describes the cluster.
import Testing
import Trireme

private let moved: String = "-MOVED 12182 192.0.2.12:7001\r\n"

struct RespClusterTests {
    private let cluster: HandCluster
    private var sink: HandSink { cluster.harness.sink }
    init() throws { cluster = try HandCluster() }

    /// Commands on keys that take no key.
    private static let keyless: Set<String> = ["keys", "scan", "randomkey", "wait"]
    private static let release: String =
        "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"

    /// Every command of the groups with keys, with the least number of arguments that it takes, all of them `key`.
    private func commands(on key: String) throws -> [String] {
        let pattern = /\$\d+\r\n([a-z]+)\r\n:-?(\d)\r\n[^@]*(?:@\w+\r\n\+)*@(?:string|hash|keyspace)\r\n/
        return try cluster.ask("COMMAND").matches(of: pattern).filter { !Self.keyless.contains(String($0.1)) }.map {
            $0.1 + String(repeating: " \(key)", count: Int($0.2)! - 1)
        }
    }

    @Test func noCommandOnAnotherShardsKeyReachesTheReplica() throws {
        let commands = try commands(on: "foo")
        #expect(commands.count >= 52)
        let session = "SESSION.RUN \(try cluster.configuration.ofShard(0).clusterID):7 0 0 "
        let script = "EVAL \"\(Self.release)\" 1 foo bar"
        for command in commands + [script, "EVALSHA 00 1 foo bar"] {
            for line in [command, session + command] {
                try cluster.client.send(line + "\r\n")
                #expect(sink.pending.isEmpty, "\(line)")
                #expect(try cluster.client.ask("") == moved, "\(line)")
            }
        }
        #expect(try cluster.ask("WATCH foo") == moved)
        #expect(try cluster.ask("DBSIZE") == ":0\r\n")
    }

    @Test func ownKeysAreServed() throws {
        for command in try commands(on: "bar") { #expect(!(try cluster.ask(command)).contains("MOVED"), "\(command)") }
        // Values are no keys, a hash tag decides, and keys of one shard need not share a slot.
        #expect(try cluster.ask("MSET bar foo hello foo {bar}foo foo") == "+OK\r\n")
        #expect(try cluster.ask("EVAL \"\(Self.release)\" 1 bar foo") == ":1\r\n")
        #expect(try cluster.ask("GET {foo}bar") == moved)
        #expect(cluster.probes == 3)
    }

    @Test func theLastRangeOfAShardIsItsOwn() throws {
        for (range, isOwn) in [(0, true), (8_191, true), (8_192, false), (16_383, false)] {
            let key = try #require((0...).lazy.map { "k\($0)" }.first { KeyRange.of($0) == range })
            #expect(try cluster.ask("EXISTS \(key)").hasPrefix(isOwn ? ":0" : "-MOVED \(range) "))
        }
    }

    @Test(arguments: [
        "MGET bar foo", "MGET foo bar", "DEL bar hello foo", "MSET bar 1 foo 2", "MSETNX bar 1 foo 2", "RENAME bar foo",
        "RENAMENX bar foo", "EXISTS bar foo", "TOUCH bar foo", "UNLINK bar foo", "WATCH bar foo",
        "EVALSHA 00 2 bar foo x",
    ])
    func keysOfTwoShardsAreRefused(_ command: String) throws {
        try cluster.client.send(command + "\r\n")
        #expect(sink.pending.isEmpty)
        #expect(try cluster.client.received().hasPrefix("-CROSSSLOT "))
    }

    @Test(arguments: ["EVAL x 2 foo", "EVAL x -1 foo", "EVAL x 9223372036854775807 foo", "SESSION.RUN a 0 0 get"])
    func aCommandWhoseKeysCannotBeToldIsRefused(_ command: String) throws {
        #expect(try cluster.ask(command).hasPrefix("-ERR "))
    }

    @Test func aTransactionWithAnotherShardsKeyExecutesNothing() throws {
        let aborted = "-EXECABORT Transaction discarded because of previous errors.\r\n"
        #expect(try cluster.ask("MULTI\r\nSET bar 1\r\nSET foo 1\r\nEXEC") == "+OK\r\n+QUEUED\r\n" + moved + aborted)
        #expect(try cluster.ask("WATCH foo\r\nMULTI\r\nSET bar 1\r\nEXEC") == moved + "+OK\r\n+QUEUED\r\n" + aborted)
        #expect(try cluster.ask("DBSIZE") == ":0\r\n")
        #expect(try cluster.ask("MULTI\r\nSET bar 1\r\nCLUSTER INFO\r\nEXEC").contains("*2\r\n+OK\r\n$"))
    }

    @Test func repliesKeepTheirOrderWhileOneWaitsForAProbe() throws {
        cluster.answers[2] = .timeout
        #expect(try cluster.client.ask("SET bar 1\r\nGET foo\r\nPING\r\n") == "+OK\r\n")
        #expect(try cluster.harness.connect(id: 8).ask("GET bar\r\n") == "$1\r\n1\r\n")
        for _ in 0..<11 { cluster.wait(milliseconds: 100) }
        #expect(try cluster.client.received() == "-MOVED 12182 192.0.2.13:7001\r\n+PONG\r\n")
    }

    @Test func aSessionStaysInItsShard() throws {
        let other = "\(try cluster.configuration.ofShard(1).clusterID):7"
        #expect(try cluster.ask("SESSION.RUN \(other) 0 0 INCR foo") == moved)
        #expect(try cluster.ask("SESSION.RUN \(other) 0 0 INCR bar").hasPrefix("-ERR the session is of shard 1,"))
        #expect(try cluster.ask("COMMAND GETKEYS SESSION.RUN a 0 0 MSET k 1 l 2") == array("k", "l"))
        #expect(try cluster.ask("COMMAND GETKEYS EVAL x 2 k l m") == array("k", "l"))
    }

    @Test func theClusterIsDescribed() throws {
        cluster.answers[1] = .refusal
        let lines = try cluster.ask("CLUSTER NODES").split(separator: "\r\n")[1].split(separator: "\n")
        let ids = lines.map { String($0.prefix(40)) }
        #expect(Set(ids).count == 6)
        #expect(
            lines.map { $0.dropFirst(41) } == [
                "192.0.2.10:7000@0 myself,master - 0 0 1 connected 0-8191",
                "192.0.2.11:7000@0 slave,fail \(ids[0]) 0 0 1 disconnected",
                "192.0.2.12:7000@0 slave \(ids[0]) 0 0 1 connected",
                "192.0.2.12:7001@0 master - 0 0 2 connected 8192-16383",
                "192.0.2.13:7001@0 slave \(ids[3]) 0 0 2 connected",
                "192.0.2.11:7001@0 slave,fail \(ids[3]) 0 0 2 disconnected",
            ])
        #expect(try cluster.ask("CLUSTER MYID") == "$40\r\n\(ids[0])\r\n")
        func slots(_ empty: String) -> String {
            func node(_ host: Int, _ port: Int, _ line: Int) -> String {
                "*4\r\n$10\r\n192.0.2.1\(host)\r\n:\(port)\r\n$40\r\n\(ids[line])\r\n\(empty)\r\n"
            }
            return "*2\r\n*4\r\n:0\r\n:8191\r\n" + node(0, 7_000, 0) + node(2, 7_000, 2) + "*4\r\n:8192\r\n:16383\r\n"
                + node(2, 7_001, 3) + node(3, 7_001, 4)
        }
        #expect(try cluster.ask("cluster slots") == slots("*0"))
        let shards = "*2\r\n*4\r\n$5\r\nslots\r\n*2\r\n:0\r\n:8191\r\n$5\r\nnodes\r\n*3\r\n*14\r\n$2\r\nid\r\n"
        #expect(try cluster.ask("CLUSTER SHARDS").hasPrefix(shards))
        #expect(try cluster.ask("HELLO 3").contains("mode\r\n$7\r\ncluster\r\n"))
        #expect(try cluster.ask("CLUSTER SLOTS") == slots("%0"))
        let health = try cluster.ask("CLUSTER SHARDS").matches(of: /health\r\n\$\d\r\n(\w+)/).map(\.1)
        #expect(health == ["online", "fail", "online", "online", "online", "fail"])
        #expect(try cluster.ask("CLUSTER INFO").contains("cluster_state:ok\r\ncluster_slots_assigned:16384\r\n"))
        #expect(try cluster.ask("INFO").contains("cluster_enabled:1\r\n"))
    }

    @Test func theOtherCommandsOfAClusterAnswer() throws {
        #expect(try cluster.ask("CLUSTER KEYSLOT {foo}.x\r\nASKING\r\nREADONLY") == ":12182\r\n+OK\r\n+OK\r\n")
        #expect(try cluster.ask("ASKING\r\nGET foo") == "+OK\r\n" + moved)
        #expect(
            try cluster.ask("CLUSTER KEYSLOT") == "-ERR wrong number of arguments for 'cluster|keyslot' command\r\n")
        #expect(try cluster.ask("CLUSTER FAILOVER").hasPrefix("-ERR only CLUSTER SLOTS,"))
    }

    @Test func withoutShardsThereIsNoCluster() throws {
        let client = try RespHarness().connect()
        #expect(try client.ask("CLUSTER SLOTS\r\n").hasPrefix("-ERR unknown command"))
        #expect(try client.ask("MSET bar 1 foo 2\r\n") == "+OK\r\n")
        #expect(try client.ask("INFO cluster\r\n").contains("cluster_enabled:0"))
        #expect(try !client.ask("COMMAND LIST\r\n").contains("asking"))
    }

    @Test func onlyAProbeIsAnsweredWithoutAUser() throws {
        let cluster = try HandCluster(access: HandAccess())
        for command in ["CLUSTER SLOTS", "GET foo"] { #expect(try cluster.ask(command).hasPrefix("-NOAUTH")) }
        #expect(try cluster.ask("AUTH read secret\r\nCLUSTER INFO").contains("cluster_state:ok"))
        for (shard, answer) in [(0, "ready 1 0,1,2\n"), (1, "")] {
            let prober = try cluster.harness.connect(id: 8)
            let question = "\0trireme \(try cluster.configuration.ofShard(shard).clusterID)\nAUTH read secret\r\n"
            #expect(try prober.ask(question) == answer && prober.isClosed)
        }
    }
}
