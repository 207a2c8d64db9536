// The TCP connection between a benchmark's controller and a daemon. Both prove that they hold the token, and then encrypt.
import CTrireme
import FoundationEssentials
import Glibc
import TriremeBench
import TriremeEncryption
import TriremeTerminal

/// Belongs to one thread.
package final class HostConnection {
    typealias Kind = HostFrames.Kind
    typealias Frame = HostFrames.Frame

    private static let sendSeconds = 10

    private let descriptor: Int32
    /// For messages: "host 1 (10.0.0.2:7500)".
    let peer: String
    private var frames: HostFrames

    package init(_ descriptor: Int32, peer: String) {
        self.descriptor = descriptor
        self.peer = peer
        frames = HostFrames(peer: peer)
        var yes: Int32 = 1
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &yes, socklen_t(MemoryLayout<Int32>.size))
        var patience = timeval(tv_sec: Self.sendSeconds, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &patience, socklen_t(MemoryLayout<timeval>.size))
    }
    deinit { close(descriptor) }

    // MARK: Sending

    func send(_ kind: Kind, _ body: [UInt8]) throws(CLIError) {
        let bytes = frames.encode(kind, body)
        var offset = 0
        while offset < bytes.count {
            let count = bytes.withUnsafeBytes {
                Glibc.send(descriptor, $0.baseAddress! + offset, $0.count - offset, Int32(MSG_NOSIGNAL))
            }
            if count < 0 && errno == EINTR { continue }
            guard count > 0 else { throw CLIError("\(peer) takes no more (\(String(cString: strerror(errno))))") }
            offset += count
        }
    }
    func send(_ message: some Encodable) throws(CLIError) {
        do {
            try send(.message, Array(JSONEncoder().encode(message)))
        } catch let error as CLIError {
            throw error
        } catch {
            throw CLIError("a message to \(peer) could not be written: \(error)")
        }
    }
    /// Changes of a page, if there are any.
    func send(changes: [UInt8], _ kind: Kind) throws(CLIError) { if !changes.isEmpty { try send(kind, changes) } }

    // MARK: Receiving

    /// For poll(2).
    var waiting: pollfd { pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0) }

    /// The next frame, if a whole one comes within so many milliseconds.
    /// - Throws: when the other side is gone, or sends what is no frame.
    func next(milliseconds: Int) throws(CLIError) -> Frame? {
        let end = trm_monotonic_nanoseconds() + UInt64(milliseconds) * 1_000_000
        while true {
            if let frame = try takeFrame() { return frame }
            let now = trm_monotonic_nanoseconds()
            var waiting = waiting
            let ready = poll(&waiting, 1, now >= end ? 0 : Int32((end - now) / 1_000_000 + 1))
            guard ready > 0 else {
                if ready < 0 && errno == EINTR && now < end { continue }
                return nil
            }
            var bytes = [UInt8](repeating: 0, count: 65_536)
            let count = recv(descriptor, &bytes, bytes.count, 0)
            if count < 0 && errno == EINTR { continue }
            guard count > 0 else {
                throw CLIError(
                    "\(peer) has closed the connection" + (count < 0 ? " (\(String(cString: strerror(errno))))" : ""))
            }
            frames.receive(bytes.prefix(count))
        }
    }

    private func takeFrame() throws(CLIError) -> Frame? {
        do { return try frames.next() } catch {
            shutdown(descriptor, Int32(SHUT_RDWR))
            throw error
        }
    }

    static func message<Message: Decodable>(_ type: Message.Type, in frame: Frame) throws(CLIError) -> Message {
        do {
            return try JSONDecoder().decode(type, from: Data(frame.body))
        } catch {
            throw CLIError("a message of another build was received: install the same one everywhere")
        }
    }

    // MARK: Proofs

    /// The daemon's part. Throws where the other side does not hold the token.
    package func challenge(_ token: BenchToken, milliseconds: Int) throws(CLIError) {
        let mine = BenchProof.drawChallenge()
        try send(.proof, mine)
        guard let answer = try next(milliseconds: milliseconds), answer.kind == .proof,
            answer.body.count == 2 * BenchProof.bytes
        else { throw CLIError("\(peer) did not answer the challenge") }
        let theirs = Array(answer.body.prefix(BenchProof.bytes))
        let proof = Array(answer.body.suffix(BenchProof.bytes))
        guard BenchProof.encrypts(theirs) else {
            try? send(.refusal, Array("it runs a newer release, which encrypts the connection: \(Self.sameBuild)".utf8))
            throw olderRelease
        }
        guard Cryptography.areEqual(proof, token.proof(of: .controller, mine + theirs)) else {
            try? send(
                .refusal, Array("it has another token: copy one file to every host, as trireme keygen made it".utf8))
            throw CLIError("\(peer) does not hold the token of this daemon")
        }
        try send(.proof, token.proof(of: .daemon, mine + theirs))
        frames.encrypt(as: .daemon, token, challenges: mine + theirs)
    }

    /// The controller's part. Throws where the daemon refuses, or does not hold the token itself.
    package func answerChallenge(_ token: BenchToken, milliseconds: Int) throws(CLIError) {
        let theirs = try proof(milliseconds)
        guard BenchProof.encrypts(theirs) else {
            // An older daemon does not know this kind, and so logs that the builds differ.
            try? send(.encrypted, [])
            throw olderRelease
        }
        let mine = BenchProof.drawChallenge()
        try send(.proof, mine + token.proof(of: .controller, theirs + mine))
        guard Cryptography.areEqual(try proof(milliseconds), token.proof(of: .daemon, theirs + mine)) else {
            throw CLIError("\(peer) does not hold this token: copy one file to every host, as trireme keygen made it")
        }
        frames.encrypt(as: .controller, token, challenges: theirs + mine)
    }
    private static let sameBuild: String = "install the same build on every host"
    private var olderRelease: CLIError {
        CLIError("\(peer) runs an older release, which does not encrypt the connection: \(Self.sameBuild)")
    }
    private func proof(_ milliseconds: Int) throws(CLIError) -> [UInt8] {
        guard let frame = try next(milliseconds: milliseconds) else {
            throw CLIError("\(peer) does not answer: is a trireme bench-daemon running there?")
        }
        if frame.kind == .refusal {
            throw CLIError("\(peer) refuses this run: \(String(decoding: frame.body, as: UTF8.self))")
        }
        guard frame.kind == .proof, frame.body.count == BenchProof.bytes else {
            throw CLIError("\(peer) is not a trireme bench-daemon of this build")
        }
        return frame.body
    }
}
