// What remote clients may take of a replica (docs/CLIENT_PROTOCOL.md).

package struct ListenerLimits: Sendable {
    package var connections: Int = 10_000
    /// Connections that are not welcomed yet. Beyond it, the address with the most loses its oldest.
    package var strangers: Int = 1_024
    /// For the welcome, for a pause within a large message, and for reading a goodbye.
    package var timeoutNanoseconds: UInt64 = 10_000_000_000
    /// What a stranger may send: a handshake and one whole TLS record fit.
    package var strangerBytes: Int = 32_768
    /// A connection's requests wait while it has so many unsent bytes.
    package var outputBytes: Int = 1 << 20
    /// A connection's requests wait while those in flight are expected to bring so many bytes of replies.
    package var expectedBytes: Int = 8 << 20
    /// Of one connection and strength. The replica makes their answers all at once, however large they turn out.
    package var reads: Int = 256
    /// Of all connections, beside one reply. Beyond it, the connection with the most unsent bytes is closed unless it reads them soon.
    package var allOutputBytes: Int = 256 << 20
    /// A larger message waits for its share of ``allLargeBytes`` before it is read.
    package var largeBytes: Int = 256 << 10
    package var allLargeBytes: Int = 256 << 20

    package init() {}
}
