// The first handler of a guarded connection. It bounds the time and the bytes that the caller gets before it has passed the gate.
import NIOCore
import Trireme

/// It stands before TLS, so the handshake counts too.
final class AdmissionLimits: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// Enough for a chain of certificates and a browser's headers.
    private static let bytesMaximum: Int = 32 << 10
    private static let handshakeRecord: UInt8 = 22

    private let timeout: TimeAmount
    private let gate: AdminGate
    private var deadline: Scheduled<Void>?
    private var bytes: Int = 0
    private var isLifted: Bool = false

    init(timeout: TimeAmount, gate: AdminGate) {
        self.timeout = timeout
        self.gate = gate
    }

    func lift() {
        isLifted = true
        deadline?.cancel()
    }

    func handlerAdded(context: ChannelHandlerContext) {
        let channel = context.channel
        deadline = context.eventLoop.scheduleTask(in: timeout) { channel.abort() }
    }
    func handlerRemoved(context: ChannelHandlerContext) { deadline?.cancel() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isLifted else { return context.fireChannelRead(data) }
        let buffer = Self.unwrapInboundIn(data)
        if gate.usesTLS, bytes == 0, buffer.readableBytesView.first != Self.handshakeRecord {
            let sentence = "this address uses TLS: ask with https\n"
            let answer =
                "HTTP/1.1 400 Bad Request\r\nContent-Length: \(sentence.utf8.count)\r\nConnection: close\r\n\r\n"
            context.writeAndFlush(Self.wrapOutboundOut(ByteBuffer(string: answer + sentence)), promise: nil)
            return close(context, because: .plaintext)
        }
        bytes += buffer.readableBytes
        guard bytes <= Self.bytesMaximum else { return close(context, because: .tooManyBytes) }
        context.fireChannelRead(data)
    }

    private func close(_ context: ChannelHandlerContext, because refusal: RefusalLog.Kind) {
        gate.refusals.note(refusal, from: context.remoteAddress?.ipAddress)
        context.close(promise: nil)
    }
}
