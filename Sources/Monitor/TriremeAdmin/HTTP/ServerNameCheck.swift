// The handler after TLS in a client that knows its server by name. Owned by the event loop's thread.
#if Encryption
    import NIOCore
    import NIOSSL
    import NIOTLS
    import TriremeAccess

    /// Passes nothing in either direction unless the server's certificate has the name.
    ///
    /// NIOSSL also accepts a certificate for the IP address that the name has led to. A forged DNS answer chooses that address.
    final class ServerNameCheck: ChannelDuplexHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundIn = NIOAny

        private let acceptedNames: Set<String>
        private var isVerified: Bool = false
        private var heldWrites: [(data: NIOAny, promise: EventLoopPromise<Void>?)] = []

        init(_ name: String) {
            let name = (name.hasSuffix(".") ? String(name.dropLast()) : name).lowercased()
            acceptedNames = [name, "*" + name.drop { $0 != "." }]
        }

        func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
            if isVerified { context.write(data, promise: promise) } else { heldWrites.append((data, promise)) }
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            if isVerified { context.fireChannelRead(data) }
        }

        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
            if case .handshakeCompleted = event as? TLSUserEvent {
                guard let certificate = try? context.pipeline.syncOperations.nioSSL_peerCertificate(),
                    !TLSFiles.names(of: certificate).isDisjoint(with: acceptedNames)
                else {
                    context.fireErrorCaught(AdminFailure.otherName)
                    return context.channel.abort()
                }
                isVerified = true
                for (data, promise) in exchange(&heldWrites, with: []) { context.write(data, promise: promise) }
                context.flush()
            }
            context.fireUserInboundEventTriggered(event)
        }

        func handlerRemoved(context: ChannelHandlerContext) {
            for (_, promise) in exchange(&heldWrites, with: []) { promise?.fail(ChannelError.ioOnClosedChannel) }
        }
    }
#endif
