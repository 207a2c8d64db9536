// Locks as libraries have them: a key that expires, and scripts that release or extend it.
import Testing

@Suite struct RespLockTests {
    private static let release = """
        local token = redis.call("GET", KEYS[1])  -- its holder
        if not token or token ~= ARGV[1] then
            return 0
        end
        redis.call('del', KEYS[1]);
        return 1
        """
    private static let short =
        "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('pexpire',KEYS[1],ARGV[2]) else return 0 end"

    @Test func onlyItsHolderReleasesIt() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        #expect(try client.ask("SET lock me NX PX 10000\r\nSET lock you NX PX 10000\r\n") == "+OK\r\n$-1\r\n")
        #expect(try client.ask(array("EVAL", Self.release, "1", "lock", "you")) == ":0\r\n")
        // Its hash is known from now on: `sha1sum` has the same.
        let hash = try client.ask(
            array(
                "SCRIPT", "LOAD",
                "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end"))
        #expect(hash == "$40\r\nae3671744a5dbb24ea37ef607b8b10ac7856d43e\r\n")
        let digits = String(hash.dropFirst(4).prefix(40))
        #expect(try client.ask(array("SCRIPT", "EXISTS", digits, "none")) == "*2\r\n:1\r\n:0\r\n")
        #expect(try client.ask(array("EVALSHA", digits, "1", "lock", "me")) == ":1\r\n")
        #expect(try client.ask("EXISTS lock\r\n") == ":0\r\n")
        #expect(try client.ask(array("EVALSHA", "0", "1", "lock", "me")).hasPrefix("-NOSCRIPT"))
        #expect(try client.ask(array("EVAL", "return 1", "0")).hasPrefix("-ERR scripts are not executed here"))
        #expect(try client.ask(array("EVAL", Self.release, "0")).hasPrefix("-ERR the script needs"))
    }

    @Test func itExpiresByTheAgreedTime() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        #expect(try client.ask("SET lock me PX 100\r\nPTTL lock\r\n") == "+OK\r\n:100\r\n")
        harness.sink.time += 90
        #expect(
            try client.ask(array("EVAL", Self.short, "1", "lock", "you", "500") + "PTTL lock\r\n") == ":0\r\n:10\r\n")
        #expect(
            try client.ask(array("EVAL", Self.short, "1", "lock", "me", "500") + "PTTL lock\r\n") == ":1\r\n:500\r\n")
        harness.sink.time += 501
        #expect(try client.ask("GET lock\r\nDBSIZE\r\n") == "$-1\r\n:0\r\n")
    }
}
