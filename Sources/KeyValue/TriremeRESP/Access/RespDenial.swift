// The last handler of a connection from another host, where the replica serves only its own. Owned by the event loop's thread.
import NIOCore
import Trireme

/// Answers the first command with the reason, as Redis does in its protected mode, and ends the connection.
///
/// It waits for that command, because a TLS handshake or another host's probe may come first.
final class RespDenial: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// A silent connection keeps its descriptor only for so long.
    private static var timeout: TimeAmount { .seconds(2) }

    private let restriction: HostRestriction
    private let refusals: RefusalLog
    /// `nil` once the reply is written.
    private var deadline: Scheduled<Void>?

    /// `nil` where the peer is served.
    init?(of peer: SocketAddress?, _ configuration: RespConfiguration, _ refusals: RefusalLog) {
        guard let restriction = configuration.access?.hostRestriction,
            restriction.refuses(peer?.ipAddress.flatMap { IPAddress($0) })
        else { return nil }
        (self.restriction, self.refusals) = (restriction, refusals)
    }

    func channelActive(context: ChannelHandlerContext) {
        deadline = context.eventLoop.assumeIsolated().scheduleTask(in: Self.timeout) { self.deny(context) }
        context.read()
    }
    func channelInactive(context: ChannelHandlerContext) { deadline.take()?.cancel() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { deny(context) }
    func channelReadComplete(context: ChannelHandlerContext) { context.read() }
    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    private func deny(_ context: ChannelHandlerContext) {
        guard let deadline = deadline.take() else { return }
        deadline.cancel()
        refusals.note(.otherHost, from: context.remoteAddress?.ipAddress, detail: restriction.sentence)
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: "-DENIED \(restriction.sentence)\r\n")), promise: nil)
        context.close(promise: nil)
    }
}
