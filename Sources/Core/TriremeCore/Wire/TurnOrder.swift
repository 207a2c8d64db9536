// The owner of a classic ballot gives its slots to several proposers in turn (PROTOCOL §7, rotating rounds).

/// When the turns are, in microseconds of the ``AgreedClock``. Advice only: it binds nobody.
public struct TurnSchedule: Equatable, Sendable {
    /// The time between two turns of one proposer. 0: a proposer takes a turn when it has batches.
    public var length: UInt32 = 0
    /// The time of one turn, and its number.
    public var time: UInt64 = 0
    public var turn: UInt64 = 0
    /// How early each proposer takes its turns, in the order of their numbers.
    public var leads: InlineArray<7, UInt32> = InlineArray(repeating: 0)

    public init() {}

    /// How long the proposer at `place` has until a turn; negative if that is past.
    func wait(for turn: UInt64, at place: Int, now: UInt64) -> Int64 {
        Int64(truncatingIfNeeded: time &+ (turn &- self.turn) &* UInt64(length) &- UInt64(leads[place]) &- now)
    }

    public static func == (a: Self, b: Self) -> Bool {
        (a.length, a.time, a.turn) == (b.length, b.time, b.turn)
            && a.leads.indices.allSatisfy { a.leads[$0] == b.leads[$0] }
    }
}

/// All but the schedule stays the same within a ballot ◆.
public struct TurnOrder: Equatable, Sendable {
    public static var proposersMaximum: Int { 7 }

    public var ballot: Ballot = .none
    /// The first slot that was proposed in the ballot, as in ``Propose/first``.
    public var first: UInt64 = 0
    /// The first slot of the first turn. The owner has proposed all below it, and no lower ballot decides it or a later one ◆.
    public var from: UInt64 = 0
    public var proposers: MemberSet = MemberSet()
    /// The incarnation of each proposer, in the order of their numbers.
    public var starts: InlineArray<7, Generation> = InlineArray(repeating: .zero)
    public var schedule: TurnSchedule = TurnSchedule()

    public init() {}

    /// Where a proposer's slot lies in each turn.
    public func place(of member: ReplicaID) -> Int? {
        proposers.contains(member) ? proposers.intersection(.first(member.index)).count : nil
    }
    public func proposer(of slot: UInt64) -> ReplicaID? {
        guard slot >= from, !proposers.isEmpty else { return nil }
        let wanted = Int((slot - from) % UInt64(proposers.count))
        return proposers.first { place(of: $0) == wanted }
    }
    func turn(of slot: UInt64) -> UInt64 { (slot - from) / UInt64(proposers.count) }

    public func encode(into w: inout WireWriter) {
        w.put(ballot)
        w.put(first)
        w.put(from)
        w.put(proposers.bits)
        w.put(schedule.length)
        w.put(schedule.time)
        w.put(schedule.turn)
        for place in 0..<proposers.count {
            w.put(starts[place].rawValue)
            w.put(schedule.leads[place])
        }
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> TurnOrder? {
        var r = WireReader(bytes)
        var order = TurnOrder()
        (order.ballot, order.first, order.from) = (r.takeBallot(), r.take(), r.take())
        order.proposers = MemberSet(bits: r.take())
        (order.schedule.length, order.schedule.time, order.schedule.turn) = (r.take(), r.take(), r.take())
        guard (1...proposersMaximum).contains(order.proposers.count) else { return nil }
        for place in 0..<order.proposers.count {
            (order.starts[place], order.schedule.leads[place]) = (Generation(rawValue: r.take()), r.take())
        }
        guard r.isComplete, !order.ballot.isNone, order.ballot.kind == .classic, order.first > 0,
            order.first <= order.from, order.from <= Limits.slotMaximum,
            order.proposers.isSubset(of: .first(Limits.members))
        else { return nil }
        return order
    }

    public static func == (a: Self, b: Self) -> Bool {
        (a.ballot, a.first, a.from, a.proposers, a.schedule) == (b.ballot, b.first, b.from, b.proposers, b.schedule)
            && a.starts.indices.allSatisfy { a.starts[$0] == b.starts[$0] }
    }
}
