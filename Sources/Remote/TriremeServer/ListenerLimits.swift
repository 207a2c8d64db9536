// What remote clients may take of a replica (docs/reference/limits.md).
import Trireme

package struct ListenerLimits: Sendable {
    package var connections: Int = 10_000
    package var admission: AdmissionPolicy = AdmissionPolicy()
    /// The timeout of admission also bounds a pause within a large message, and the reading of a goodbye.
    var timeoutNanoseconds: UInt64 { admission.timeoutNanoseconds }
    /// A connection's requests wait while it has so many unsent bytes.
    package var outputBytes: Int = 1 << 20
    /// A connection's requests wait while those in flight are expected to bring so many bytes of replies.
    package var expectedBytes: Int = 8 << 20
    /// Of one connection and strength.
    package var reads: Int = 256
    /// Unsent bytes of all connections, beside one reply. Beyond it, those that do not read are closed.
    package var allOutputBytes: Int = 256 << 20
    /// Beyond this all reads wait. If that lasts for the timeout, the connection with the most unsent bytes is closed, even if it reads.
    var crowdedOutputBytes: Int { 3 * allOutputBytes }
    /// A larger message waits for its share of ``allLargeBytes`` before it is read.
    package var largeBytes: Int = 256 << 10
    package var allLargeBytes: Int = 256 << 20

    package init() {}
}
