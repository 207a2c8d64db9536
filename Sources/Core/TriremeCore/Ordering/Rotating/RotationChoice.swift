// When a sequencer lets proposers take turns, and who they are (PROTOCOL §7). Pure: time is a value, in nanoseconds.

/// Nothing here bears on safety.
struct RotationChoice {
    /// So many decisions in close succession begin a rotation. Its end costs an election, which one command is not worth.
    private static var busyDecisions: Int { 3 }

    private let interval: UInt64
    private var batches: UInt64 = 0
    private var busyAt: UInt64 = 0
    private var streak: Int = 0
    private var barredUntil: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    private var lateTurn: VainWait = VainWait()
    private var outsiderSince: UInt64?
    private var toldAt: UInt64 = 0
    private var plannedAt: UInt64 = 0
    /// See ``LeadSearch/totalDelay``.
    private var searchedDelay: UInt64 = 0
    private var found: LeadSearch.Result = LeadSearch.Result()

    init(_ timing: Timing) { interval = timing.probeNanoseconds }

    // MARK: Load

    /// Empty turns write to the log, so a rotation ends when no batch was decided for 250 ms, or for eight round trips.
    mutating func noteLoad(_ committed: @_addressable Cut, roundTrip: UInt64, now: UInt64) {
        let (sum, idle) = (
            (0..<Limits.members).reduce(0) { $0 &+ committed[$1].sequence }, max(interval, 8 * roundTrip)
        )
        if now - busyAt > (isBusy ? idle : idle / 2) { streak = 0 }
        guard sum != batches else { return }
        (batches, busyAt, streak) = (sum, now, min(streak + 1, Self.busyDecisions))
    }
    var isBusy: Bool { streak == Self.busyDecisions }

    // MARK: Proposers

    /// The sequencer, and those of the fit members after it that have links to each other.
    func proposers(among fit: MemberSet, sequencer: ReplicaID, now: UInt64, areLinked: (ReplicaID, ReplicaID) -> Bool)
        -> MemberSet
    {
        var chosen = MemberSet()
        chosen.insert(sequencer)
        for member in fit.circle(after: sequencer)
        where now >= barredUntil[member.index] && chosen.count < TurnOrder.proposersMaximum {
            if chosen.allSatisfy({ areLinked($0, member) }) { chosen.insert(member) }
        }
        return chosen
    }

    /// Whether the order has waited too long for a member's turn. That member gets none for 10 s.
    ///
    /// - Parameter awaited: the slot that comes next and is not proposed, if there is one.
    mutating func isLate(_ awaited: (slot: UInt64, proposer: ReplicaID)?, timeout: UInt64, now: UInt64) -> Bool {
        guard let awaited else {
            lateTurn.stop()
            return false
        }
        guard lateTurn.isOver(awaited.slot, now: now, patience: timeout) else { return false }
        barredUntil[awaited.proposer.index] = now + 40 * interval
        return true
    }

    /// Whether more members could have had turns for 2 s.
    mutating func isIncomplete(_ present: MemberSet, wanted: MemberSet, now: UInt64) -> Bool {
        outsiderSince = wanted.count > present.count ? outsiderSince ?? now : nil
        return now - (outsiderSince ?? now) > 8 * interval
    }

    // MARK: Telling the others

    mutating func begin(now: UInt64) {
        (outsiderSince, toldAt, plannedAt, searchedDelay, found) = (nil, now, now, 0, LeadSearch.Result())
        lateTurn.stop()
    }
    mutating func takeTurnToPlan(now: UInt64) -> Bool {
        guard now >= plannedAt + interval else { return false }
        plannedAt = now
        return true
    }
    /// The order is repeated often while a proposer may lack it.
    mutating func takeTurnToTell(every wait: UInt64, now: UInt64) -> Bool {
        guard now >= toldAt + wait else { return false }
        toldAt = now
        return true
    }

    /// The schedule from the sequencer's next turn on. It stays in step with the present one, unless a stall or a clock has moved that away.
    mutating func schedule(
        after present: TurnSchedule, _ search: LeadSearch, disk: UInt64, turn: UInt64, place: Int, time: UInt64
    )
        -> TurnSchedule
    {
        var next = TurnSchedule()
        let delay = search.totalDelay
        if max(delay, searchedDelay) - min(delay, searchedDelay) > searchedDelay / 16 {
            (found, searchedDelay) = (search.run(), delay)
        }
        (next.leads, next.length) = (found.leads, found.turnLength(disk: disk))
        let wait = present.wait(for: turn, at: place, now: time)
        let kept = wait.magnitude <= 4 * UInt64(present.length) ? wait : 0
        (next.turn, next.time) = (turn, time &+ UInt64(bitPattern: kept) &+ UInt64(next.leads[place]))
        return next
    }
}
