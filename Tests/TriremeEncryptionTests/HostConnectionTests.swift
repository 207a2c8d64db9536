// The connection to a bench daemon: who is admitted.
import CTrireme
import Foundation
import Glibc
import Testing
import TriremeBench
import TriremeBenchSuite
import TriremeEncryption

@Suite struct HostConnectionTests {
    private let token: BenchToken = BenchToken(KeyFile())

    private func refusal(_ body: () throws -> Void) -> String {
        do { try body() } catch { return "\(error)" }
        return ""
    }
    private func socketPair() -> (Int32, Int32) {
        var ends: [Int32] = [0, 0]
        socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &ends)
        return (ends[0], ends[1])
    }
    /// What both sides say when each proves that it holds its token.
    ///
    /// Each side blocks until the other answers, so each gets its own thread. No task starts a side, since a task may wait minutes for its turn.
    private func meet(daemon: BenchToken, controller: BenchToken) async -> (daemon: String, controller: String) {
        let (one, other) = socketPair()
        let served = onThreadOfItsOwn {
            try HostConnection(one, peer: "the controller").admit(daemon, milliseconds: 300_000)
        }
        let asked = onThreadOfItsOwn {
            try HostConnection(other, peer: "the daemon").meetDaemon(controller, milliseconds: 300_000)
        }
        return (await served.value, await asked.value)
    }
    private func onThreadOfItsOwn(_ body: @escaping @Sendable () throws -> Void) -> Task<String, Never> {
        let (said, sink) = AsyncStream.makeStream(of: String.self)
        Thread.detachNewThread {
            sink.yield(self.refusal(body))
            sink.finish()
        }
        return Task { await said.reduce("", +) }
    }

    @Test func bothSidesProveThatTheyHoldTheToken() async throws {
        // As an earlier release wrote it, and as a key file.
        let digits = String(repeating: "0123456789abcdef", count: 4)
        let tokens = try [digits + "\n", "1 aes-256-gcm \(digits)", "1 chacha20-poly1305 \(digits)"].map {
            BenchToken(try KeyFile(text: $0, path: "token"))
        }
        #expect(await meet(daemon: tokens[0], controller: tokens[1]) == ("", ""))
        for other in [token, tokens[2]] {
            let different = await meet(daemon: tokens[0], controller: other)
            #expect(
                different.daemon.contains("token") && different.controller.hasPrefix("the daemon has another token"))
        }
    }

    @Test func anOlderDaemonIsNamed() {
        let (mine, theirs) = socketPair()
        defer { close(theirs) }
        write(theirs, [32, 0, 0, 0, 1] + Cryptography.randomBytes(32), 37)
        #expect(refusal { try HostConnection(mine, peer: "it").meetDaemon(token, milliseconds: 0) }.contains("older"))
    }

    @Test func aHelloInPlaintextAdmitsNobody() throws {
        let (mine, theirs) = socketPair()
        let intruder = HostConnection(theirs, peer: "the daemon")
        try intruder.send(.hello, [])
        let said = refusal { try HostConnection(mine, peer: "it").admit(token, milliseconds: 0) }
        #expect(said == "it has not proved that it holds the token")
        withExtendedLifetime(intruder) {}
    }
}
