// The state of a buffer that a client fills: one word, which lies before the buffer's frame. The client and the reactor.

/// Whose the buffer is, published bytes and commands, and some marks.
///
/// It changes by compare-and-swap from the very word that its client saw last. Since it names the client, that fails as soon as the
/// buffer is sealed, and for ever after, also when the buffer has long been somebody else's.
enum OpenWord {
    /// The buffer is full or on its way: nobody writes into it any more.
    static let sealed: UInt64 = 1 << 63
    /// Its client writes a command into it at this moment: it is not sealed before that is done.
    static let claimed: UInt64 = 1 << 62

    /// Its commands have one length and lie without headers (``PackedCommands``).
    static let packed: UInt64 = 1 << 61
    /// A ``RunTable`` is at the far end of the buffer.
    static let enveloped: UInt64 = 1 << 60
    /// It carries a ``LargeCommand``.
    static let large: UInt64 = 1 << 59
    /// One of its deadlines is in the time of this host's monotonic clock.
    static let localDeadlines: UInt64 = 1 << 58

    /// - Parameter owner: the client's place among the gateway's ports, which is nobody else's while it has one.
    static func empty(owner: Int) -> UInt64 { UInt64(owner) << 48 }
    /// What so many more commands add, with their bytes in all.
    static func commands(_ count: Int, footprint: Int) -> UInt64 { UInt64(count) << 24 | UInt64(footprint) }
    static func length(_ word: UInt64) -> Int { Int(word & 0xFF_FFFF) }
    static func count(_ word: UInt64) -> Int { Int(word >> 24 & 0xFF_FFFF) }
    static func owner(_ word: UInt64) -> Int { Int(word >> 48 & 0x3FF) }
    /// The length of each command where they are packed, else 0.
    static func stride(_ word: UInt64) -> Int { word & packed == 0 ? 0 : length(word) / count(word) }
}
