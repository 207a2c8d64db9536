// Commands from another host: who may send them, and how a backup travels.
import Glibc
import NIOHTTP1
import Synchronization
import Testing
import Trireme
import TriremeAdmin
import TriremeControl

@Suite(.timeLimit(.minutes(5))) struct ControlRouteTests {
    private final class Echo: Control {
        func onlyReads(_ request: String) -> Bool { request == "look" }
        func answer(_ request: String, from caller: String) -> ControlAnswer { .line("\(request) by \(caller)") }
    }
    private let here: Premises
    private let echo: Echo = Echo()

    init() throws { here = try Premises() }

    private func control(_ gate: AdminGate) async throws -> AdminServer {
        let route = ControlRoute(gate: gate, absence: "absent")
        route.attach(echo)
        return try await serve(gate) { await route.answer($0) }
    }

    @Test func changesNeedAnAdministratorWhoIsNotABrowser() async throws {
        let server = try await control(here.gate(here.tls()))
        func ask(_ line: String?, as user: String = "root", _ headers: HTTPHeaders = ["Trireme-Control": "any"])
            async throws -> AdminClient.Response
        {
            try await here.client(server.address.port, as: user).send("/control", headers: headers, body: line)
        }
        let done = try await ask("change")
        #expect(done.body == Array("change by user root at 127.0.0.1\n".utf8))
        #expect(try await ask("look", as: "reader").status == 200)
        #expect(try await ask("change", as: "writer").status == 403)
        #expect(try await ask("change", [:]).status == 403)
        #expect(try await ask("change", ["Trireme-Control": "any", "Origin": "https://example.com"]).status == 403)
        #expect(try await ask("change", ["Trireme-Control": done.headers["Trireme-Control"][0]]).status == 200)
        #expect(try await ask("change", ["Trireme-Control": "earlier"]).status == 409)
        #expect(try await ask(nil).status == 405)
        for wrong in ["a\nb", String(repeating: "a", count: 2_000)] { #expect(try await ask(wrong).status == 400) }
        await server.stop()
    }

    @Test(arguments: [false, true]) func commandsNeedBothUsersAndTLS(hasTLS: Bool) async throws {
        let server = try await control(here.gate(hasTLS ? here.tls() : nil, users: !hasTLS))
        let header = BasicCredentials(name: "root", secret: Array("rootroot".utf8)).header
        let response = try await here.client(server.address.port, trusting: hasTLS ? "server" : nil)
            .send("/control", headers: ["Trireme-Control": "any", "Authorization": header], body: "change")
        #expect(String(decoding: response.body, as: UTF8.self).contains(hasTLS ? "set usersFile in" : "set tls in"))
        await server.stop()
    }

    @Test func aStreamWaitsForItsReaderAndSaysWhyItEnds() async throws {
        let (written, report) = AsyncStream.makeStream(of: Int.self)
        let server = try await serve(here.gate(here.tls(), users: false)) { request in
            .stream { descriptor in
                guard request.path == "/endless" else { return write(descriptor, "abc", 3) == 3 ? "no\nmore" : nil }
                let piece = [UInt8](repeating: 0, count: 1 << 20)
                var mebibytes = 0
                while mebibytes < 128, send(descriptor, piece, piece.count, Int32(MSG_NOSIGNAL)) > 0 { mebibytes += 1 }
                report.yield(mebibytes)
                return nil
            }
        }
        let client = try here.client(server.address.port)
        let short = try await client.send("/short")
        #expect(short.body == Array("abc".utf8) && short.failure == "no?more")
        _ = try? await client.send("/endless") { _ in
            usleep(500_000)
            throw CancellationError()
        }
        #expect(try #require(await written.first { _ in true }) < 128)
        await server.stop()
    }

    @Test func aServerThatStallsIsNamed() async throws {
        let server = try await serve(AdminGate()) { _ in
            try? await Task.sleep(for: .seconds(600))
            return nil
        }
        var client = try here.client(server.address.port, trusting: nil)
        client.timeoutMilliseconds = 200
        // On a busy machine the connection itself may take longer.
        #expect(
            ["has not answered for 1 s", "cannot be reached (no answer in time)"].contains(await client.outcome("/")))
        await server.stop()
    }
}
