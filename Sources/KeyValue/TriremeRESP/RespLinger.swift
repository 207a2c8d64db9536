// The last handler that reads from a connection: it delivers the final replies. Owned by the event loop's thread.
import Glibc
import NIOCore

/// Sends the last replies and the end of the stream, and then closes the channel.
///
/// It discards input all the while, for two reasons. A client may read nothing until it has written its whole pipeline. And the kernel answers
/// input to a closed socket with a reset, which destroys the replies that the client has not read.
final class RespLinger: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private var replies: ByteBuffer?
    private let timeout: TimeAmount
    private var isInputClosed: Bool
    private var isOutputClosed: Bool = false
    private var hasRead: Bool = false
    private var timer: Scheduled<Void>?

    /// - Parameter timeout: how long a client may go on writing after the kernel has taken the replies.
    init(replies: ByteBuffer, isInputClosed: Bool, timeout: TimeAmount) {
        (self.replies, self.isInputClosed, self.timeout) = (replies, isInputClosed, timeout)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        guard let replies = replies.take() else { return }
        // The last reply and the end leave in one segment. A client that saw the reply alone would send its next command, and not learn its outcome.
        if replies.readableBytes > 0 {
            _ = context.channel.setOption(.tcpOption(NIOBSDSocket.Option(rawValue: TCP_CORK)), value: 1)
        }
        context.writeAndFlush(wrapOutboundOut(replies)).assumeIsolated().whenComplete { _ in
            context.close(mode: .output).assumeIsolated().whenComplete { _ in
                self.isOutputClosed = true
                guard !self.isInputClosed, context.channel.isActive else { return context.close(promise: nil) }
                self.closeWhenQuiet(context, by: context.eventLoop.now + self.timeout)
            }
        }
        if !isInputClosed { context.read() }
    }

    func handlerRemoved(context: ChannelHandlerContext) { timer.take()?.cancel() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { hasRead = true }

    func channelReadComplete(context: ChannelHandlerContext) { if !isInputClosed { context.read() } }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event as? ChannelEvent == .inputClosed else { return }
        isInputClosed = true
        if isOutputClosed { context.close(promise: nil) }
    }

    private func closeWhenQuiet(_ context: ChannelHandlerContext, by deadline: NIODeadline) {
        hasRead = false
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: RespEnding.pause) {
            guard self.hasRead, context.eventLoop.now < deadline else { return context.close(promise: nil) }
            self.closeWhenQuiet(context, by: deadline)
        }
    }
}
