// The port of a replica that has just ended: the next one waits for it, and says who may have it if it never comes free.
import Foundation
import Logging
import Testing
import Trireme
import TriremeRESP

/// Listens on a port until it is let go of.
private final class Holder: Sendable {
    let port: Int
    private let descriptor: Int32

    init() throws {
        descriptor = socket(AF_INET, streamSocket, 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = inet_addr("127.0.0.1")
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let descriptor = descriptor
        let named = withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, size) == 0 && listen(descriptor, 1) == 0 && getsockname(descriptor, $0, &size) == 0
            }
        }
        try #require(named)
        port = Int(in_port_t(bigEndian: address.sin_port))
    }
    func letGo() { close(descriptor) }
}

@Suite struct RespPortTests {
    private func server(_ port: Int, patienceMilliseconds: Int) async throws -> RespServer {
        var logger = Logger(label: "resp")
        logger.logLevel = .critical
        return try await RespServer(
            host: "127.0.0.1", port: port, provider: HandSink(), logger: logger,
            patienceMilliseconds: patienceMilliseconds
        )
    }

    @Test func aPortThatIsStillTakenIsWaitedFor() async throws {
        let holder = try Holder()
        async let started = server(holder.port, patienceMilliseconds: 50_000)
        try await Task.sleep(for: .milliseconds(100))
        holder.letGo()
        let server = try await started
        #expect(server.port == holder.port)
        await server.stop()
    }

    @Test func aPortThatStaysTakenIsSaidToBe() async throws {
        let holder = try Holder()
        defer { holder.letGo() }
        do {
            _ = try await server(holder.port, patienceMilliseconds: 40)
            Issue.record("listens at a port of another")
        } catch let error as RespPortError {
            #expect("\(error)".contains("ss -ltnp 'sport = :\(holder.port)'"))
        }
    }
}
