// This replica's turns in a rotating round (PROTOCOL §7).

/// It gives each own slot out once ◆. A restart forgets which were, so only the incarnation that the order names has any ◆.
struct Rotation {
    /// Of the highest ballot that has had one.
    private(set) var order: TurnOrder = TurnOrder()
    /// The next own slot; 0 for a replica that has no turns.
    private var next: UInt64 = 0
    /// How far the own lane is proposed in this ballot.
    private(set) var claimed: Position = .empty
    /// The highest slot that another member has asked for.
    private var asked: UInt64 = 0
    /// When the next own turn is, in nanoseconds; 0 until that is worked out.
    private(set) var dueAt: UInt64 = 0
    /// Whether the last turn was taken at its time, and not since another proposer was ahead.
    private var isOnSchedule: Bool = false

    mutating func take(_ told: TurnOrder, me: ReplicaID, start: Generation) {
        // ◆ A repetition must not set the next slot back.
        guard told.ballot > order.ballot else {
            if told.ballot == order.ballot { order.schedule = told.schedule }
            return
        }
        self = Rotation()
        order = told
        if let place = told.place(of: me), told.starts[place] == start { next = told.from + UInt64(place) }
    }

    mutating func noteRequest(for slot: UInt64) { asked = max(asked, slot) }

    var hasSchedule: Bool { order.schedule.length > 0 }
    var nextTurn: UInt64 { order.turn(of: max(next, order.from)) }
    /// Whether a vote for a slot may wait for those of the same turn.
    func isWithinTurn(_ slot: UInt64) -> Bool {
        hasSchedule && slot >= order.from && order.turn(of: slot) == order.turn(of: slot + 1)
    }
    /// A batch that leaves before this time is ordered no sooner; 0 where that is not known.
    var certainTurnAt: UInt64 { isOnSchedule && hasSchedule ? dueAt : 0 }

    /// The own slot to propose now, if any.
    ///
    /// - Parameters:
    ///   - highest: the highest slot that is known to be proposed. Own slots below it are due, since they hold it up.
    ///   - time: of the agreed clock.
    mutating func takeSlot(upTo limit: UInt64, highest: UInt64, hasBatches: Bool, time: UInt64, now: UInt64) -> UInt64?
    {
        guard next > 0, next <= limit else { return nil }
        if dueAt == 0 { plan(time: time, now: now) }
        let isDue = hasSchedule ? now >= dueAt : hasBatches
        guard isDue || next <= max(highest, asked) else { return nil }
        let slot = next
        next += UInt64(order.proposers.count)
        isOnSchedule = isDue
        plan(time: time, now: now)
        return slot
    }
    mutating func claim(_ position: Position) { claimed = position }

    /// A wrong clock delays a turn by one more at most.
    private mutating func plan(time: UInt64, now: UInt64) {
        let place = Int((next - order.from) % UInt64(order.proposers.count))
        let wait = order.schedule.wait(for: nextTurn, at: place, now: time)
        dueAt = max(1, now + min(UInt64(max(0, wait)), 2 * UInt64(order.schedule.length)) * 1_000)
    }
}

extension Rotation {
    /// The explorer's rotations have no schedule.
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&order.ballot)
        w.visit(&order.first)
        w.visit(&order.from)
        w.visit(&order.proposers)
        for place in order.starts.indices { w.visit(&order.starts[place]) }
        w.leaveOut(&order.schedule, as: TurnSchedule())
        w.visit(&next)
        w.visit(&claimed)
        w.visit(&asked)
        w.leaveOut(&dueAt, as: 0)
        w.leaveOut(&isOnSchedule, as: false)
    }
}
