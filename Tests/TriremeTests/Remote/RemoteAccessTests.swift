// TLS and users for remote clients.
import Foundation
import Testing
import Trireme
import TriremeAccess
import TriremeClient
import TriremeServer

@Suite(.serialized, .timeLimit(.minutes(5))) struct RemoteAccessTests {
    private let cluster = TestCluster(members: 1, durability: .memory)
    private var folder: String { cluster.directory }

    /// Each certificate signs itself. A user's secret is its name, twice.
    private func start(tls: Bool = true, needsCertificates: Bool = false) async throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        for name in ["member", "other"] { try makeCertificate(name) }
        for (name, permission, rounds) in [
            ("reader", Permission.read, 0), ("writer", .write, 0), ("default", .write, 1_000),
        ] {
            try addUser(name, permission, secret: name + name, rounds: rounds)
        }
        cluster.configuration.usersFile = folder + "/users"
        if tls {
            cluster.configuration.tls = .init(
                certificate: folder + "/member.pem", privateKey: folder + "/member.key",
                clientAuthority: needsCertificates ? folder + "/other.pem" : nil)
        }
        try await cluster.listen()
    }
    private func addUser(
        _ name: String, _ permission: Permission, secret: String, rounds: Int = 0, replacing: Bool = false
    ) throws {
        let hash = SecretHash(of: Array(secret.utf8), rounds: .init(rounds))
        try UsersFile.add(
            .init(name: name, permission: permission, hash: hash), to: folder + "/users", replacing: replacing)
    }
    private func makeCertificate(_ name: String) throws {
        let command =
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=\(UUID().uuidString) "
            + "-addext subjectAltName=IP:127.0.0.1 -out \(name).pem -keyout \(name).key 2>/dev/null"
        try Process.run(URL(filePath: "/bin/sh"), arguments: ["-c", "cd '\(folder)' && \(command)"]).waitUntilExit()
    }

    private func connect(
        as user: String? = "writer", secret: String? = nil, trusting: String? = "member", showing: String? = nil,
        host: String = "127.0.0.1"
    ) async throws -> RemoteCluster {
        var settings = cluster.settings
        settings.addresses = ["\(host):\(cluster.listeners[0]!.port)"]
        (settings.user, settings.secret) = (user, secret ?? user.map { $0 + $0 })
        settings.tls = trusting.map { trusted in
            .init(
                authority: "\(folder)/\(trusted).pem", certificate: showing.map { "\(folder)/\($0).pem" },
                privateKey: showing.map { "\(folder)/\($0).key" })
        }
        return try await RemoteCluster(settings)
    }
    private func expectRefusal(_ words: String, _ body: () async throws -> Any) async {
        let error = await #expect(throws: TriremeError.self) { _ = try await body() }
        #expect(
            error?.code == .unauthenticated && error?.message.contains(words) == true, "\(String(describing: error))")
    }

    @Test func permissionsHold() async throws {
        try await start()
        #expect(tally(try await connect().submit([UInt8](repeating: 1, count: 1 << 20))) == 1)
        #expect(tally(try await connect(as: nil, secret: "defaultdefault\r\n").submit([])) == 2)
        let reader = try await connect(as: "reader")
        #expect(await #expect(throws: TriremeError.self) { try await reader.submit([]) }?.code == .notPermitted)
        #expect(try await reader.read([200]).count == 8 + 200 << 12)
        #expect(try await reader.events(after: nil).first { _ in true }.map { tally($0.value) } == 1)
    }

    private struct Caller: ReplicatedService {
        var count = 0
        mutating func execute(_ command: [UInt8], in context: inout Context) -> String { context.user ?? "-" }
    }

    @Test func aServiceLearnsWhoSentACommand() async throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let names = ["a", String(repeating: "b", count: 64)]
        for name in names { try addUser(name, .write, secret: name + name) }
        (cluster.configuration.usersFile, cluster.configuration.execution) = (folder + "/users", .split)
        let local = try await cluster.start(0, format: true, service: Caller())
        cluster.listeners[0] = try cluster.replicas[0]!.listen(on: "127.0.0.1:0")
        try await withThrowingDiscardingTaskGroup { group in
            for name in names {
                var settings = cluster.settings
                (settings.user, settings.secret) = (name, name + name)
                let remote = try await RemoteService<Caller>(settings)
                let around = cluster.configuration.batchBytes
                for length in Array(0..<50) + stride(from: around - 300, to: around, by: 4) + [
                    cluster.configuration.maximumCommandBytes - 16
                ] {
                    group.addTask {
                        let reply = try await remote.submit([UInt8](repeating: 1, count: length))
                        #expect(reply == name)
                    }
                }
            }
        }
        #expect(try await local.submit([]) == "-")
    }

    @Test func aReaderMakesNoHold() async throws {
        try await start(tls: false)
        var settings = cluster.settings
        (settings.user, settings.secret) = ("reader", "readerreader")
        let hold = try RemoteHold("audit", atMostBytes: 1 << 20, settings)
        #expect(await #expect(throws: TriremeError.self) { try await hold.keep(after: nil) }?.code == .notPermitted)
    }

    @Test func eachWrongCredentialIsNamed() async throws {
        try await start()
        await expectRefusal("missing or wrong") { try await connect(secret: "writerwriteR") }
        await expectRefusal("missing or wrong") { try await connect(as: nil) }
        await expectRefusal("needs TLS") { try await connect(trusting: nil) }
        await expectRefusal("self signed") { try await connect(trusting: "other") }
        await expectRefusal("Hostname mismatch") { try await connect(host: "localhost") }
    }

    @Test func theMapAndAllShardsNeedTheSameUser() async throws {
        try await start()
        let shards = ListeningShards([[0], [0]])
        (shards.file.usersFile, shards.file.tls) = (
            cluster.configuration.usersFile, cluster.configuration.tls
        )
        var settings = try await shards.start().settings()
        await expectRefusal("needs TLS") { try await RemoteShards(settings) }
        settings.tls = .init(authority: folder + "/member.pem")
        await expectRefusal("missing or wrong") { try await RemoteShards(settings) }
        (settings.user, settings.secret) = ("writer", "writerwriter")
        let (remote, key) = (try await RemoteShards(settings), try shards.key(in: 1))
        #expect(tally(try await remote.submit([], key: key)) == 1)
        try addUser("writer", .write, secret: "anotheranother", replacing: true)
        try shards.hosts[0]?.reloadAccess()
        try await eventually { (try? await remote.read([], key: key)) == nil }
        withExtendedLifetime(shards) {}
    }

    @Test func aClientWithTLSRefusesAPortWithout() async throws {
        try await start(tls: false)
        await expectRefusal("speaks no TLS") { try await connect() }
    }

    @Test func aClientNeedsACertificateFromTheAuthority() async throws {
        try await start(needsCertificates: true)
        await expectRefusal("TLS has failed") { try await connect() }
        await expectRefusal("TLS has failed") { try await connect(showing: "member") }
        #expect(tally(try await connect(showing: "other").submit([])) == 1)
    }

    @Test func aReloadShutsAChangedUserOutAndBringsTheNewCertificate() async throws {
        try await start()
        let (writer, reader) = (try await connect(), try await connect(as: "reader"))
        try addUser("writer", .write, secret: "anotheranother", replacing: true)
        try makeCertificate("member")
        try cluster.listeners[0]?.reloadAccess()
        try await eventually { (try? await writer.read([])) == nil }
        #expect(tally(try await connect(secret: "anotheranother").submit([])) == 1)
        #expect(tally(try await reader.read([])) == 1)
    }
}
