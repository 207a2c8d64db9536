// The small HTTP server beside a replica, asked by the client that asks other members.
import Testing
import Trireme
import TriremeAdmin

@Suite struct AdminServerTests {
    private func serve(_ body: (HostPort) async throws -> Void) async throws {
        // Other tests may keep all threads for tasks busy for a minute.
        let server = try await AdminServer(at: HostPort.toListen(at: "127.0.0.1:0")!, idleSeconds: 600) {
            $0.path == "/long" ? .text(String(repeating: "x", count: 300_000)) : $0.path == "/a" ? .text("b") : nil
        }
        try await body(server.address)
        await server.stop()
    }

    @Test func pagesAreServed() async throws {
        try await serve { address in
            func get(_ path: String) async -> [UInt8]? {
                await AdminClient.get(path, from: address, timeoutMilliseconds: 300_000)
            }
            #expect(await get("/a") == Array("b".utf8))
            #expect(await get("/a?b=c") == Array("b".utf8))
            #expect(await get("/long")?.count == 300_000)
            #expect(await get("/none") == nil)
        }
    }

    @Test func whoeverDoesNotAnswerIsNoError() async {
        #expect(await AdminClient.get("/", from: HostPort("127.0.0.1:1")!) == nil)
    }

    @Test func addressesHaveAnAddressAndAPort() {
        #expect(HostPort("10.0.0.1:7500")?.description == "10.0.0.1:7500")
        for wrong in [
            "", "10.0.0.1", "10.0.0.1:", ":7500", "10.0.0.1:0", "10.0.0.1:65536", "10.0.0.256:1", "a:1:2",
            " 10.0.0.1:1",
        ] {
            #expect(HostPort(wrong) == nil, "\(wrong)")
        }
    }
}
