// Listening and connecting at an address of the cluster's file.
import Glibc
import TriremeConfiguration
import TriremeTerminal

extension HostPort {
    private func call(_ body: (UnsafePointer<sockaddr>, socklen_t) -> Int32) -> Int32 {
        address.withSocketAddress(port: port) { body($0, $1) }
    }

    /// Whether somebody could listen there now.
    package var isFree: Bool { (try? listen()).map { close($0) } != nil }

    /// A socket that listens there.
    package func listen() throws(CLIError) -> Int32 {
        let descriptor = socket(address.family, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var yes: Int32 = 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &yes, socklen_t(MemoryLayout<Int32>.size))
        guard call({ bind(descriptor, $0, $1) }) == 0, Glibc.listen(descriptor, 8) == 0 else {
            let reason = String(cString: strerror(errno))
            close(descriptor)
            throw CLIError(
                "nothing can listen at \(self) (\(reason)): benchAddress must be an address of this host, with a port that is free"
            )
        }
        return descriptor
    }

    /// A connection, made within five seconds.
    /// - Parameter name: of the other side, for the message.
    package func connect(_ name: String) throws(CLIError) -> Int32 {
        let descriptor = socket(address.family, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        // Linux takes it for connect(2), too.
        var patience = timeval(tv_sec: 5, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &patience, socklen_t(MemoryLayout<timeval>.size))
        guard call({ Glibc.connect(descriptor, $0, $1) }) == 0 else {
            let reason = errno == EINPROGRESS ? "no answer within 5 s" : String(cString: strerror(errno))
            close(descriptor)
            throw CLIError(
                "\(name) cannot be reached (\(reason)): start trireme bench-daemon there, and let TCP port \(port) through"
            )
        }
        return descriptor
    }
}
