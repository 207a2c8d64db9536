// The time that a proposer puts on a cut: the median of the members' wall clocks (PROTOCOL §5, time).

/// Keeps each member's wall clock as an offset from this replica's monotonic clock. Times and offsets are microseconds, unless their names say
/// otherwise.
public struct AgreedClock: Sendable {
    /// Clocks that are closer than this agree.
    public static let tolerance: Int64 = 1_000_000
    /// A clock that is so far behind the order's time is wrong, and not merely badly synchronized.
    private static let implausible: Int64 = 3_600_000_000
    /// A step of the own clock by more than this is told at once.
    private static let step: Int64 = 100_000
    /// Later times count as this one, so that no sum overflows.
    private static let timeMaximum: UInt64 = 1 << 61
    /// A wrong clock is forgotten when its member has been silent for so long.
    private static let silenceNanoseconds: UInt64 = 1_000_000_000
    /// How soon a request for missing readings is repeated. It is also how long a socket may hold old readings after a pause.
    private static let briefNanoseconds: UInt64 = 10_000_000
    /// After a gap, readings that have looked equally delayed for so long show that the own clock has jumped.
    private static let jumpProofNanoseconds: UInt64 = 100_000_000

    private struct Known {
        var start: Generation
        var takenAt: UInt64
        var offset: Int64
        var heardAt: UInt64
        /// The member's wall clock less its own monotonic one. It changes when that clock is set, and not when a reading is delayed.
        var setting: Int64 = 0
        /// Since when its readings have looked delayed, and the offset of the first of those.
        var late: (since: UInt64, offset: Int64)?
    }

    private let me: ReplicaID
    private let intervalNanoseconds: UInt64
    private let waitNanoseconds: UInt64
    private var now: UInt64 = 0
    private var wallClock: UInt64 = 0
    private var clocks = InlineArray<16, Known?>(repeating: nil)
    private var firstHeardAt: UInt64?
    private var resumedUntil: UInt64 = 0
    private var gap: ClockGap = ClockGap()
    /// Whether the own clock stamps alone, as below ``Versions/clockLevel``.
    private var isAlone = true
    /// What the clocks agree on; `nil` while too few are known.
    private var offset: Int64?
    /// Whether clocks have agreed since this replica started, so that ``offset`` can outvote one of two.
    private var hasAgreed = false
    /// While the order's time is ahead of the clocks: a time that it had, and when.
    private var lead: (time: Int64, at: Int64)?
    private var lacking = MemberSet()
    private var dueAt: UInt64 = 0
    /// Only two clocks are known, and they disagree.
    public private(set) var isInDoubt = false

    public init(_ configuration: CoreConfiguration) {
        me = configuration.me
        intervalNanoseconds = configuration.timing.readingNanoseconds
        waitNanoseconds = configuration.timing.recallNanoseconds
    }

    private var monotonic: Int64 { Int64(now / 1_000) }
    private static func bounded(_ time: UInt64) -> Int64 { Int64(min(time, timeMaximum)) }

    /// The stamp for a cut, in microseconds since 1970; `nil` while the proposer has to wait for readings.
    public var time: UInt64? {
        @_addressableSelf get {
            guard !isAlone else { return wallClock }
            guard let offset, gap.endedAt == nil else { return nil }
            return UInt64(max(0, monotonic + offset, leadingTime ?? 0))
        }
    }
    /// How far a member's clock is ahead of what the clocks agree on; `nil` where that is not known.
    public func offset(of member: ReplicaID) -> Int64? {
        guard !isAlone, gap.endedAt == nil, !gap.stale.contains(member), let offset, let clock = clocks[member.index]
        else { return nil }
        return clock.offset - offset
    }
    /// How far the order's time is ahead of the clocks; 0 where it follows them.
    public var leadMicroseconds: UInt64 {
        guard let leadingTime, let offset else { return 0 }
        return UInt64(max(0, leadingTime - monotonic - offset))
    }
    /// Time never falls. So it goes on a tenth slower than the clocks until they have caught up, and spans run out meanwhile.
    private var leadingTime: Int64? { lead.map { $0.time + (monotonic - $0.at) / 10 * 9 } }

