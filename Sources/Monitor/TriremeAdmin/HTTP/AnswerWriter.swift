// Sends one answer of the admin server, no faster than the caller reads it.
import Dispatch
import Glibc
import NIOCore
import NIOHTTP1

struct AnswerWriter: Sendable {
    private static let pieceBytes: Int = 256 << 10

    let channel: any Channel
    let request: HTTPRequestHead
    let closes: Bool

    /// - Parameter mayGoOn: is asked before each piece of a stream.
    func write(_ answer: AdminAnswer, mayGoOn: @escaping @Sendable () -> Bool) async {
        do {
            channel.write(HTTPServerResponsePart.head(head(of: answer)), promise: nil)
            var trailers: HTTPHeaders?
            if let stream = answer.stream {
                trailers = await send(stream, mayGoOn).map { [AdminProtocol.failureTrailer: Self.oneLine($0)] }
            } else if request.method != .HEAD {
                // The next request is read only after the end, so answers never pile up.
                try await channel.writeAndFlush(Self.part(answer.body))
            }
            try await channel.writeAndFlush(HTTPServerResponsePart.end(trailers))
            if closes { channel.close(promise: nil) }
        } catch {
            channel.abort()
        }
    }

    private func head(of answer: AdminAnswer) -> HTTPResponseHead {
        var headers = HTTPHeaders([
            ("Content-Type", answer.type), ("Cache-Control", "no-store"), ("X-Content-Type-Options", "nosniff"),
            ("Content-Security-Policy", "default-src 'self'"),
        ])
        if answer.stream == nil { headers.add(name: "Content-Length", value: "\(answer.body.count)") }
        headers.add(contentsOf: answer.headers)
        if closes { headers.add(name: "Connection", value: "close") }
        return HTTPResponseHead(
            version: request.version, status: HTTPResponseStatus(statusCode: answer.status), headers: headers)
    }

    private static func part(_ bytes: some Sequence<UInt8>) -> HTTPServerResponsePart {
        .body(.byteBuffer(ByteBuffer(bytes: bytes)))
    }
    private static func oneLine(_ text: String) -> String {
        String(decoding: text.utf8.map { (32..<127).contains($0) ? $0 : UInt8(ascii: "?") }, as: UTF8.self)
    }

    /// One thread writes into a socket pair, and another sends each piece before it reads the next. Returns why it has ended early.
    private func send(_ stream: @escaping AdminAnswer.Stream, _ mayGoOn: @escaping @Sendable () -> Bool) async
        -> String?
    {
        var pair: [Int32] = [-1, -1]
        guard socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &pair) == 0 else {
            return
                "the replica cannot open a socket (\(String(cString: strerror(errno)))): raise its limit of open files"
        }
        let (reading, writing) = (pair[0], pair[1])
        async let written = Self.onThread {
            defer { close(writing) }
            return stream(writing)
        }
        let sent = await Self.onThread {
            defer { close(reading) }
            return copy(from: reading, mayGoOn)
        }
        let failure = await written
        return sent ?? failure
    }

    private func copy(from descriptor: Int32, _ mayGoOn: () -> Bool) -> String? {
        var piece = [UInt8](repeating: 0, count: Self.pieceBytes)
        while mayGoOn() {
            let count = read(descriptor, &piece, piece.count)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return nil }
            do { try channel.writeAndFlush(Self.part(piece[..<count])).wait() } catch { return "\(error)" }
        }
        return "the user was removed or changed meanwhile"
    }

    private static func onThread(_ work: @escaping @Sendable () -> String?) async -> String? {
        await withCheckedContinuation { continuation in
            DispatchQueue(label: "trireme-stream").async { continuation.resume(returning: work()) }
        }
    }
}
