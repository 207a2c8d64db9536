// Asks the admin server of another member. One request a connection.
import NIOCore
import NIOHTTP1
import NIOPosix
import Trireme

package enum AdminClient {
    package static let timeoutMilliseconds: Int64 = 500
    private static let bodyMaximum = 1 << 20

    /// The body of a page; `nil` where the other one does not answer in time, or not with 200.
    package static func get(
        _ path: String, from address: HostPort, timeoutMilliseconds: Int64 = timeoutMilliseconds
    ) async -> [UInt8]? {
        let group = AdminServer.group
        let timeout = TimeAmount.milliseconds(timeoutMilliseconds)
        let answer = group.next().makePromise(of: [UInt8]?.self)
        do {
            let channel = try await ClientBootstrap(group: group).connectTimeout(timeout)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHTTPClientHandlers()
                        try channel.pipeline.syncOperations.addHandler(Reader(answer))
                    }
                }
                .connect(host: address.host, port: Int(address.port)).get()
            let late = channel.eventLoop.scheduleTask(in: timeout) { channel.close(promise: nil) }
            let head = HTTPRequestHead(
                version: .http1_1, method: .GET, uri: path,
                headers: ["Host": "\(address)", "Connection": "close"])
            channel.write(HTTPClientRequestPart.head(head), promise: nil)
            try await channel.writeAndFlush(HTTPClientRequestPart.end(nil))
            let body = try await answer.futureResult.get()
            late.cancel()
            return body
        } catch {
            answer.succeed(nil)
            return nil
        }
    }

    private final class Reader: ChannelInboundHandler {
        typealias InboundIn = HTTPClientResponsePart
        private let answer: EventLoopPromise<[UInt8]?>
        private var isGood = false
        private var body: [UInt8] = []

        init(_ answer: EventLoopPromise<[UInt8]?>) { self.answer = answer }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let head): isGood = head.status == .ok
            case .body(let part):
                body += part.readableBytesView
                if body.count > AdminClient.bodyMaximum { context.close(promise: nil) }
            case .end:
                answer.succeed(isGood ? body : nil)
                context.close(promise: nil)
            }
        }
        func channelInactive(context: ChannelHandlerContext) { answer.succeed(nil) }
        func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
    }
}
