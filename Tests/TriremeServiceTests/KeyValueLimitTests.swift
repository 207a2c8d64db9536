// The key-value service keeps its own limits, and its refusals abort transactions.
import Testing

@Suite struct KeyValueLimitTests {
    private static let aborted = "-EXECABORT Transaction discarded because of previous errors.\r\n"

    @Test(arguments: [2, 3, 4]) func whatCommandsStoreASnapshotRestores(version: Int) {
        var random = SeededBytes(state: 0x9E37_79B9)
        for round in 0..<1_500 {
            let fault = ExtremeCommands.run(random.take(200), version: version)
            #expect(fault == nil, "round \(round)")
            if fault != nil { break }
        }
    }
    private struct SeededBytes {
        var state: UInt64
        mutating func take(_ count: Int) -> [UInt8] {
            (0..<count).map { _ in
                state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                return UInt8(state >> 56)
            }
        }
    }

    @Test func compareAndSet() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        #expect(try client.ask("SET k a IFEQ a\r\nSET k a\r\nSET k b IFEQ x GET\r\n") == "$-1\r\n+OK\r\n$1\r\na\r\n")
        #expect(
            try client.ask("SET k b IFEQ a PXAT 99999999999999\r\nPEXPIRETIME k\r\n") == "+OK\r\n:99999999999999\r\n")
        #expect(try client.ask("SCAN 0 TYPE StRiNg COUNT 999\r\n").hasSuffix("*1\r\n$1\r\nk\r\n"))
        #expect(
            try client.ask("DELEX k IFEQ a\r\nDELEX k IFEQ b\r\nSET k a NX IFEQ b\r\n")
                == ":0\r\n:1\r\n-ERR syntax error\r\n")
    }

    @Test func aRefusalAbortsTheTransaction() throws {
        let long = String(repeating: "x", count: 70_000)
        for before in [
            "MULTI\r\n" + array("SET", "k", long), array("WATCH", long) + "MULTI\r\n",
            "WATCH k\r\n" + array("GET", long) + "MULTI\r\n", "MULTI\r\nCLIENT BOGUS\r\n",
        ] {
            let harness = RespHarness()
            let client = try harness.connect()
            #expect(try client.ask(before + "INCR n\r\nEXEC\r\nGET n\r\n").hasSuffix(Self.aborted + "$-1\r\n"))
        }
    }

    @Test func aDiscardedTransactionLeavesTheConnectionAsItWas() throws {
        let harness = RespHarness()
        let client = try harness.connect()
        let replies = try client.ask("MULTI\r\nHELLO 3\r\nCLIENT SETNAME x\r\nDISCARD\r\nCLIENT GETNAME\r\n")
        #expect(replies.hasSuffix("+OK\r\n$-1\r\n"))
        #expect(try client.ask("MULTI\r\nCLIENT SETNAME x\r\nEXEC\r\nCLIENT GETNAME\r\n").hasSuffix("$1\r\nx\r\n"))
    }
}
