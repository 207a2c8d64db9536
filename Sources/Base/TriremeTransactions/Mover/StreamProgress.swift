// Finds out that a stream will never catch up with the writes. Pure.

package struct StreamProgress {
    /// After the walk, the unread changes have to become fewer within so long.
    private static var backlogTimeout: Duration { .seconds(5) }

    /// So much may be copied while the walk stands still. More means that a large value is replaced faster than it is copied.
    private let patienceBytes: Int
    private var walk: (place: UInt64?, copiedBytes: Int)?
    private var least: (backlog: Int, at: ContinuousClock.Instant)?

    package init(rangeBytes: Int) { patienceBytes = 4 * rangeBytes + 256 << 20 }

    package mutating func goesOn(at cursor: StreamCursor, backlog: Int, copiedBytes: Int, now: ContinuousClock.Instant)
        -> Bool
    {
        if walk.map({ $0.place != cursor.walk }) ?? true { walk = (cursor.walk, copiedBytes) }
        if !cursor.hasSeenAll || backlog < least?.backlog ?? .max { least = cursor.hasSeenAll ? (backlog, now) : nil }
        return copiedBytes - (walk?.copiedBytes ?? 0) <= patienceBytes && now < (least?.at ?? now) + Self.backlogTimeout
    }
}
