// An origin tells all members whom it has taken out of its group. Pure: time is a value, in nanoseconds.
import TriremeCore

/// A notice is a set of members, in two bytes.
struct SlowLinkNotices {
    /// Notices are frequent, since a flooded port loses most of them.
    private static var everyNanoseconds: UInt64 { 20_000_000 }
    private static var validNanoseconds: UInt64 { 1_000_000_000 }

    /// The members that other origins name, and the origins that name this replica.
    private(set) var named: MemberSet = MemberSet()
    private(set) var excluding: MemberSet = MemberSet()
    private let me: ReplicaID
    private var heard: InlineArray<16, (members: MemberSet, until: UInt64)> = InlineArray(repeating: (MemberSet(), 0))
    private var sendAt: UInt64 = 0
    /// Empty notices follow the last one that names somebody.
    private var sendsUntil: UInt64 = 0

    init(me: ReplicaID) { self.me = me }

    mutating func take(_ members: MemberSet, from origin: ReplicaID, now: UInt64) {
        heard[origin.index] = (members, now + Self.validNanoseconds)
        expire(now: now)
    }
    mutating func expire(now: UInt64) {
        (named, excluding) = (MemberSet(), MemberSet())
        for origin in MemberSet.first(Limits.members) where now < heard[origin.index].until {
            named = named.union(heard[origin.index].members)
            if heard[origin.index].members.contains(me) { excluding.insert(origin) }
        }
    }

    mutating func isDue(naming slow: MemberSet, now: UInt64) -> Bool {
        if !slow.isEmpty { sendsUntil = now + 10 * Self.everyNanoseconds }
        guard now < sendsUntil, now >= sendAt else { return false }
        sendAt = now + Self.everyNanoseconds
        return true
    }
}
