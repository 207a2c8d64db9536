// The admin server of an embedded replica, asked over loopback.
import Foundation
import Testing
import Trireme
import TriremeAdmin

@Suite(.serialized, .timeLimit(.minutes(5))) struct EmbeddedAdminTests {
    private struct Status: Decodable {
        struct Event: Decodable { let text: String }
        let replica: Int
        let isReady: Bool
        let reason: String?
        let events: [Event]?
    }
    private struct Cluster: Decodable {
        struct Member: Decodable {
            let page: String?
            let reason: String
            let status: Status?
        }
        let members: [Member]
    }

    /// `nil` unless the answer is 200.
    private func get(_ path: String, _ address: String) async -> String? {
        await AdminClient.get(path, from: HostPort(address)!, timeoutMilliseconds: 300_000)
            .map { String(decoding: $0, as: UTF8.self) }
    }
    private func json<Value: Decodable>(_: Value.Type, _ path: String, _ address: String) async throws -> Value {
        try JSONDecoder().decode(Value.self, from: Data(try #require(await get(path, address)).utf8))
    }
    private func started(members: Int = 1) async throws -> TestCluster {
        let cluster = TestCluster(members: members)
        for id in 0..<members { try await cluster.start(id, format: true) }
        return cluster
    }
    private func refusal(_ replica: Replica?, on address: String?) async -> TriremeError? {
        await #expect(throws: TriremeError.self) { _ = try await replica?.serveAdmin(on: address) }
    }

    @Test func allPagesOfTheDaemonAreServed() async throws {
        let cluster = try await started()
        _ = try await cluster.replicas[0]!.submit([UInt8](repeating: 0, count: 16))
        let admin = try await cluster.replicas[0]!.serveAdmin(on: "127.0.0.1:0")
        #expect(admin.port > 0 && admin.address == "127.0.0.1:\(admin.port)")
        #expect(await get("/", admin.address)?.contains("<title>Trireme</title>") == true)
        for path in ["/page.css", "/page.js", "/cluster"] { #expect(await get(path, admin.address) != nil) }
        #expect(await get("/healthz", admin.address) == "ok\n")
        try await eventually { await get("/readyz", admin.address) == "ready\n" }
        try await eventually {
            await get("/metrics", admin.address)?.contains("\ntrireme_own_commands_total 1\n") == true
        }
        try await eventually { try await json(Status.self, "/status", admin.address).events?.isEmpty == false }
        await admin.stop()
    }

    @Test func membersFindEachOthersPages() async throws {
        let cluster = try await started(members: 3)
        let first = try await cluster.replicas[0]!.serveAdmin(on: "127.0.0.1:0")
        let second = try await cluster.replicas[1]!.serveAdmin(on: "127.0.0.1:0")
        try await eventually {
            let members = try await json(Cluster.self, "/cluster", first.address).members
            return members[1].status?.replica == 1 && members[2].reason.hasPrefix("heard")
        }
        let members = try await json(Cluster.self, "/cluster", first.address).members
        #expect(members.map(\.page) == ["http://\(first.address)", "http://\(second.address)", nil])
        #expect(members[2].reason.contains("serveAdmin"))
        await first.stop()
        await second.stop()
    }

    @Test func oneMembersPageDoesNotPassForAnothers() async throws {
        let other = try await started()
        let stranger = try await other.replicas[0]!.serveAdmin(on: "127.0.0.1:0")
        let cluster = TestCluster()
        cluster.configuration.members[1].adminAddress = stranger.address
        try await cluster.start(0, format: true)
        let admin = try await cluster.replicas[0]!.serveAdmin(on: "127.0.0.1:0")
        let member = try await json(Cluster.self, "/cluster", admin.address).members[1]
        #expect(member.page == "http://\(stranger.address)" && member.status == nil)
        await admin.stop()
        await stranger.stop()
        withExtendedLifetime(other) {}
    }

    @Test func aPortInUseIsRefusedUntilItsServerStops() async throws {
        let cluster = try await started()
        let first = try await cluster.replicas[0]!.serveAdmin(on: "127.0.0.1:0")
        let error = await refusal(cluster.replicas[0], on: first.address)
        #expect(error?.code == .network && error?.message.contains(first.address) == true)
        await first.stop()
        await first.stop()
        // Without an argument, the address is that of the configuration.
        cluster.stop(0)
        cluster.configuration.members[0].adminAddress = first.address
        try await cluster.start(0)
        let second = try await cluster.replicas[0]!.serveAdmin()
        #expect(second.address == first.address)
        await second.stop()
    }

    @Test func aBadAddressIsRefused() async throws {
        let cluster = try await started()
        for wrong in [nil, "", "9100", ":9100", "127.0.0.1", "localhost:9100", "127.0.0.1:65536", "::1:9100"] {
            let error = await refusal(cluster.replicas[0], on: wrong)
            #expect(error?.code == .invalidArgument && error?.message.contains("127.0.0.1:9100") == true)
        }
    }

    @Test func theServerSaysThatItsReplicaHasStopped() async throws {
        let cluster = try await started()
        let admin = try await cluster.replicas[0]!.serveAdmin(on: "127.0.0.1:0")
        cluster.replicas[0]!.stop()
        for path in ["/healthz", "/readyz"] { #expect(await get(path, admin.address) == nil) }
        #expect(try await json(Status.self, "/status", admin.address).reason == "it has ended")
        #expect(await get("/metrics", admin.address)?.contains("\ntrireme_ready 0\n") == true)
        #expect(await refusal(cluster.replicas[0], on: "127.0.0.1:0")?.code == .stopped)
        await admin.stop()
    }

    @Test func theServerDoesNotKeepItsReplicaAlive() async throws {
        let cluster = try await started()
        let admin = try await cluster.replicas[0]!.serveAdmin(on: "127.0.0.1:0")
        cluster.replicas[0] = nil
        try await eventually { await get("/healthz", admin.address) == nil }
        #expect(try await json(Status.self, "/status", admin.address).reason == "it has ended")
        try await eventually { (try? await cluster.start(0)) != nil }
        // The directory belongs to another replica now.
        #expect(try await json(Status.self, "/status", admin.address).isReady == false)
        await admin.stop()
    }

    @Test func aServerThatNobodyRefersToFreesItsPort() async throws {
        let cluster = try await started()
        let address = try await cluster.replicas[0]!.serveAdmin(on: "127.0.0.1:0").address
        try await eventually { (try? await cluster.replicas[0]!.serveAdmin(on: address)) != nil }
    }
}
