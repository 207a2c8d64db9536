// The cuts that all acceptors of a fast round make alike, from the due times of the batches (PROTOCOL §7).

/// Times are microseconds of the ``AgreedClock``. They affect only the speed: a fast round allows any proposal.
struct DueTimes: ~Copyable {
    /// When a cut takes a batch along.
    struct Time {
        var value: UInt64 = 0
        /// Whether the origin has set it. Otherwise it is this replica's own, and gets no slot.
        var isShared: Bool = false
    }
    /// The batches `first ... last` of one generation have their times in the ring.
    private struct Lane {
        var generation: Generation = .zero
        var first: UInt64 = 1
        var last: UInt64 = 0
        /// The time of all others. None of them arrived later, so no command sees a time before its submission.
        var rest: UInt64 = 0
    }
    enum Plan {
        case idle
        case wait(until: UInt64)
        case propose
        /// Only batches without a due time wait, and no slot is in flight. The sequencer proposes them.
        case untimed
    }

    private static var span: UInt64 { 256 }
    private var lanes: InlineArray<16, Lane> = InlineArray(repeating: Lane())
    private var hasGap: Bool = true
    private let times: SlotRing<Time> = SlotRing(capacity: 16 * Int(Self.span), repeating: Time())

    private func place(_ lane: Int, _ sequence: UInt64) -> UInt64 { UInt64(lane) * Self.span + sequence % Self.span }

    /// Batches may have come without a call of ``note(_:now:)``, as before a fast round or without a clock.
    mutating func noteGap() { hasGap = true }
    private mutating func closeGap(now: UInt64) {
        guard exchange(&hasGap, with: false) else { return }
        for lane in 0..<Limits.members { lanes[lane].rest = now }
    }

    mutating func note(_ batch: BatchDescriptor, now: UInt64) {
        closeGap(now: now)
        let index = batch.lane.index
        var lane = lanes[index]
        defer { lanes[index] = lane }
        guard batch.generation >= lane.generation else {
            lane.rest = now
            return
        }
        let before = lane.first <= lane.last ? time(index, lane.generation, lane.last, now: now).value : 0
        if batch.generation != lane.generation || batch.sequence != lane.last + 1 {
            lane = Lane(generation: batch.generation, first: batch.sequence, rest: max(lane.rest, before))
        } else if batch.sequence - lane.first == Self.span {
            lane.rest = max(lane.rest, time(index, lane.generation, lane.first, now: now).value)
            lane.first += 1
        }
        lane.last = batch.sequence
        // A lane's times never fall, since a cut takes a prefix.
        let due = batch.due.time(near: now)
        times[place(index, batch.sequence)] = Time(value: max(before, due ?? now), isShared: due ?? 0 >= max(before, 1))
    }

    /// After the clock has gone back, a time may lie far ahead. Every cut takes such a batch.
    private func time(_ index: Int, _ generation: Generation, _ sequence: UInt64, now: UInt64) -> Time {
        let lane = lanes[index]
        let isKept = generation == lane.generation && lane.first <= sequence && sequence <= lane.last
        let time = isKept ? times[place(index, sequence)] : Time(value: lane.rest)
        return time.value > now &+ BatchDue.tolerance ? Time() : time
    }

    /// What to propose for the slot that lies `depth` above the commit index. Counting from there heals a miscount.
    ///
    /// - Parameter cut: the committed one. It becomes the proposal, if there is one.
    mutating func plan(depth: UInt64, extending cut: inout Cut, _ held: borrowing Lanes, width: Int, now: UInt64)
        -> Plan
    {
        closeGap(now: now)
        var ends = InlineArray<16, Position>(repeating: .empty)
        var waiting = MemberSet()
        for lane in 0..<width {
            ends[lane] = held.held(ReplicaID(lane), above: cut[lane])
            if cut[lane] < ends[lane] { waiting.insert(ReplicaID(lane)) }
        }
        guard !waiting.isEmpty else { return .idle }
        var next = InlineArray<16, UInt64>(repeating: 0)
        for lane in waiting { next[lane.index] = Self.first(above: cut[lane.index], in: ends[lane.index].generation) }

        var (due, isOverdue) = (cut.timestamp, false)
        for _ in 0..<depth {
            var least = UInt64.max
            for lane in waiting where ends[lane.index].generation == lanes[lane.index].generation {
                let (index, end) = (lane.index, ends[lane.index])
                next[index] = max(next[index], lanes[index].first)
                while next[index] <= end.sequence {
                    let time = time(index, end.generation, next[index], now: now)
                    if time.isShared, time.value > due {
                        least = min(least, time.value)
                        break
                    }
                    isOverdue = isOverdue || time.isShared
                    next[index] += 1
                }
            }
            guard least < .max else {
                guard depth == 1 else { return .idle }
                return isOverdue && extend(&cut, waiting, ends, held, now: now) ? .propose : .untimed
            }
            due = least
        }
        // ◆ The order's time never runs ahead of the clock.
        guard due <= now else { return .wait(until: due) }
        cut.timestamp = due
        _ = extend(&cut, waiting, ends, held, now: now)
        return .propose
    }

    private static func first(above position: Position, in generation: Generation) -> UInt64 {
        position.generation == generation ? position.sequence + 1 : 1
    }

    /// Adds the batches that are due by the cut's time. Returns whether there were any.
    private func extend(
        _ cut: inout Cut, _ waiting: MemberSet, _ ends: InlineArray<16, Position>, _ held: borrowing Lanes, now: UInt64
    ) -> Bool {
        var grew = false
        for lane in waiting {
            let end = ends[lane.index]
            var last = Self.first(above: cut[lane.index], in: end.generation) - 1
            while last < end.sequence, time(lane.index, end.generation, last + 1, now: now).value <= cut.timestamp {
                last += 1
            }
            guard let position = held.position(lane, end.generation, last), cut[lane.index] < position else { continue }
            cut[lane.index] = position
            grew = true
        }
        return grew
    }
}

extension DueTimes {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&hasGap)
        for index in 0..<w.members {
            w.visit(&lanes[index].generation)
            w.visit(&lanes[index].first)
            w.visit(&lanes[index].last)
            w.visit(&lanes[index].rest)
            for sequence in lanes[index].first..<lanes[index].last + 1 {
                w.visit(&times[place(index, sequence)].value)
                w.visit(&times[place(index, sequence)].isShared)
            }
        }
    }
}
