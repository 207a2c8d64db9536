// A TCP connection that never blocks, with or without TLS.
import Glibc
import TriremeConfiguration

#if Encryption
    @_exported import TriremeTLS
#else
    /// Without the trait Encryption there is no TLS.
    package enum TLSSession { package var isKeyed: Bool { false } }
#endif

/// It owns its descriptor. One thread at a time uses it.
package final class SocketStream {
    package enum End: Error, Equatable {
        case closed
        case failed(errno: Int32)
        /// The other end speaks no TLS.
        case plaintext
        case tls(TLSRefusal)
    }

    /// A host sends it before a handshake with the cluster's key. No greeting and no TLS record begins with it.
    private static let hostMark: UInt8 = 0xFE
    private static let readBytesMaximum: Int = 256 << 10

    package let input: StreamBuffer = StreamBuffer()
    package let output: StreamBuffer = StreamBuffer()
    /// -1 after ``close()``.
    package private(set) var descriptor: Int32
    /// Bytes that the socket has given and taken.
    package private(set) var received: Int = 0
    package private(set) var sent: Int = 0
    /// The socket took less than there was in the last ``flush()``.
    package private(set) var isBlocked: Bool = false

    /// The last ``receive()`` may have left bytes in the socket.
    package private(set) var hasMore: Bool = false

    private var tls: TLSSession?
    private let keyedTLS: (() -> TLSSession?)?
    /// What goes to the socket: with TLS, the encrypted output.
    private var outgoing: StreamBuffer
    /// It grows while reads fill it, so an idle connection takes little memory.
    private var readBytes: Int = 2_048

    /// - Parameter keyedTLS: at a listener, what takes the place of `tls` if the other end is a host with the cluster's key.
    package init(descriptor: Int32, tls: TLSSession?, keyedTLS: (() -> TLSSession?)? = nil) {
        (self.descriptor, self.tls, self.keyedTLS) = (descriptor, tls, keyedTLS)
        outgoing = tls == nil ? output : StreamBuffer()
        if tls?.isKeyed == true { outgoing.append(Self.hostMark) }
        var on: Int32 = 1
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &on, 4)
    }
    deinit { close() }

    package var hasTLS: Bool { tls != nil }
    /// Whether all of ``input`` comes from somebody with the cluster's key.
    package var isKeyed: Bool { tls?.isKeyed == true }

    /// Drops what is buffered.
    package func close() {
        guard descriptor >= 0 else { return }
        Glibc.close(exchange(&descriptor, with: -1))
        for buffer in [input, output, outgoing] { buffer.removeFirst(buffer.count) }
        shrink()
    }

    /// Reads once, and returns whether there were bytes. It may move what was taken from ``input``.
    package func receive() throws(End) -> Bool {
        let room = input.reserve(readBytes)
        let count = recv(descriptor, room, readBytes, 0)
        hasMore = count == readBytes
        guard count > 0 else {
            if count < 0, errno == EAGAIN || errno == EINTR { return false }
            throw count == 0 ? .closed : .failed(errno: errno)
        }
        if hasMore { readBytes = min(2 * readBytes, Self.readBytesMaximum) }
        received += count
        if received == count, room.load(as: UInt8.self) == Self.hostMark, let keyed = keyedTLS?() {
            (tls, outgoing) = (keyed, StreamBuffer())
            if count > 1 { try decrypt(room + 1, count: count - 1) }
            return true
        }
        if tls == nil { input.commit(count) } else { try decrypt(room, count: count) }
        return true
    }

    /// Sends as much of ``output`` as the socket takes.
    package func flush() throws(End) {
        isBlocked = false
        while true {
            if tls != nil, outgoing.isEmpty { try encrypt() }
            guard !outgoing.isEmpty else { return }
            let wanted = outgoing.count
            let count = send(descriptor, outgoing.bytes.baseAddress, wanted, Int32(MSG_NOSIGNAL))
            guard count >= 0 || errno == EAGAIN || errno == EINTR else { throw .failed(errno: errno) }
            outgoing.removeFirst(max(count, 0))
            sent += max(count, 0)
            isBlocked = count < wanted
            if isBlocked { return }
        }
    }

    /// Sends last words past TLS, as far as the socket takes them.
    package func sendPlain(_ words: StreamBuffer) {
        send(descriptor, words.bytes.baseAddress, words.count, Int32(MSG_NOSIGNAL))
    }

    /// Tells the other end that nothing more comes.
    package func shutDown() { shutdown(descriptor, Int32(SHUT_WR)) }

    /// Gives back the memory of almost empty buffers. A busy stream keeps what ordinary messages need.
    package func shrink(isBusy: Bool = false) {
        for buffer in [input, output, outgoing] { buffer.shrink(tolerated: isBusy ? 4 << 20 : 0) }
        if !isBusy { readBytes = 2_048 }
    }

    #if Encryption
        /// The first bytes of a handshake and of an alert.
        private static let recordTypes: ClosedRange<UInt8> = 21...22
        private static let recordBytes: Int = 16_384

        private func decrypt(_ encrypted: UnsafeRawPointer, count: Int) throws(End) {
            guard let tls else { return }
            guard received > count || Self.recordTypes.contains(encrypted.load(as: UInt8.self)) else {
                throw .plaintext
            }
            tls.received(encrypted, count: count)
            do {
                while case let plain = try tls.read(to: input.reserve(readBytes), capacity: readBytes), plain > 0 {
                    input.commit(plain)
                }
            } catch {
                throw end(error)
            }
        }

        private func encrypt() throws(End) {
            guard let tls else { return }
            if let plain = output.bytes.baseAddress, !output.isEmpty {
                do { output.removeFirst(try tls.write(plain, count: min(output.count, 4 * Self.recordBytes))) } catch {
                    throw end(error)
                }
            }
            takeEncrypted(tls)
        }

        private func takeEncrypted(_ tls: TLSSession) {
            let count = tls.encryptedBytes
            outgoing.commit(tls.takeEncrypted(to: outgoing.reserve(count), capacity: count))
        }

        /// Sends the alert that tells the other end why.
        private func end(_ failure: TLSSession.Failure) -> End {
            guard case .refused(let reason) = failure, let tls else { return .closed }
            takeEncrypted(tls)
            sendPlain(outgoing)
            return .tls(reason)
        }
    #else
        private func decrypt(_ encrypted: UnsafeRawPointer, count: Int) throws(End) {}
        private func encrypt() throws(End) {}
    #endif
}
