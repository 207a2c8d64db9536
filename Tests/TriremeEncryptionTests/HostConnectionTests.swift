// The connection to a bench daemon: who is admitted, and which frames are refused.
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
            try HostConnection(one, peer: "the controller").challenge(daemon, milliseconds: 300_000)
        }
        let asked = onThreadOfItsOwn {
            try HostConnection(other, peer: "the daemon").answerChallenge(controller, milliseconds: 300_000)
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
            #expect(different.daemon == "the controller does not hold the token of this daemon")
            #expect(different.controller.hasPrefix("the daemon refuses this run: it has another token"))
        }
    }

    @Test(arguments: [true, false]) func anOlderReleaseIsNamed(asDaemon: Bool) {
        let (mine, theirs) = socketPair()
        defer { close(theirs) }
        var older = HostFrames(peer: "")
        let sent = older.encode(.proof, Cryptography.randomBytes(asDaemon ? 32 : 64))
        write(theirs, sent, sent.count)
        let said = refusal {
            let connection = HostConnection(mine, peer: "it")
            try (asDaemon ? connection.answerChallenge : connection.challenge)(token, 0)
        }
        #expect(said.hasPrefix("it runs an older release"))
        var answer = [UInt8](repeating: 0, count: 512)
        let count = read(theirs, &answer, 512)
        let text = String(decoding: answer[..<count], as: UTF8.self)
        #expect(asDaemon ? text == "\0\0\0\0\u{9}" : text.contains("it runs a newer release"))
    }

    private func end(_ side: BenchProof.Side, challenges: [UInt8] = [1]) -> HostFrames {
        var frames = HostFrames(peer: "it")
        frames.encrypt(as: side, token, challenges: challenges)
        return frames
    }
    /// The bodies that a daemon takes from these bytes, and then "refused" if it ends the connection.
    private func taken(_ bytes: [UInt8]) -> [String] {
        var daemon = end(.daemon)
        daemon.receive(bytes)
        var bodies: [String] = []
        do {
            while let frame = try daemon.next() { bodies.append(String(decoding: frame.body, as: UTF8.self)) }
        } catch {
            bodies.append("refused")
        }
        return bodies
    }

    @Test func onlyTheNextFrameOfThisConnectionIsTaken() {
        let text = Array("the first".utf8)
        var controller = end(.controller)
        let (first, second) = (controller.encode(.message, text), controller.encode(.page, []))
        #expect(!first.contains(text))
        #expect(taken(first + second) == ["the first", ""])
        #expect(taken(first + first) == ["the first", "refused"])
        #expect(taken(second + first) == ["refused"])
        // Its own frame, one of another connection, and plaintext.
        for var other in [end(.daemon), end(.controller, challenges: [2]), HostFrames(peer: "")] {
            #expect(taken(other.encode(.message, text)) == ["refused"])
        }
        let padding = [UInt8](repeating: 0, count: 70_000)
        for index in first.indices {
            var changed = first
            changed[index] ^= 1
            #expect(taken(changed + padding) == ["refused"])
            #expect(taken(Array(first[..<index])) == [])
        }
    }
}
