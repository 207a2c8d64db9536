// Rare heartbeats while a replica has nothing to do (PROTOCOL §15, rest). Pure: time is a value, in nanoseconds.

/// A replica without work is *idle*, and says so in its statuses. It *rests* when the others are idle too: its heartbeats are then far apart.
///
/// An idle replica *excuses* the silence of an idle member. The core takes an excused member as if it spoke all the time, so no timeout has to know
/// about rest. Safety never depends on any of it.
public struct Rest: Sendable {
    private struct Member {
        /// When its last status came, and the last one that showed that it hears this replica; 0: never.
        var spokeAt: UInt64 = 0
        var echoedAt: UInt64 = 0
        var isIdle: Bool = false
    }

    /// Between two heartbeats at rest.
    private let interval: UInt64
    private let idleAfter: UInt64
    private let heartbeat: UInt64
    /// For so long an idle replica keeps its usual heartbeats, so that the others get one of them before it rests.
    private let notice: UInt64
    private var members: InlineArray<16, Member> = InlineArray(repeating: Member())
    private var progress: UInt64 = 0
    private var hasWork: Bool = true
    private var workAt: UInt64 = 0
    private var idleSince: UInt64?
    private var wokeAt: UInt64 = 0
    /// When the first excuse runs out.
    private var overdueAt: UInt64 = .max
    public private(set) var isResting: Bool = false
    /// Members whose silence means nothing at present.
    public private(set) var excused: MemberSet = MemberSet()

    package init(_ timing: Timing) {
        interval = timing.restNanoseconds
        idleAfter = timing.idleAfterNanoseconds ?? interval
        heartbeat = timing.heartbeatNanoseconds
        notice = timing.suspicionNanoseconds
    }

    public var isEnabled: Bool { interval > 0 }
    public var isIdle: Bool { idleSince != nil }
    /// The longest silence that is excused. On a busy host a heartbeat comes late, and that must not wake all of its shards.
    private var span: UInt64 { Self.excusedNanoseconds(interval: interval) }
    public static func excusedNanoseconds(interval: UInt64) -> UInt64 { interval + interval / 4 }

    /// The longest time between two statuses.
    var heartbeatNanoseconds: UInt64 { isResting ? interval : heartbeat }
    /// From this age of the last status on, a turn sends the next one. At rest the members so speak together, and sleep together.
    var earliestHeartbeatNanoseconds: UInt64 { isResting ? interval - interval / 4 : heartbeat }
    /// When ``review(isQuiet:progress:others:timeouts:now:)`` has something to do.
    var dueAt: UInt64 { isIdle ? (hasWork ? 0 : overdueAt) : .max }

    mutating func noteWork() { hasWork = true }

    /// - Parameter hasEcho: whether the status confirms a later one of this replica than the status before.
    mutating func noteStatus(of member: ReplicaID, isIdle: Bool, hasEcho: Bool, now: UInt64) {
        members[member.index].spokeAt = now
        members[member.index].isIdle = isIdle
        if hasEcho { members[member.index].echoedAt = now }
    }

    /// Until when a member counts as speaking; 0: it has no excuse. A member needs a round trip to learn that this replica has work again.
    @_addressableSelf func excusedUntil(_ member: ReplicaID, roundTrip: UInt64) -> UInt64 {
        guard members[member.index].isIdle else { return 0 }
        return min(members[member.index].spokeAt + span, isIdle ? .max : wokeAt + roundTrip)
    }
    /// Until when an excused member counts as hearing this replica. Its echo may be one heartbeat older than its status.
    @_addressableSelf func hearsUntil(_ member: ReplicaID) -> UInt64 { members[member.index].echoedAt + 2 * span }

    /// Decides at the end of a turn whether this replica is idle, and whether it rests.
    ///
    /// - Parameters:
    ///   - isQuiet: whether there is a sequencer, and nothing is in flight.
    ///   - progress: a number that changes whenever something is logged or decided.
    mutating func review(isQuiet: Bool, progress: UInt64, others: MemberSet, timeouts: borrowing Timeouts, now: UInt64)
    {
        if exchange(&hasWork, with: false) || !isQuiet || progress != self.progress { workAt = now }
        self.progress = progress
        var (mayIdle, areOthersIdle) = (now >= workAt + idleAfter, true)
        overdueAt = .max
        for member in others {
            let known = members[member.index]
            // A member that is down keeps nobody awake, or a host's failure would wake all shards of the other hosts for good.
            guard known.spokeAt > 0, now < known.spokeAt + 2 * span else { continue }
            if known.spokeAt < wokeAt || now >= known.spokeAt + span { mayIdle = false }
            if !known.isIdle { areOthersIdle = false }
            overdueAt = min(overdueAt, known.spokeAt + span)
        }
        if isIdle, !mayIdle { wokeAt = now }
        idleSince = mayIdle ? idleSince ?? now : nil
        isResting = areOthersIdle && idleSince.map { now >= $0 + notice } ?? false
        excused = MemberSet()
        for member in others where excusedUntil(member, roundTrip: timeouts.roundTrip(to: member)) > now {
            excused.insert(member)
        }
    }
}
