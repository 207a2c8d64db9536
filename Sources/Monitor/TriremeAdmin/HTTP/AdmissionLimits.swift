// The first handler of a guarded connection. It bounds the time and the bytes that the caller gets before it has passed the gate.
import NIOCore
import Trireme

/// It stands before TLS, so the handshake counts too.
final class AdmissionLimits: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let policy: AdmissionPolicy
    private let gate: AdminGate
    private var deadline: Scheduled<Void>?
    private var bytes: Int = 0
    private var isLifted: Bool = false

    init(_ policy: AdmissionPolicy, gate: AdminGate) {
        self.policy = policy
        self.gate = gate
    }

    func lift() {
        isLifted = true
        deadline?.cancel()
    }

    func handlerAdded(context: ChannelHandlerContext) {
        let channel = context.channel
        deadline = context.eventLoop.scheduleTask(in: .nanoseconds(Int64(policy.timeoutNanoseconds))) {
            channel.abort()
        }
    }
    func handlerRemoved(context: ChannelHandlerContext) { deadline?.cancel() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isLifted else { return context.fireChannelRead(data) }
        let buffer = Self.unwrapInboundIn(data)
        // The HTTP parser answers TLS at a plain address.
        if bytes == 0, let first = buffer.readableBytesView.first,
            policy.refusal(ofFirstByte: first, hasTLS: gate.usesTLS) == .plaintext
        {
            let sentence = AdminRefusal.needsTLS.rawValue + ": ask with https\n"
            let answer =
                "HTTP/1.1 400 Bad Request\r\nContent-Length: \(sentence.utf8.count)\r\nConnection: close\r\n\r\n"
            context.writeAndFlush(Self.wrapOutboundOut(ByteBuffer(string: answer + sentence)), promise: nil)
            return close(context, because: .plaintext)
        }
        bytes += buffer.readableBytes
        if let refusal = policy.refusal(afterBytes: bytes) { return close(context, because: refusal) }
        context.fireChannelRead(data)
    }

    private func close(_ context: ChannelHandlerContext, because refusal: RefusalLog.Kind) {
        gate.refusals.note(refusal, from: context.remoteAddress?.ipAddress)
        context.close(promise: nil)
    }
}