    /// - Parameter paused: nanoseconds since the last call in which this replica did not run.
    public mutating func advance(now: UInt64, wallClock: UInt64, paused: UInt64 = 0) {
        let hasStepped = wallClock > self.wallClock &+ (now &- self.now &+ ClockGap.leastNanoseconds) / 1_000
        self.now = now
        self.wallClock = wallClock
        if paused > Self.briefNanoseconds { resumedUntil = now + Self.briefNanoseconds }
        if paused > 0 && gap.notePause(paused) || hasStepped { openGap(hasStepped: hasStepped) }
    }

    /// See ``Fact/skippedTime(wallClock:)``.
    mutating func skip(to wallClock: UInt64) { self.wallClock = wallClock }

    @inline(never)
    private mutating func openGap(hasStepped: Bool) {
        var known = MemberSet()
        for index in clocks.indices where clocks[index] != nil && index != me.index {
            known.insert(ReplicaID(index))
            clocks[index]?.late = nil
        }
        gap.open(known: known, hasStepped: hasStepped, now: now)
    }

    // MARK: Readings

    public func reading(start: Generation) -> ClockReading {
        ClockReading(start: start, takenAt: now, wallClock: wallClock, lacking: lacking)
    }

    /// It counts from the next ``review(orderTime:partners:mayStampAlone:)`` on.
    public mutating func take(_ reading: ClockReading, from member: ReplicaID, roundTripNanoseconds: UInt64) {
        let offset = Self.bounded(reading.wallClock) + Int64(roundTripNanoseconds / 2_000) - monotonic
        let setting = Self.bounded(reading.wallClock) - Int64(reading.takenAt / 1_000)
        // By how much the own monotonic clock has gained on the member's since its last reading.
        var gain: Int64?
        if let known = clocks[member.index] {
            guard (known.start, known.takenAt) < (reading.start, reading.takenAt) else { return }
            let (isStale, isFarBehind) = (gap.stale.contains(member), known.offset - offset > Self.tolerance / 2)
            if isStale, gap.hasStepped, let end = gap.endedAt, now < end + Self.briefNanoseconds { return }
            let looksDelayed = isFarBehind && known.start == reading.start && abs(setting - known.setting) <= Self.step
            // It may have waited in the socket for as long as the pause took.
            if now < resumedUntil, offset < known.offset, !(isStale && looksDelayed) {
                if !isFarBehind { confirm(member, gain: 0) }
                return
            }
            // Or in a queue, or its sender was stopped. If that lasts, both of the member's clocks have stalled, or the own one has jumped.
            if looksDelayed {
                var late = known.late ?? (now, offset)
                // A queue that drains gives ever higher offsets.
                if isStale, offset - late.offset > Self.step / 2 { late = (now, offset) }
                clocks[member.index]?.late = late
                guard now - late.since > (isStale ? Self.jumpProofNanoseconds : Self.silenceNanoseconds) else { return }
            }
            if known.start == reading.start { gain = (known.offset - offset) + (setting - known.setting) }
        }
        clocks[member.index] = Known(
            start: reading.start, takenAt: reading.takenAt, offset: offset, heardAt: now, setting: setting)
        firstHeardAt = firstHeardAt ?? now
        confirm(member, gain: gain)
    }

    /// A member's offset is up to date. The time so far has gone on through a gap only as far as that member's monotonic clock has.
    ///
    /// - Parameter gain: of the own monotonic clock on the member's; `nil` if this start of the member was not heard before the gap.
    private mutating func confirm(_ member: ReplicaID, gain: Int64?) {
        lacking.remove(member)
        let nanoseconds: UInt64? = gain.map { min(UInt64(clamping: $0), .max / 1_000) * 1_000 }
        let jump = Int64(gap.noteReading(of: member, gain: nanoseconds) / 1_000)
        guard jump > 0 else { return }
        offset? -= jump
        lead?.at += jump
        if gain == nil { hasAgreed = false }
    }

