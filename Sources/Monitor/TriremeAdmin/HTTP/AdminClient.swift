// Asks an admin server, for another member or for a command. One request a connection.
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import Trireme

#if Encryption
    import NIOSSL
    import TriremeAccess
#endif

package struct AdminClient: Sendable {
    package struct Response: Sendable {
        package var status: Int = 0
        package var headers: HTTPHeaders = [:]
        package var body: [UInt8] = []
        /// Why the server has ended a stream early.
        package var failure: String?
    }
    /// Takes a piece of a long body, and may block.
    package typealias Sink = @Sendable (UnsafeRawBufferPointer) throws -> Void
    private typealias Connection = NIOAsyncChannel<HTTPClientResponsePart, HTTPClientRequestPart>

    /// As at the control socket. The registers of a backup are the largest answer.
    private static let bodyMaximum: Int = 4 << 20

    private let host: String
    private let port: Int
    /// They are sent only to a server whose certificate is verified, so never in plaintext.
    package var credentials: BasicCredentials?
    /// For the connection, and then for the answer, or for each piece of a stream.
    package var timeoutMilliseconds: Int64 = 500
    #if Encryption
        private var tls: NIOSSLContext?
        private var name: String?
        private var needsName: Bool = false
    #endif

    /// Without TLS.
    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    #if Encryption
        /// - Parameters:
        ///   - name: a host name that the certificate may have in place of `host`, where that is an IP address.
        ///   - needsName: `host` comes from a lookup of `name`, so the certificate must have the name.
        package init(host: String, port: Int, tls: NIOSSLContext, name: String? = nil, needsName: Bool = false) {
            self.init(host: host, port: port)
            self.tls = tls
            self.name = name
            self.needsName = needsName
        }
    #endif

    /// The body of a page over plain HTTP; `nil` where the server does not answer in time, or not with 200.
    package static func get(_ path: String, from address: HostPort, timeoutMilliseconds: Int64 = 500) async -> [UInt8]?
    {
        var client = AdminClient(host: address.host, port: Int(address.port))
        client.timeoutMilliseconds = timeoutMilliseconds
        guard let response = try? await client.send(path), response.status == 200 else { return nil }
        return response.body
    }

    /// - Parameters:
    ///   - body: makes the request a POST.
    ///   - sink: takes the body of a 200 in the response's place. The server sends no faster than it returns.
    package func send(
        _ path: String, headers: HTTPHeaders = [:], body: String? = nil, into sink: Sink? = nil
    ) async throws(AdminFailure) -> Response {
        var head = HTTPRequestHead(version: .http1_1, method: body == nil ? .GET : .POST, uri: path, headers: headers)
        head.headers.add(contentsOf: [("Host", IPAddress.join(host, port)), ("Connection", "close")])
        if let body { head.headers.add(name: "Content-Length", value: "\(body.utf8.count)") }
        #if Encryption
            if tls != nil, let credentials { head.headers.add(name: "Authorization", value: credentials.header) }
        #endif
        let parts: [HTTPClientRequestPart] =
            [.head(head)] + (body.map { [.body(.byteBuffer(ByteBuffer(string: $0)))] } ?? []) + [.end(nil)]
        let connection: Connection
        do { connection = try await connect() } catch { throw AdminFailure(connecting: error) }
        let watchdog = Watchdog(channel: connection.channel, timeout: .milliseconds(timeoutMilliseconds))
        do {
            return try await connection.executeThenClose { inbound, _ in
                defer { connection.channel.abort() }
                // TLS holds these back until it has verified the server. A failure shows on the inbound side, with its cause.
                for part in parts { connection.channel.write(part, promise: nil) }
                connection.channel.flush()
                return try await Self.read(inbound, into: sink, watchdog)
            }
        } catch {
            throw watchdog.hasFired ? .stalled(milliseconds: timeoutMilliseconds) : AdminFailure(exchanging: error)
        }
    }

    private func connect() async throws -> Connection {
        try await ClientBootstrap(group: AdminServer.group).connectTimeout(.milliseconds(timeoutMilliseconds))
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 64 << 10))
            .connect(host: host, port: port) { channel in
                channel.eventLoop.makeCompletedFuture {
                    #if Encryption
                        if let tls { try addTLS(tls, to: channel.pipeline.syncOperations) }
                    #endif
                    try channel.pipeline.syncOperations.addHTTPClientHandlers()
                    return try Connection(wrappingChannelSynchronously: channel)
                }
            }
    }

    private static func read(
        _ inbound: NIOAsyncChannelInboundStream<HTTPClientResponsePart>, into sink: Sink?, _ watchdog: Watchdog
    ) async throws -> Response {
        var response = Response()
        var timer = watchdog.start()
        defer { timer.cancel() }
        for try await part in inbound {
            switch part {
            case .head(let head): (response.status, response.headers) = (Int(head.status.code), head.headers)
            case .body(let piece):
                if let sink, response.status == 200 {
                    timer.cancel()
                    try piece.withUnsafeReadableBytes(sink)
                    timer = watchdog.start()
                } else {
                    response.body += piece.readableBytesView
                    guard response.body.count <= bodyMaximum else { throw AdminFailure.foreign }
                }
            case .end(let trailers):
                response.failure = trailers?.first(name: AdminProtocol.failureTrailer)
                return response
            }
        }
        throw AdminFailure.closed
    }

    private final class Watchdog: Sendable {
        private let channel: any Channel
        private let timeout: TimeAmount
        private let fired: Atomic<Bool> = Atomic(false)

        init(channel: any Channel, timeout: TimeAmount) {
            self.channel = channel
            self.timeout = timeout
        }
        var hasFired: Bool { fired.load(ordering: .acquiring) }

        func start() -> Scheduled<Void> {
            channel.eventLoop.scheduleTask(in: timeout) {
                self.fired.store(true, ordering: .releasing)
                self.channel.abort()
            }
        }
    }
}

#if Encryption
    extension AdminClient {
        private func addTLS(_ tls: NIOSSLContext, to pipeline: ChannelPipeline.SynchronousOperations) throws {
            let isAddress = (try? SocketAddress(ipAddress: host, port: port)) != nil
            let neededName = isAddress ? (needsName ? name : nil) : host
            try pipeline.addHandler(NIOSSLClientHandler(context: tls, serverHostname: neededName ?? name))
            if let neededName { try pipeline.addHandler(ServerNameCheck(neededName)) }
        }
    }
#endif
