// Who gets this replica's votes and echoes, and when, while batches are few and small (PROTOCOL §4, lone batches). Pure: time is a value, in
// nanoseconds.

/// Each datagram costs its receivers a turn, so a vote goes at once only to the members that wait for it. Nothing here bears on safety: a vote that
/// is not sent is a lost datagram, and the next heartbeat repeats it to all.
public struct VoteRoutes {
    /// Positions are told after so many batches, before any window depends on them.
    private static var untoldMaximum: Int { 8 }
    /// A member that has waited for decisions gets all votes for so long.
    private static var wishNanoseconds: UInt64 { 1_000_000_000 }

    /// Whether all batches that are not yet durable and executed here are lone ones.
    public private(set) var isActive: Bool = false
    /// When the votes leave that nobody waits for, unless a batch or a cut takes them along.
    private var lateAt: UInt64 = .max
    /// The members that get a short vote in this turn.
    private var receivers: MemberSet = MemberSet()
    /// The reader that gets an echo in this turn.
    private(set) var reader: ReplicaID?
    /// The lanes whose lone batches no durable vote of this replica covers yet.
    private(set) var origins: MemberSet = MemberSet()
    /// The last batches that came the usual way: in each lane, and in the log.
    private var usual: InlineArray<16, Position> = InlineArray(repeating: .empty)
    private var usualIndex: LogIndex = 0
    private var wishing: MemberSet = MemberSet()
    private var wishesUntil: UInt64 = 0
    private var untoldBatches: Int = 0
    private(set) var isInMemory: Bool = false
    /// The others time this replica's disk from a status that shows a write in flight. So they need another one when that ends.
    private(set) var hasShownWrite: Bool = false
    private let me: ReplicaID
    /// Both end before a follower would ask the sequencer. At 1,000 commands a second, the next command comes first.
    private let waits: (origin: UInt64, sequencer: UInt64)

    init(_ configuration: CoreConfiguration) {
        me = configuration.me
        waits = (4 * configuration.timing.coalesceNanoseconds, configuration.timing.calmCoalesceNanoseconds)
    }

    // MARK: Batches and votes

    /// Returns whether a status has to tell the positions soon.
    mutating func noteBatch(of lane: ReplicaID, sequencer: ReplicaID, others: MemberSet, isInMemory: Bool) -> Bool {
        (isActive, self.isInMemory) = (true, isInMemory)
        origins.insert(lane)
        if lateAt != .max, sequencer == me {
            receivers = others
        } else if lateAt != .max, lane == me {
            receivers.insert(sequencer)
        }
        untoldBatches += 1
        return untoldBatches >= Self.untoldMaximum
    }

    mutating func noteUsual(_ batch: BatchDescriptor, index: LogIndex) {
        (usual[batch.lane.index], usualIndex) = (batch.position, index)
        end()
    }

    /// Whether the origins of those batches wait for nothing more from this replica.
    @_addressableSelf func areUsualDone(durable: LogIndex, executed: @_addressable Cut, lanes: Int) -> Bool {
        for lane in 0..<lanes where executed[lane] < usual[lane] { return false }
        return durable >= usualIndex
    }

    /// From here on votes go to all.
    mutating func end() { (isActive, origins) = (false, MemberSet()) }

    /// A vote has become durable. It covers the last lone batches of the `complete` lanes.
    ///
    /// - Parameter paired: the members that form a `Q2` with the sequencer.
    mutating func noteVote(
        completing complete: MemberSet, sequencer: ReplicaID, others: MemberSet, paired: MemberSet, now: UInt64
    ) {
        assert(isActive && !origins.isEmpty && complete.isSubset(of: origins), "a vote for no lone batch")
        let covered = exchange(&origins, with: origins.subtracting(complete))
        var waiting = covered.union(wishing)
        if sequencer == me {
            // In memory the vote shares the cut's datagram.
            if isInMemory { waiting = others }
            lateAt = min(lateAt, now + waits.sequencer)
        } else {
            if !covered.isSubset(of: paired) { waiting.insert(sequencer) }
            // On disk this vote may come before either of theirs.
            if isInMemory { waiting = waiting.subtracting(paired) }
            if covered.contains(me) { lateAt = min(lateAt, now + waits.origin) }
        }
        receivers = receivers.union(waiting.intersection(others))
    }

    /// The sequencer has decided a slot that some member cannot decide without the votes that it passes on.
    mutating func noteVotesToPass(now: UInt64) { lateAt = min(lateAt, now + waits.sequencer) }
    /// The sequencer has decided all that this follower has voted for.
    mutating func noteVotesNeedless() { lateAt = .max }

    /// When ``ReplicaCore/writeShortVote(into:)`` has something to do.
    public var dueAt: UInt64 { receivers.isEmpty ? lateAt : 0 }

    /// Who gets a short vote now; `nil` where a status to all has to take its place.
    mutating func takeReceivers(sequencer: ReplicaID, others: MemberSet, now: UInt64) -> MemberSet? {
        var taken = exchange(&receivers, with: MemberSet())
        // The sequencer's late word wakes all, so it may as well be its heartbeat.
        guard isActive, now < lateAt || sequencer != me || taken == others else {
            lateAt = .max
            return nil
        }
        if now >= lateAt, sequencer != me { taken.insert(sequencer) }
        if taken.count > 2 { taken = others }
        if taken == others || taken.contains(sequencer) { lateAt = .max }
        // Nothing else would show a member that waits that it has lost the cut.
        if sequencer == me, !wishing.intersection(others).isEmpty { noteVotesToPass(now: now) }
        return taken
    }

    // MARK: Statuses

    mutating func noteStatusSent(isForAll: Bool, showsWrite: Bool) {
        (reader, hasShownWrite) = (nil, showsWrite || hasShownWrite && !isForAll)
        if isForAll { (receivers, lateAt, untoldBatches) = (MemberSet(), .max, 0) }
    }

    mutating func noteStatus(of member: ReplicaID, wantsVotes: Bool) {
        if wantsVotes { wishing.insert(member) } else { wishing.remove(member) }
    }

    /// Returns whether this member alone gets the echo. Where several members read, one multicast serves them all.
    mutating func echoes(onlyTo member: ReplicaID, now: UInt64) -> Bool {
        guard wishing == MemberSet(only: member), !wantsVotes(now: now), reader ?? member == member else {
            return false
        }
        reader = member
        return true
    }

    func wantsVotes(now: UInt64) -> Bool { now < wishesUntil }
    mutating func wantVotes(now: UInt64) { wishesUntil = now + Self.wishNanoseconds }
}
