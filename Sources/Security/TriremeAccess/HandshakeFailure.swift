// Why a client's TLS handshake has failed, for the log.
import NIOSSL

/// Nil for any other error, and where the client has only hung up, as a load balancer's probe does.
package func handshakeFailure(_ error: any Error) -> String? {
    guard case NIOSSLError.handshakeFailed(.sslError(let errors)) = error, errors != [.eofDuringHandshake] else {
        return nil
    }
    // The library's text has the path of its source file after the reason.
    return String(errors.first?.description.split(separator: " at ").first ?? "no reason")
}
