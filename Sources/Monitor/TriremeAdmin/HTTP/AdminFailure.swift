// Why an admin server has not answered.
import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix

#if Encryption
    import NIOSSL
#endif

/// Each description continues a sentence that begins with the server's address.
package enum AdminFailure: Error, Equatable, CustomStringConvertible {
    case unreachable(String)
    case stalled(milliseconds: Int64)
    case closed
    case foreign
    case noTLS
    case untrusted
    case otherName
    case refusesCertificate
    case handshake(String)

    init(connecting error: any Error) {
        let cause = (error as? NIOConnectionError)?.connectionErrors.last?.error ?? error
        self =
            switch cause {
            case let cause as IOError: .unreachable(String(cString: strerror(cause.errnoCode)))
            case is NIOConnectionError, is SocketAddressError: .unreachable("no host has this name")
            case ChannelError.connectTimeout: .unreachable("no answer in time")
            default: .unreachable("\(cause)")
            }
    }

    init(exchanging error: any Error) {
        self = error as? AdminFailure ?? .closed
        if let error = error as? HTTPParserError, error != .invalidEOFState { self = .foreign }
        #if Encryption
            if error is NIOSSLExtraError { self = .otherName }
            // BoringSSL names its reasons in text alone.
            let text = "\(error)"
            if text.contains("CERTIFICATE_VERIFY_FAILED") {
                self = .untrusted
            } else if text.contains("WRONG_VERSION_NUMBER") {
                self = .noTLS
            } else if [
                "UNKNOWN_CA", "BAD_CERTIFICATE", "UNSUPPORTED_CERTIFICATE", "ALERT_CERTIFICATE", "DECRYPT_ERROR",
            ]
            .contains(where: text.contains) {
                self = .refusesCertificate
            } else if case NIOSSLError.handshakeFailed = error {
                self = text.contains("EOF during handshake") ? .noTLS : .handshake(text)
            }
        #endif
    }

    /// Whether the server may have acted on the request.
    package var mayHaveArrived: Bool {
        switch self {
        case .stalled, .closed, .foreign: true
        default: false
        }
    }

    package var description: String {
        switch self {
        case .unreachable(let reason): "cannot be reached (\(reason))"
        case .stalled(let milliseconds): "has not answered for \((milliseconds + 999) / 1_000) s"
        case .closed: "closed the connection before its answer was whole"
        case .foreign: "does not answer like a replica's admin address"
        case .noTLS: "does not answer with TLS"
        case .untrusted:
            "has a certificate that is not valid now, or that no trusted authority has signed (an intermediate one counts only with its root)"
        case .otherName:
            "has a certificate for another name or address (the common name does not count, nor a name with an underscore)"
        case .refusesCertificate: "refuses the client certificate"
        case .handshake(let text): "did not complete a TLS 1.3 handshake (\(text))"
        }
    }
}
