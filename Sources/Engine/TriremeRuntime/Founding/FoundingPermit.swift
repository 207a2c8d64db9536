// What a replica's host knows of an earlier founding (PROTOCOL §22). The shard's own members may all have lost their data.
import TriremeCore

/// Whether a new directory may help to found a history. It may join one in any case. The sentences are for the log.
package enum FoundingPermit: Equatable, Sendable {
    case granted
    /// The host has not heard everybody who could know.
    case pending(Sentence)
    /// The shard has run before. The directory stores that, and never founds.
    case denied(Sentence)
}
