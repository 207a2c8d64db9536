// The TCP connection between a benchmark's controller and a daemon. A frame is a length (4 bytes), a kind (1) and a body.
import CTrireme
import FoundationEssentials
import Glibc
import TriremeClientProtocol
import TriremeTerminal

/// The daemon sends one frame in plaintext: a hello, or a refusal. All other frames go through TLS, with the token as its key.
/// It belongs to one thread.
package final class HostConnection {
    package enum Kind: UInt8 {
        /// Earlier releases begin with it.
        case olderHello = 1
        /// A sentence: why the other side is not served.
        case refusal = 2
        /// JSON.
        case message = 3
        /// Changes of the replica's shared page, of its counters, and of its process.
        case page = 4
        case counters = 5
        case process = 6
        /// Monotonic clocks: the controller's; and that with the daemon's.
        case ping = 7
        case pong = 8
        /// Each side's first frame.
        case hello = 10
    }
    package struct Frame {
        package var kind: Kind
        package var body: [UInt8]
    }

    private static let sendMilliseconds: Int32 = 10_000
    private static let headBytes: Int = 5
    /// Until the other side has proved that it holds the token.
    private static let plainBodyMaximum: Int = 256
    /// A page that has changed as a whole has 70 KB.
    private static let bodyMaximum: Int = 1 << 20
    private static let sameBuild: String = "install the same build on every host"

    /// For messages: "host 1 (10.0.0.2:7500)".
    let peer: String
    private var stream: SocketStream
    private var hasMet: Bool = false

    package init(_ descriptor: Int32, peer: String) {
        _ = fcntl(descriptor, F_SETFL, O_NONBLOCK)
        (stream, self.peer) = (SocketStream(descriptor: descriptor, tls: nil), peer)
    }

    // MARK: The beginning

    /// The daemon's part. Throws where the other side does not hold the token.
    package func admit(_ token: BenchToken, milliseconds: Int) throws(CLIError) {
        stream = SocketStream(descriptor: ownDescriptor(), tls: nil) { token.session(isServer: true) }
        try send(.hello, [])
        guard try next(milliseconds: milliseconds)?.kind == .hello, stream.isKeyed else {
            throw CLIError("\(peer) has not proved that it holds the token")
        }
        hasMet = true
        try send(.hello, [])
    }

    /// The controller's part. Throws where the daemon refuses, or does not hold the token itself.
    package func meetDaemon(_ token: BenchToken, milliseconds: Int) throws(CLIError) {
        try awaitHello(milliseconds)
        stream = SocketStream(descriptor: ownDescriptor(), tls: token.session(isServer: false))
        try send(.hello, [])
        try awaitHello(milliseconds)
        hasMet = true
    }

    private func awaitHello(_ milliseconds: Int) throws(CLIError) {
        guard let frame = try next(milliseconds: milliseconds) else {
            throw CLIError("\(peer) does not answer: is a trireme bench-daemon running there?")
        }
        switch frame.kind {
        case .hello: return
        case .refusal: throw CLIError("\(peer) refuses this run: \(String(decoding: frame.body, as: UTF8.self))")
        case .olderHello: throw CLIError("\(peer) runs an older release: \(Self.sameBuild)")
        default: throw otherProtocol
        }
    }

    /// For the next stream, since the present one closes its own.
    private func ownDescriptor() -> Int32 { fcntl(stream.descriptor, F_DUPFD_CLOEXEC, 0) }

    // MARK: Sending

    package func send(_ kind: Kind, _ body: [UInt8]) throws(CLIError) {
        stream.output.append(UInt32(body.count))
        stream.output.append(kind.rawValue)
        body.withUnsafeBytes { stream.output.append($0) }
        try flush()
    }
    func send(_ message: some Encodable) throws(CLIError) {
        let bytes: [UInt8]
        do { bytes = Array(try JSONEncoder().encode(message)) } catch {
            throw CLIError("a message to \(peer) could not be written: \(error)")
        }
        try send(.message, bytes)
    }
    /// Changes of a page, if there are any.
    func send(changes: [UInt8], _ kind: Kind) throws(CLIError) { if !changes.isEmpty { try send(kind, changes) } }

    private func flush() throws(CLIError) {
        while true {
            do { try stream.flush() } catch { throw failure(error) }
            guard stream.isBlocked else { return }
            var room = pollfd(fd: stream.descriptor, events: Int16(POLLOUT), revents: 0)
            guard poll(&room, 1, Self.sendMilliseconds) != 0 else {
                throw CLIError("\(peer) has taken nothing for \(Self.sendMilliseconds / 1_000) s")
            }
        }
    }

    // MARK: Receiving

    /// The next frame, if a whole one comes within so many milliseconds.
    /// - Throws: when the other side is gone, or sends what is no frame.
    package func next(milliseconds: Int) throws(CLIError) -> Frame? {
        let end: UInt64 = trm_monotonic_nanoseconds() + UInt64(milliseconds) * 1_000_000
        while true {
            if let frame = try takeFrame() { return frame }
            let now: UInt64 = trm_monotonic_nanoseconds()
            var waiting = pollfd(fd: stream.descriptor, events: Int16(POLLIN), revents: 0)
            let ready: Int32 = poll(&waiting, 1, now >= end ? 0 : Int32((end - now) / 1_000_000 + 1))
            guard ready > 0 else {
                if ready < 0 && errno == EINTR && now < end { continue }
                return nil
            }
            do { _ = try stream.receive() } catch { throw failure(error) }
            // The handshake has answers to send.
            if !hasMet { try flush() }
        }
    }

    private func takeFrame() throws(CLIError) -> Frame? {
        let bytes: UnsafeRawBufferPointer = stream.input.bytes
        guard bytes.count >= Self.headBytes else { return nil }
        let length = Int(UInt32(littleEndian: bytes.loadUnaligned(as: UInt32.self)))
        guard length <= (stream.isKeyed ? Self.bodyMaximum : Self.plainBodyMaximum), let kind = Kind(rawValue: bytes[4])
        else { throw otherProtocol }
        guard bytes.count >= Self.headBytes + length else { return nil }
        defer { stream.input.removeFirst(Self.headBytes + length) }
        return Frame(kind: kind, body: Array(bytes[Self.headBytes..<Self.headBytes + length]))
    }

    static func message<Message: Decodable>(_ type: Message.Type, in frame: Frame) throws(CLIError) -> Message {
        do {
            return try JSONDecoder().decode(type, from: Data(frame.body))
        } catch {
            throw CLIError("a message of another build was received: install the same one everywhere")
        }
    }

    private var otherProtocol: CLIError {
        CLIError("\(peer) does not speak this binary's benchmark protocol: \(Self.sameBuild)")
    }

    private func failure(_ end: SocketStream.End) -> CLIError {
        switch end {
        case .closed where !hasMet:
            CLIError("\(peer) has closed the connection at its start: give both the same token, and \(Self.sameBuild)")
        case .closed: CLIError("\(peer) has closed the connection")
        case .failed(let number): CLIError("\(peer) has closed the connection (\(String(cString: strerror(number))))")
        case .plaintext: otherProtocol
        case .tls where !hasMet:
            CLIError("\(peer) has another token: copy one file to every host, as trireme keygen made it")
        case .tls(let reason):
            CLIError("the connection to \(peer) has failed (\(reason)): check the network between the hosts")
        }
    }
}