    /// Whether this replica sends its reading now.
    public mutating func takeTurnToTell() -> Bool {
        guard !isAlone, now >= dueAt else { return false }
        dueAt = now + (lacking.isEmpty ? intervalNanoseconds : min(intervalNanoseconds, Self.briefNanoseconds))
        return true
    }

    // MARK: Agreement

    /// Works out the time from the clocks as they are now.
    ///
    /// - Parameters:
    ///   - orderTime: the time of the last executed slot; 0 where there is none.
    ///   - members: those whose clocks count.
    ///   - partners: members that are heard and exchange readings.
    ///   - mayStampAlone: whether one clock will do while no other one is known.
    public mutating func review(orderTime: UInt64, members: MemberSet, partners: MemberSet, mayStampAlone: Bool) {
        guard intervalNanoseconds > 0 else {
            (isAlone, isInDoubt, lead) = (true, false, nil)
            return
        }
        isAlone = false
        let own = Self.bounded(wallClock) - monotonic
        if let former = clocks[me.index], abs(own - former.offset) > Self.step { dueAt = now }
        clocks[me.index] = Known(start: .zero, takenAt: now, offset: own, heardAt: now)

        var known = MemberSet()
        for member in members where clocks[member.index] != nil { known.insert(member) }
        let fresh = known.subtracting(gap.stale)
        let missing = partners.subtracting(fresh)
        if !missing.isSubset(of: lacking) { dueAt = now }
        lacking = missing

        let hasFreshReading = fresh.contains { $0 != me }
        if let end = gap.endedAt {
            // The first to answer may share the machine, and so the jump.
            guard missing.isEmpty || now >= end + waitNanoseconds, hasFreshReading || mayStampAlone else { return }
            gap.close()
        }
        // For a replica that is a quorum by itself and hears nobody, stale offsets still outvote its own wall clock.
        if hasFreshReading || !mayStampAlone { known = fresh }

        var (sorted, count) = (InlineArray<16, Int64>(repeating: 0), 0)
        for member in known {
            guard let clock = clocks[member.index] else { continue }
            var place = count
            while place > 0, sorted[place - 1] > clock.offset {
                sorted[place] = sorted[place - 1]
                place -= 1
            }
            sorted[place] = clock.offset
            count += 1
        }

        let order = Self.bounded(orderTime)
        isInDoubt = known.count == 2 && sorted[1] - sorted[0] > Self.tolerance
        if isInDoubt {
            offset = choose(between: sorted[0], and: sorted[1], order: order - monotonic, memberCount: members.count)
        } else if known.count > 1 {
            // Of an even number the lower one: a time that is too early can still be corrected.
            (offset, hasAgreed) = (sorted[(known.count - 1) / 2], true)
        } else {
            offset = mayStampAlone && known.count == 1 ? sorted[0] : nil
        }
        forgetWrongClocks(known: known)
        follow(order)
    }

    /// Two clocks disagree. The time as it has gone so far is the third vote.
    private func choose(between early: Int64, and late: Int64, order: Int64, memberCount: Int) -> Int64? {
        if hasAgreed, let offset { return min(max(offset, early), late) }
        // After a start a third clock may be on its way.
        if memberCount > 2, now < (firstHeardAt ?? now) + waitNanoseconds { return nil }
        // The cluster has stood for a while, and one clock has lost its time meanwhile.
        if order - early > max(Self.implausible, late - order), late > order - Self.tolerance { return late }
        return min(max(order, early), late)
    }

    /// A silent member's clock may have been corrected. Kept, it would make a majority with the next one that goes wrong.
    private mutating func forgetWrongClocks(known: MemberSet) {
        guard let offset, known.count > 2 else { return }
        for member in known {
            guard let clock = clocks[member.index], now - clock.heardAt > Self.silenceNanoseconds,
                abs(clock.offset - offset) > Self.tolerance
            else { continue }
            clocks[member.index] = nil
            return
        }
    }

    /// Notes whether the order's time is ahead of the clocks.
    private mutating func follow(_ order: Int64) {
        guard let offset else { return }
        let clocks = monotonic + offset
        if order > leadingTime ?? clocks + Self.tolerance { lead = (order, monotonic) }
        if let leadingTime, leadingTime <= clocks { lead = nil }
    }
}
