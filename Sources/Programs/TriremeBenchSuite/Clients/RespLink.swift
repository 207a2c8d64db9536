// One connection of the benchmark to a Redis port, and the replies that it is waiting for.
import CTrireme
import Glibc
import TriremeClient
import TriremeClientProtocol
import TriremeTerminal

/// A RESP2 reply. Its bytes stay in the connection's buffer until the next receive.
package enum RespValue {
    case text(UnsafeRawBufferPointer)
    case error(String)
    case list([RespValue])

    package var string: String {
        if case .text(let bytes) = self { String(decoding: bytes, as: UTF8.self) } else { "" }
    }
    package var items: [RespValue] { if case .list(let items) = self { items } else { [] } }

    /// Reads the reply at `offset`, and moves that past it; `nil` while it is not whole.
    package static func read(_ bytes: UnsafeRawBufferPointer, at offset: inout Int, depth: Int = 8) throws(CLIError)
        -> RespValue?
    {
        guard offset < bytes.count else { return nil }
        let kind = Unicode.Scalar(bytes[offset])
        guard depth > 0, kind == "+" || kind == "-" || kind == ":" || kind == "$" || kind == "*" else {
            throw CLIError("it does not speak RESP: name a respPort, with rediss:// where it has TLS")
        }
        guard let end = bytes[min(offset + 2, bytes.count)...].firstIndex(of: 10) else { return nil }
        let line = UnsafeRawBufferPointer(rebasing: bytes[offset + 1..<end - 1])
        offset = end + 1
        if kind == "-" { return .error(String(decoding: line, as: UTF8.self)) }
        guard kind == "$" || kind == "*", let count = UInt32(String(decoding: line, as: UTF8.self)).map(Int.init) else {
            return .text(line)
        }
        if kind == "$" {
            offset += count + 2
            return offset > bytes.count ? nil : .text(UnsafeRawBufferPointer(rebasing: bytes[end + 1..<offset - 2]))
        }
        var items: [RespValue] = []
        while items.count < count {
            guard let item = try read(bytes, at: &offset, depth: depth - 1) else { return nil }
            items.append(item)
        }
        return .list(items)
    }
}

final class RespLink {
    struct Request {
        enum Kind { case set, get, login, map }
        let kind: Kind
        var key: Int = 0
        /// When it was meant to be sent.
        var since: UInt64 = 0
        var redirections: Int = 0
    }

    private static let timeoutNanoseconds: UInt64 = 5_000_000_000

    let endpoint: Endpoint
    private let stream: SocketStream
    /// Why it could not connect. The first flush says so, as it does for a refusal that comes later.
    private let failure: String?
    private var requests: [Request] = []
    private var answered: Int = 0
    private var heardAt: UInt64 = 0

    init(to endpoint: Endpoint, tls: TLSSession?) throws {
        let address = try? IPAddress.all(of: endpoint.host).first
        let descriptor = try makeSocket(family: address?.family ?? AF_INET)
        let result = address?.withSocketAddress(port: endpoint.port) {
            connect(descriptor, $0, $1) == 0 ? EINPROGRESS : errno
        }
        failure =
            result == EINPROGRESS ? nil : result.map { String(cString: strerror($0)) } ?? "its name has no address"
        (self.endpoint, stream) = (endpoint, SocketStream(descriptor: descriptor, tls: tls))
    }

    var unanswered: ArraySlice<Request> { requests[answered...] }
    var interest: pollfd {
        pollfd(fd: stream.descriptor, events: Int16(stream.isBlocked ? POLLIN | POLLOUT : POLLIN), revents: 0)
    }

    static func encode(_ words: [String]) -> [UInt8] {
        Array(("*\(words.count)\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()).utf8)
    }

    func send(_ bytes: [UInt8], as request: Request) {
        if answered == requests.count { heardAt = trm_monotonic_nanoseconds() }
        if 2 * answered >= requests.count { requests.removeFirst(exchange(&answered, with: 0)) }
        requests.append(request)
        bytes.withUnsafeBytes { stream.output.append($0) }
    }

    func flush(now: UInt64) throws(CLIError) {
        if let failure { throw CLIError(failure) }
        guard answered == requests.count || now < heardAt + Self.timeoutNanoseconds else {
            throw CLIError("it was silent for 5 s")
        }
        do { try stream.flush() } catch { throw Self.error(error) }
    }

    func receive(_ body: (Request, RespValue, _ now: UInt64) throws -> Void) throws {
        do { _ = try stream.receive() } catch { throw Self.error(error) }
        heardAt = trm_monotonic_nanoseconds()
        var length = 0
        while let reply = try RespValue.read(stream.input.bytes, at: &length) {
            guard answered < requests.count else { throw CLIError("it has sent a reply to no command") }
            stream.input.removeFirst(exchange(&length, with: 0))
            answered += 1
            try body(requests[answered - 1], reply, heardAt)
        }
    }

    private static func error(_ end: SocketStream.End) -> CLIError {
        switch end {
        case .closed: CLIError("it has closed the connection")
        case .failed(let number): CLIError(String(cString: strerror(number)))
        case .plaintext: CLIError("the port speaks no TLS: write redis://")
        case .tls(let reason):
            CLIError(
                "TLS has failed (\(reason)): the server's certificate must name this address, and be signed by --authority"
            )
        }
    }
}
