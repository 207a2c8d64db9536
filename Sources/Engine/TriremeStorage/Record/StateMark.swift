// What the state was after one slot, so that a replay can prove itself (PROTOCOL §5, proving a replay).
import TriremeCore

/// It travels in header fields that a record without a batch leaves empty. So it costs no write, and release 0.9.0 ignores it.
public struct StateMark: Equatable, Sendable {
    public let slot: UInt64
    /// The state machine's digest.
    public let digest: UInt64
    /// The low half of the sum of the hashes of the events after the slot ``eventsAfter``.
    public let events: UInt32
    /// The low half of a snapshot's slot.
    public let eventsAfter: UInt32

    /// It proves nothing. Like every mark, it replaces those of earlier starts.
    public static let void: StateMark = StateMark(slot: 0, digest: 0, events: 0, eventsAfter: 0)

    public init(slot: UInt64, digest: UInt64, events: UInt64, eventsAfter: UInt64) {
        (self.slot, self.digest) = (slot, digest)
        (self.events, self.eventsAfter) = (UInt32(truncatingIfNeeded: events), UInt32(truncatingIfNeeded: eventsAfter))
    }

    init?(_ header: RecordHeader) {
        guard header.kind != .batch, header.content.sequence > 0 else { return nil }
        let word: UInt64 = header.content.generation.rawValue
        self.init(
            slot: header.content.sequence - 1, digest: header.content.digest, events: word >> 32, eventsAfter: word)
    }

    func write(to header: inout RecordHeader) {
        precondition(header.kind != .batch, "a batch needs these fields for its name")
        (header.content.sequence, header.content.digest) = (slot + 1, digest)
        header.content.generation = Generation(rawValue: UInt64(events) << 32 | UInt64(eventsAfter))
    }
}
