// Room for a burst of entries, such as the events of a million timers. Pure.

/// A burst is one batch, or all batches while timers are overdue. No consumer keeps up with a large one, so a journal keeps it beyond its
/// limit, for a minute.
package struct JournalBurst {
    private static var leastBytes: Int { 4 << 20 }
    private static var bytesMaximum: Int { 256 << 20 }
    private static var seconds: Int { 60 }

    /// What the journal keeps beyond its limit.
    package private(set) var bytes: Int = 0
    private var openBytes: Int = 0
    private var secondsLeft: Int = 0

    package init() {}

    /// The burst has filled a chunk.
    package mutating func add(_ chunkBytes: Int, limitBytes: Int) {
        openBytes += chunkBytes
        guard openBytes > max(Self.leastBytes, limitBytes / 2) else { return }
        (bytes, secondsLeft) = (max(bytes, min(openBytes, Self.bytesMaximum)), Self.seconds)
    }
    package mutating func end() { openBytes = 0 }

    /// Returns whether the room has just ended.
    package mutating func passSecond() -> Bool {
        guard secondsLeft > 0 else { return false }
        secondsLeft -= 1
        if secondsLeft == 0 { bytes = 0 }
        return secondsLeft == 0
    }
}
