// The first handler of a connection, before TLS, where the cluster file names users or TLS. Owned by the event loop's thread.
import NIOCore
import Trireme

/// Bounds the time and the bytes of a connection until it is admitted. It counts what the socket delivers, so the bounds cover the handshake.
final class RespGuard: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let admission: RespAdmission
    private var context: ChannelHandlerContext?
    /// Set while the connection is not admitted.
    private var deadline: Scheduled<Void>?
    private var bytes: Int = 0
    private var hasRead: Bool = false

    init(_ admission: RespAdmission) { self.admission = admission }

    private var timeout: TimeAmount { .nanoseconds(Int64(admission.policy.timeoutNanoseconds)) }

    /// The bounds apply from now on. A second call does not extend them.
    func restrict() {
        guard deadline == nil, let context else { return }
        bytes = 0
        deadline = context.eventLoop.assumeIsolated().scheduleTask(in: timeout) {
            self.close(because: self.admission.policy.noteOnTimeout(hasSent: self.hasRead))
        }
        admission.add(self, from: context.remoteAddress)
    }

    /// For an admitted connection that ends: a client that does not read its last replies cannot keep it.
    func closeAfterTimeout() {
        context?.eventLoop.assumeIsolated().scheduleTask(in: timeout) { [weak self] in
            self?.close(because: nil)
        }
    }

    func lift() {
        guard deadline != nil else { return }
        deadline?.cancel()
        deadline = nil
        admission.remove(self)
    }

    /// At once: TLS does not wait for the peer's closing alert.
    func close(because refusal: RefusalLog.Kind?) {
        if let refusal { admission.note(refusal, from: context?.remoteAddress) }
        lift()
        context?.close(promise: nil)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        restrict()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        lift()
        self.context = nil
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard deadline != nil else { return context.fireChannelRead(data) }
        let buffer = unwrapInboundIn(data)
        bytes += buffer.readableBytes
        if !hasRead, let first = buffer.readableBytesView.first {
            hasRead = true
            if let refusal = admission.policy.refusal(ofFirstByte: first, hasTLS: admission.hasTLS) {
                if refusal == .plaintext {
                    context.writeAndFlush(wrapOutboundOut(ByteBuffer(staticString: RespError.needsTLS)), promise: nil)
                }
                return close(because: refusal)
            }
        }
        context.fireChannelRead(data)
    }

    /// The bound is checked here, and not as bytes arrive, because a client may send any amount after its AUTH without waiting.
    func read(context: ChannelHandlerContext) {
        // The next read brings at least one more byte.
        if deadline != nil, let refusal = admission.policy.refusal(afterBytes: bytes + 1) {
            return close(because: refusal)
        }
        context.read()
    }
}
