// A small HTTP server beside a replica: it answers GET with what it is given, and takes nothing else.
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import Trireme

/// What is sent back.
package struct AdminAnswer: Sendable {
    package var status = 200
    package var type: String
    package var body: [UInt8]

    package init(status: Int = 200, type: String, body: [UInt8]) {
        self.status = status
        self.type = type
        self.body = body
    }
    package static func text(_ text: String, status: Int = 200) -> AdminAnswer {
        AdminAnswer(status: status, type: "text/plain; charset=utf-8", body: Array(text.utf8))
    }
    package static func json(_ text: String) -> AdminAnswer {
        AdminAnswer(type: "application/json", body: Array(text.utf8))
    }
}

package final class AdminServer: Sendable {
    /// More wait for nobody: a collector and some browsers need one each.
    private static let connectionsMaximum = 64

    /// One thread for all admin servers and clients of the process. It never ends, so an answer that comes after ``stop()`` finds it.
    static let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    /// With the port that the system chose, where it was asked to.
    package let address: HostPort
    private let listener: any Channel
    private let connections = Connections()

    /// - Parameters:
    ///   - idleSeconds: after so long without a byte a connection is closed.
    ///   - answer: given a path without its query; `nil`: there is no such page.
    /// - Throws: where nobody can listen there.
    package init(
        at address: HostPort, idleSeconds: Int64 = 60, answer: @escaping @Sendable (String) async -> AdminAnswer?
    ) async throws {
        listener = try await ServerBootstrap(group: Self.group)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelInitializer { [connections] channel in
                guard connections.enter(channel) else { return channel.close() }
                return channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    try pipeline.addHandler(IdleStateHandler(allTimeout: .seconds(idleSeconds)))
                    try pipeline.configureHTTPServerPipeline()
                    try pipeline.addHandler(AdminHandler(answer))
                }
            }
            .bind(host: address.host, port: Int(address.port)).get()
        self.address = HostPort(
            address: address.address, port: listener.localAddress?.port.map(UInt16.init) ?? address.port)
    }
    deinit { for channel in [listener] + connections.refuseMore() { channel.close(promise: nil) } }

    /// Returns when the port is free and all connections are closed.
    package func stop() async {
        for channel in [listener] + connections.refuseMore() { try? await channel.close() }
    }

    private final class Connections: Sendable {
        private let state = Mutex<(open: [any Channel], takesMore: Bool)>(([], true))

        func enter(_ channel: any Channel) -> Bool {
            let hasRoom = state.withLock { state in
                guard state.takesMore, state.open.count < AdminServer.connectionsMaximum else { return false }
                state.open.append(channel)
                return true
            }
            channel.closeFuture.whenComplete { _ in self.state.withLock { $0.open.removeAll { $0 === channel } } }
            return hasRoom
        }
        /// Returns those that are open.
        func refuseMore() -> [any Channel] {
            state.withLock { state in
                state.takesMore = false
                return state.open
            }
        }
    }
}

private final class AdminHandler: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    private let answer: @Sendable (String) async -> AdminAnswer?
    private var head: HTTPRequestHead?

    init(_ answer: @escaping @Sendable (String) async -> AdminAnswer?) { self.answer = answer }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head): self.head = head
        // Whatever somebody sends along is not kept.
        case .body: break
        case .end:
            guard let head else { return }
            self.head = nil
            let path = String(head.uri.prefix { $0 != "?" })
            guard head.method == .GET || head.method == .HEAD else {
                return Self.write(context, head, .text("only GET and HEAD are answered here\n", status: 405))
            }
            let answer = answer
            let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
            context.eventLoop.makeFutureWithTask {
                await answer(path) ?? .text("there is no page \(path); / lists what there is\n", status: 404)
            }.whenSuccess { found in Self.write(bound.value, head, found) }
        }
    }

    private static func write(_ context: ChannelHandlerContext, _ request: HTTPRequestHead, _ answer: AdminAnswer) {
        var headers = HTTPHeaders([
            ("Content-Type", answer.type), ("Content-Length", "\(answer.body.count)"), ("Cache-Control", "no-store"),
            ("X-Content-Type-Options", "nosniff"), ("Content-Security-Policy", "default-src 'self'"),
        ])
        if answer.status == 405 { headers.add(name: "Allow", value: "GET, HEAD") }
        if !request.isKeepAlive { headers.add(name: "Connection", value: "close") }
        let head = HTTPResponseHead(
            version: request.version, status: HTTPResponseStatus(statusCode: answer.status), headers: headers)
        context.write(Self.wrapOutboundOut(.head(head)), promise: nil)
        if request.method != .HEAD {
            context.write(Self.wrapOutboundOut(.body(.byteBuffer(ByteBuffer(bytes: answer.body)))), promise: nil)
        }
        let end = context.eventLoop.makePromise(of: Void.self)
        if !request.isKeepAlive {
            let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
            end.futureResult.whenComplete { _ in bound.value.close(promise: nil) }
        }
        context.writeAndFlush(Self.wrapOutboundOut(.end(nil)), promise: end)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is IdleStateHandler.IdleStateEvent { context.close(promise: nil) }
    }
    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
