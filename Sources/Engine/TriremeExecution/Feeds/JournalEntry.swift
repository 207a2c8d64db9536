// One event or command as it is stored in a journal, and in a snapshot (docs/internals/disk-format.md).
import TriremeStateMachine

/// Where an entry stands in its feed. Slots go on counting in a cluster that a backup has founded, so places rise there too.
package struct FeedPlace: Hashable, Comparable, Sendable, BitwiseCopyable {
    package var slot: UInt64
    package var index: UInt32
    /// How many entries with this slot and index come before it.
    package var number: UInt32

    package init(slot: UInt64, index: UInt32, number: UInt32) {
        self.slot = slot
        self.index = index
        self.number = number
    }
    /// Before every entry.
    package static var start: Self { Self(slot: 0, index: 0, number: 0) }
    /// After every entry of a slot.
    package static func end(of slot: UInt64) -> Self { Self(slot: slot, index: .max, number: .max) }

    package static func < (a: Self, b: Self) -> Bool {
        a.slot != b.slot ? a.slot < b.slot : a.index != b.index ? a.index < b.index : a.number < b.number
    }

    func write(to writer: inout SnapshotWriter) throws(SnapshotError) {
        try writer.write(slot)
        try writer.write(index)
        try writer.write(number)
    }
    init(from reader: inout SnapshotReader) throws(SnapshotError) {
        self.init(slot: try reader.read(), index: try reader.read(), number: try reader.read())
    }
}

/// The 40 bytes in front of an entry's value. Zeros pad the value to a multiple of eight bytes.
package struct JournalEntry: Equatable, Sendable, BitwiseCopyable {
    static var headerBytes: Int { 40 }
    private static var gapBit: UInt64 { 1 << 47 }

    package var place: FeedPlace
    package var timestamp: UInt64
    /// 0: none.
    package var session: UInt64
    /// The length of the value (47 bits), ``gapBit``, and the version of the state machine (16 bits).
    private var word: UInt64

    init(place: FeedPlace, timestamp: UInt64, session: UInt64, version: Int, length: Int) {
        self.place = place
        self.timestamp = timestamp
        self.session = session
        word = UInt64(truncatingIfNeeded: length) | UInt64(truncatingIfNeeded: version) << 48
    }
    /// Stands for entries that are lost, up to this place.
    init(gapThrough place: FeedPlace) {
        self.init(place: place, timestamp: 0, session: 0, version: 0, length: 0)
        word = Self.gapBit
    }

    package var version: Int { Int(truncatingIfNeeded: word >> 48) }
    var length: Int { Int(truncatingIfNeeded: word & (Self.gapBit - 1)) }
    var isGap: Bool { word & Self.gapBit != 0 }
    var footprint: Int { Self.headerBytes &+ ((length &+ 7) & ~7) }
}
