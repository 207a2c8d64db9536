// Who gets in at an admin address, and who gets a secret.
import Foundation
import NIOCore
import NIOPosix
import Synchronization
import TestSupport
import Testing
import Trireme
import TriremeAccess
import TriremeAdmin

@Suite(.timeLimit(.minutes(5))) struct AdminGateTests {
    private let here: Premises

    init() throws { here = try Premises() }

    @Test func pagesNeedAUserAndHealthChecksDoNot() async throws {
        let server = try await serve(here.gate(here.tls()))
        var client = try here.client(server.address.port)
        #expect(await client.outcome("/metrics").hasPrefix("401"))
        #expect(await client.outcome("/healthz/../metrics").hasPrefix("401"))
        #expect(await client.outcome("/readyz") == "200 unknown")
        client.credentials = BasicCredentials(name: "reader", secret: Array("rootroot".utf8))
        #expect(await client.outcome("/metrics").hasPrefix("401"))
        #expect(await client.outcome("/healthz") == "200 unknown")
        #expect(try await here.client(server.address.port, as: "reader").outcome("/metrics") == "200 reader")
        #expect(try await here.client(server.address.port, trusting: nil).outcome("/").contains("uses TLS"))
        #expect(here.lines(with: "wrong name or secret (client 127.0.0.1)") == 1 && here.lines(with: "plaintext") == 1)
        await server.stop()
    }

    @Test func pagesNeedAClientCertificateAndHealthChecksDoNot() async throws {
        let server = try await serve(here.gate(here.tls(clients: "other"), users: false))
        let port = server.address.port
        #expect(try await here.client(port).outcome("/metrics").hasPrefix("403"))
        #expect(try await here.client(port).outcome("/healthz") == "200 unknown")
        #expect(try await here.client(port, showing: "other").outcome("/metrics") == "200 anybody")
        // The alert may be lost when the connection is reset.
        let refusals = [AdminFailure.refusesCertificate, .closed].map(\.description)
        #expect(refusals.contains(try await here.client(port, showing: "server").outcome("/metrics")))
        await server.stop()
        #expect(here.lines(with: "no certificate") == 1 && here.lines(with: "handshake failed") == 1)
    }

    @Test func aSecretGoesToAVerifiedServerAlone() async throws {
        let secrets = Mutex(0)
        let site: AdminServer.Site = { request in
            if request.headers.contains(name: "Authorization") { secrets.withLock { $0 += 1 } }
            return .json(#"{"replica": 1}"#)
        }
        let plain = try await serve(AdminGate(), site)
        let server = try await serve(here.gate(here.tls(), users: false), site)
        let port = server.address.port
        #expect(try await here.client(plain.address.port, as: "root", trusting: nil).outcome("/").hasPrefix("200"))
        #expect(try await here.client(port, as: "root", trusting: "other").outcome("/") == "\(AdminFailure.untrusted)")
        #expect(try await here.client(port, as: "root", host: "localhost").outcome("/") == "\(AdminFailure.otherName)")

        // A member passes its caller's secret on.
        let gate = try here.gate(here.tls())
        let member = try await serve(gate) { request in
            let place = OtherMembers.Place(
                id: 1, address: server.address, name: "localhost", isLookedUp: request.path == "/looked-up",
                isListed: request.path != "/announced")
            let found = await OtherMembers(gate: gate, timeoutMilliseconds: longTimeout).ask(
                [place], for: request.caller!)
            return .text(found[1] == .status(.members(["replica": .integer(1)])) ? "found" : "\(found)")
        }
        #expect(try await here.client(member.address.port, as: "root").outcome("/announced") == "200 found")
        #expect(try await here.client(member.address.port, as: "root").outcome("/looked-up").contains("must list"))
        #expect(secrets.withLock { $0 } == 0)
        #expect(try await here.client(member.address.port, as: "root").outcome("/listed") == "200 found")
        #expect(secrets.withLock { $0 } == 1)
        for server in [plain, server, member] { await server.stop() }
    }

    private func connect(_ server: AdminServer) async throws -> any Channel {
        try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup).connectTimeout(.minutes(5))
            .connect(host: "127.0.0.1", port: Int(server.address.port)).get()
    }
    /// Whether the server closes it, long before any other timeout.
    private func closes(_ channel: any Channel) async throws -> Bool {
        for _ in 0..<3_000 where channel.isActive { try await Task.sleep(for: .milliseconds(10)) }
        return !channel.isActive
    }

    @Test func anUnknownCallerGetsLittleTime() async throws {
        let server = try await serve(here.gate(here.tls()), admissionMilliseconds: 50)
        #expect(try await closes(connect(server)))
        await server.stop()
    }

    @Test func unknownCallersGetFewBytesAndFewPlaces() async throws {
        let server = try await serve(here.gate(nil))
        let talker = try await connect(server)
        let header = "GET / HTTP/1.1\r\nCookie: " + String(repeating: "x", count: 40_000)
        talker.writeAndFlush(ByteBuffer(string: header), promise: nil)
        #expect(try await closes(talker))
        var silent: [any Channel] = []
        for _ in 0..<AdminServer.admission.connections { silent.append(try await connect(server)) }
        #expect(try await here.client(server.address.port, trusting: nil).outcome("/healthz") == "200 unknown")
        #expect(try await closes(silent[0]))
        #expect(silent.dropFirst().allSatisfy { $0.isActive })
        await server.stop()
    }

    @Test func readersLeavePlacesForAdministratorsAndLoseTheirsWhenRemoved() async throws {
        let access = try Access(usersFile: here.users, tls: nil)
        let (callers, report) = AsyncStream.makeStream(of: String.self)
        let server = try await serve(AdminGate(access, warn: here.warn)) { request in
            report.yield(request.caller?.name ?? "nobody")
            return .text("")
        }
        var open: [any Channel] = []
        func isAdmitted(_ name: String) async throws -> Bool {
            let header = BasicCredentials(name: name, secret: Array((name + name).utf8)).header
            open.append(try await connect(server))
            try await open.last?.writeAndFlush(
                ByteBuffer(string: "GET /healthz HTTP/1.1\r\nAuthorization: \(header)\r\n\r\n"))
            return await callers.first { _ in true } == name
        }
        for _ in 0..<AdminConnections.admittedMaximum { #expect(try await isAdmitted("reader")) }
        #expect(try await !isAdmitted("writer"))
        #expect(try await isAdmitted("root"))
        try UsersFile.remove("reader", from: here.users)
        #expect(access.reload().isEmpty)
        #expect(try await isAdmitted("writer"))
        #expect(try await closes(open[0]))
        await server.stop()
    }

    @Test func theAddressWithTheMostConnectionsLosesItsOldest() {
        let objects = (0..<6).map { _ in NSObject() }
        var callers = UnknownCallers<Int>(maximum: 3)
        let losers = ["a", "b", "b", "b", "c", "d"].enumerated().map {
            callers.add($0.offset, id: ObjectIdentifier(objects[$0.offset]), from: $0.element)
        }
        #expect(losers == [nil, nil, nil, 1, 2, 0])
    }

    @Test func eachKindOfRefusalIsLoggedOnceAMinute() {
        let refusals = RefusalLog("test", warn: here.warn)
        for second: UInt64 in [0, 1, 59, 60] { refusals.note(.http, from: "a", at: second * 1_000_000_000) }
        refusals.note(.busy, from: "a", at: 60_000_000_000)
        #expect(here.lines(with: "HTTP") == 2 && here.lines(with: "2 more") == 1 && here.lines(with: "slow hash") == 1)
    }

    private struct Idle: StateMachine {
        let digest: UInt64 = 0
        func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {}
        func snapshot(to writer: inout SnapshotWriter) {}
        func restore(from reader: inout SnapshotReader) {}
    }

    @Test func anEmbeddedReplicaFollowsItsConfigurationAndReloads() async throws {
        // The other two members never start.
        var configuration = Configuration(
            clusterID: .random(), members: (0..<3).map { .init(id: $0, address: "127.0.0.1") }, interface: "lo",
            group: .init(address: "239.77.2.2", port: TestPorts.take()), durability: .memory)
        (configuration.tls, configuration.usersFile) = (here.tls(), here.users)
        let replica = try await Replica(
            configuration, id: 0, dataDirectory: here.users + "-data", format: true, stateMachine: Idle())
        defer { replica.stop() }
        let admin = try await replica.serveAdmin(on: "127.0.0.1:0")
        let reader = try here.client(admin.port, as: "reader")
        #expect(try await here.client(admin.port).outcome("/readyz") == "503 not ready\n")
        #expect(await reader.outcome("/readyz").count > 20)
        #expect(StatusPage(received: try await reader.send("/counters").body)?.isLive == true)

        try UsersFile.remove("reader", from: here.users)
        try here.makeCertificate("server")
        try admin.reload()
        #expect(await reader.outcome("/status") == "\(AdminFailure.untrusted)")
        #expect(try await here.client(admin.port, as: "reader").outcome("/status").hasPrefix("401"))
        unlink(here.users)
        #expect(throws: TriremeError.self) { try admin.reload() }
        #expect(try await here.client(admin.port, as: "root").outcome("/status").hasPrefix("200"))
        await admin.stop()
    }

    @Test func basicCredentialsAreParsed() {
        let credentials = BasicCredentials(name: "a", secret: Array("b:ü".utf8))
        #expect(BasicCredentials(header: credentials.header) == credentials)
        #expect(BasicCredentials(header: "bASIC  YTo=") == BasicCredentials(name: "a", secret: []))
        for wrong in ["", "Basic", "Bearer YTpi", "Basic YQ==", "Basic !", "Basic YTpi x"] {
            #expect(BasicCredentials(header: wrong) == nil, "\(wrong)")
        }
    }
}
