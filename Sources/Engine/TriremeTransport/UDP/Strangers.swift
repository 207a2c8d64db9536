// Who sends in a member's name from an address that is not that member's: remembered so that the operator is told, and for
// nothing else. The reactor's thread.
import TriremeCore

public struct Stranger: Equatable, Sendable {
    public var address: IPAddress
    /// The member in whose name it sends.
    public var member: ReplicaID

    public init(address: IPAddress, member: ReplicaID) {
        self.address = address
        self.member = member
    }
}

/// A table of fixed size. Each stranger is told when it is first heard, and then once an hour for as long as it goes on. Whoever
/// invents addresses cannot fill the log: a few sentences may come at once, after that one a minute.
public struct Strangers: Sendable {
    /// These only limit how much is logged.
    public static let againNanoseconds: UInt64 = 3_600_000_000_000
    public static let sentencesAtOnce = 16
    public static let sentenceNanoseconds: UInt64 = 60_000_000_000

    private struct Entry {
        var stranger = Stranger(address: 0, member: ReplicaID(0))
        var heardAt: UInt64 = 0
        /// Nil until it has been told.
        var toldAt: UInt64?
    }
    private var entries: InlineArray<16, Entry> = InlineArray(repeating: Entry())
    /// Bit i: entry i is to be told.
    private var due: UInt16 = 0
    private var sentences = Self.sentencesAtOnce
    private var countedAt: UInt64 = 0
    /// The one heard last, and when.
    public private(set) var last: (stranger: Stranger, heardAt: UInt64)?

    public init() {}

    public mutating func heard(_ stranger: Stranger, now: UInt64) {
        last = (stranger, now)
        // Its own place, a free one, or that of the one that has been silent for longest.
        var place = 0
        for index in entries.indices {
            if entries[index].stranger == stranger || entries[index].stranger.address == 0 {
                place = index
                break
            }
            if entries[index].heardAt < entries[place].heardAt { place = index }
        }
        if entries[place].stranger != stranger { entries[place] = Entry(stranger: stranger) }
        entries[place].heardAt = now
        if entries[place].toldAt.map({ now &- $0 >= Self.againNanoseconds }) ?? true { due |= 1 << UInt16(place) }
    }

    /// The next one to tell the operator of, if any.
    public mutating func takeNotice(now: UInt64) -> Stranger? {
        guard due != 0 else { return nil }
        let earned = Int(clamping: (now &- countedAt) / Self.sentenceNanoseconds)
        if earned > 0 {
            sentences = min(Self.sentencesAtOnce, sentences + min(earned, Self.sentencesAtOnce))
            countedAt = now
        }
        let place = due.trailingZeroBitCount
        due &= due - 1
        // Without a sentence to spare it becomes due again with its next datagram.
        guard sentences > 0 else { return nil }
        sentences -= 1
        entries[place].toldAt = now
        return entries[place].stranger
    }
}
