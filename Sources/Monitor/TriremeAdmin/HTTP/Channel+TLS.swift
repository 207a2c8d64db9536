// What server and client ask of a connection that may have TLS.
import NIOCore

#if Encryption
    import NIOSSL
#endif

extension Channel {
    /// Closes at once. TLS would wait for the peer.
    func abort() {
        eventLoop.execute {
            #if Encryption
                if let tls = try? self.pipeline.syncOperations.context(handlerType: NIOSSLHandler.self) {
                    return tls.close(promise: nil)
                }
            #endif
            self.close(promise: nil)
        }
    }

    /// Call it on the channel's thread. The handshake has verified a certificate that the peer has shown.
    var hasPeerCertificate: Bool {
        #if Encryption
            (try? pipeline.syncOperations.nioSSL_peerCertificate()) != nil
        #else
            false
        #endif
    }
}
