// When batches take the ring although multicast is configured (PROTOCOL §3.10). Pure: time is a value, in nanoseconds.

/// Where multicast does not reach the others each gets a copy of its own, until this replica's link has no room for them all.
package struct RingChoice {
    package init() {}

    /// A window for averaging, and not a timeout.
    private static let lookNanoseconds: UInt64 = 100_000_000
    /// How long a choice holds at least.
    /// Several times the longest round trip, so that the choice is judged by its effect.
    private static let stayNanoseconds: UInt64 = 2_000_000_000
    /// The others have to know of it before batches depend on it.
    /// Status and batches travel equally far, so two heartbeats are enough at any distance.
    private static let noticeNanoseconds: UInt64 = 10_000_000

    /// What the others are told.
    package private(set) var isRing = false
    private var changedAt: UInt64 = 0
    /// Batches do not return to the ring before this time.
    private var copiesUntil: UInt64 = 0
    private var lookedAt: UInt64 = 0
    private var ownBytes: UInt64 = 0
    private var receivedBytes: UInt64 = 0
    /// What the link carried when it was full, in bytes a second.
    private var room: UInt64 = 0

    /// Whether own batches take the ring now.
    package func isInForce(now: UInt64) -> Bool { isRing && now - changedAt >= Self.noticeNanoseconds }

    /// - Parameters:
    ///   - copies: how many members have to be sent copies of their own.
    ///   - isFull: whether a link on the way to them is.
    ///   - ownBytes: of own batches, since the start; and `receivedBytes` of the others'.
    package mutating func look(now: UInt64, copies: Int, isFull: Bool, ownBytes: UInt64, receivedBytes: UInt64) {
        guard now - lookedAt >= Self.lookNanoseconds else { return }
        let milliseconds = max(1, (now - lookedAt) / 1_000_000)
        let own = (ownBytes - self.ownBytes) * 1_000 / milliseconds
        // Along the ring a member's link carries everybody's batches once.
        let all = own + (receivedBytes - self.receivedBytes) * 1_000 / milliseconds
        (lookedAt, self.ownBytes, self.receivedBytes) = (now, ownBytes, receivedBytes)
        let copied = own * UInt64(copies)
        if !isRing {
            guard copies > 1, isFull, copied > all + all / 4, now >= copiesUntil else { return }
            room = copied
            change(now)
        } else if copies < 2 || (now - changedAt >= Self.stayNanoseconds && (copied < room / 4 * 3 || copied < all)) {
            // A trial of multicast may fail at once, and the ring is then needed as before.
            copiesUntil = copies < 2 ? 0 : now + Self.stayNanoseconds
            change(now)
        }
    }
    private mutating func change(_ now: UInt64) {
        isRing.toggle()
        changedAt = now
    }
}
