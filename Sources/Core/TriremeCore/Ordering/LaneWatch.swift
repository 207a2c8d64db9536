// Finds lanes that stand still while their members are heard (PROTOCOL §4, faulty links). Pure: time is a value, in nanoseconds.

/// Statuses are short, so they pass links that lose every batch. This compares the positions that they report. Nothing here bears on safety.
struct LaneWatch {
    /// How long a lane has stayed at one position.
    private struct Wait {
        private var position: Position?
        private var nanoseconds: UInt64 = 0
        private var isOver: Bool = false

        /// - Parameter present: `nil` while nothing waits.
        mutating func isOver(at present: Position?, elapsed: UInt64, timeout: UInt64) -> Bool {
            if present != nil, present == position {
                nanoseconds += elapsed
            } else {
                (position, nanoseconds, isOver) = (present, 0, false)
            }
            // The timeout may grow afterwards.
            isOver = isOver || nanoseconds > timeout
            return isOver
        }
    }

    /// The members whose batches reach nobody.
    private(set) var unsent: MemberSet = MemberSet()
    /// The members that take no batches since their logs are full. That is not the fault of an origin's link.
    private(set) var full: MemberSet = MemberSet()
    /// Whether the sequencer leaves out a lane that a `Q2` holds. It may order other lanes meanwhile.
    private(set) var isStarved: Bool = false
    private var forOthers: InlineArray<16, Wait> = InlineArray(repeating: Wait())
    private var forOrder: InlineArray<16, Wait> = InlineArray(repeating: Wait())
    private var isRenewal: Bool = false
    private var reviewedAt: UInt64 = 0

    private static func period(_ timing: Timing) -> UInt64 { timing.stuckNanoseconds / 16 }
    @inline(__always)
    func isDue(_ timing: Timing, now: UInt64) -> Bool { now > reviewedAt + Self.period(timing) }

    /// A new sequencer gets its whole timeout. One that only renews its ballot does not, or it could do so for ever.
    mutating func beginBallot(isRenewal: Bool) {
        self.isRenewal = isRenewal
        if !isRenewal { (forOrder, isStarved) = (InlineArray(repeating: Wait()), false) }
    }

    @inline(never)
    func reviewed(_ core: borrowing ReplicaCore) -> LaneWatch {
        // A longer gap is a pause of this process.
        let (elapsed, stuck) = (min(core.now - reviewedAt, 2 * Self.period(core.timing)), core.timeouts.stuck)
        var (next, heard) = (self, MemberSet(only: core.me))
        (next.reviewedAt, next.unsent, next.isStarved) = (core.now, MemberSet(), false)
        for member in core.membership.others where core.timeouts.silence(of: member, now: core.now) < stuck / 4 {
            heard.insert(member)
        }
        next.full = MemberSet()
        for member in heard where member == core.me ? core.reports.isLogFull : core.status(of: member).pointee.isLogFull
        {
            next.full.insert(member)
        }
        // Phase 1 has its own writes and round trips, which the stuck timeout does not cover.
        let ordering = core.sequencer != nil ? elapsed : isRenewal ? elapsed / 2 : 0
        for lane in core.membership.all {
            let (unsent, unordered) = next.waits(of: lane, among: heard, core)
            if next.forOthers[lane.index].isOver(at: unsent, elapsed: elapsed, timeout: stuck / 2) {
                next.unsent.insert(lane)
            }
            if next.forOrder[lane.index].isOver(
                at: unordered, elapsed: ordering, timeout: stuck)
            {
                next.isStarved = true
            }
        }
        return next
    }

    /// How far the others have a lane whose owner has more, and how far a lane is decided of which a `Q2` has more.
    private func waits(of lane: ReplicaID, among heard: MemberSet, _ core: borrowing ReplicaCore)
        -> (unsent: Position?, unordered: Position?)
    {
        let (decided, own) = (core.learner.committed[lane.index], core.lanes.received(lane))
        var (atOwner, atOthers, holders) = (Position.empty, decided, MemberSet())
        for member in heard {
            let held = member == core.me ? own : core.status(of: member).received(lane.index)
            if member == lane { atOwner = held } else { atOthers = max(atOthers, held) }
            if decided < held, held.generation == own.generation { holders.insert(member) }
        }
        // Among fewer members the fault may as well be the receiver's.
        let isUnsent =
            atOthers < atOwner
            && core.membership.quorums.isClassic(heard.subtracting(full.union(MemberSet(only: lane))))
        return (isUnsent ? atOthers : nil, core.membership.quorums.isClassic(holders) ? decided : nil)
    }
}
