// The admin server of a service's shards, asked over loopback.
import Testing
import Trireme
import TriremeAdmin

@Suite(.timeLimit(.minutes(5))) struct EmbeddedHostAdminTests {
    @Test func aShardThatCannotStartIsNamedEverywhere() async throws {
        let admin = try await ReplicaAdmin.serve(host: 0, of: try ShardedPremises().cluster, on: "127.0.0.1:0") {
            ([:], [1: TriremeError(.storage, "no disk")])
        }
        var client = AdminClient(host: "127.0.0.1", port: admin.port)
        client.timeoutMilliseconds = 300_000
        func get(_ path: String) async throws -> String {
            let response = try await client.send(path)
            return "\(response.status) " + String(decoding: response.body, as: UTF8.self)
        }
        #expect(try await get("/healthz") == "200 ok\nshard 1 does not run: no disk (ranges 8192-16383)\n")
        #expect(try await get("/readyz").hasPrefix("503 shard 0 is not ready: it is starting"))
        #expect(try await get("/shards/1/healthz") == "503 the replica has ended: no disk\n")
        #expect(try await get("/shards/2/status").hasPrefix("404 there is no shard 2"))
        #expect(try await get("/metrics").contains("trireme_shard_running{shard=\"1\"} 0"))
        await admin.stop()
    }
}
