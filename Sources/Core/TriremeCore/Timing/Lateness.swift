// How late the other members have spoken recently: the suspicion timeout follows it (PROTOCOL §15). Pure: time is a value, in nanoseconds.

/// Silence cannot tell a failure from a pause, so a replica remembers how long the pauses were. Time in which it did not run itself does
/// not count.
package struct Lateness {
    /// The sum of this replica's own pauses.
    private var paused: UInt64 = 0
    /// When each member last spoke, less ``paused``; 0: never.
    private var spokeAt = InlineArray<16, UInt64>(repeating: 0)
    /// Each member's worst lateness. It halves in about ten seconds.
    private var worst = InlineArray<16, UInt64>(repeating: 0)
    /// Until when each member's lateness does not count. A new process faults its memory in, and replays its log.
    private var warmsUpUntil = InlineArray<16, UInt64>(repeating: 0)
    /// The longest silence of a sequencer that was suspected and alive. It stays for five minutes, so the mistake does not repeat.
    private var mistake: UInt64 = 0
    private var mistakeUntil: UInt64 = 0
    private var fadedAt: UInt64 = 0
    /// Sequencers that this replica suspected of silence, and members that said that they end, until they speak again.
    package private(set) var gone = MemberSet()
    private let learn: UInt64
    /// A longer silence is an outage: no allowed timeout would have covered it.
    private let longest: UInt64

    package init(learn: UInt64, longest: UInt64) {
        self.learn = learn
        self.longest = longest
    }

    package mutating func notePause(_ nanoseconds: UInt64) { paused += nanoseconds }
    package mutating func noteGone(_ member: ReplicaID) { gone.insert(member) }

    /// A member's silence until then was agreed on.
    package mutating func excuse(_ member: ReplicaID, until: UInt64) {
        spokeAt[member.index] = max(spokeAt[member.index], until - min(until, paused))
    }

    /// A member has spoken.
    ///
    /// - Parameters:
    ///   - allowed: the silence that was not late.
    ///   - isNew: whether this is its first word in this incarnation.
    /// - Returns: whether it is back from an outage.
    @discardableResult
    package mutating func noteWord(of member: ReplicaID, allowed: UInt64, isNew: Bool, now: UInt64) -> Bool {
        let silence = silence(of: member, now: now)
        let wasGone = gone.contains(member)
        spokeAt[member.index] = max(1, now - min(now, paused))
        gone.remove(member)
        if isNew { (worst[member.index], warmsUpUntil[member.index]) = (0, now + learn / 2) }
        let late = silence - min(silence, allowed)
        guard !isNew, late <= longest else { return true }
        if now >= warmsUpUntil[member.index] { worst[member.index] = max(worst[member.index], late) }
        if wasGone, silence >= mistake { (mistake, mistakeUntil) = (silence, now + 100 * learn) }
        return false
    }

    /// `.max` for a member that has never spoken.
    @_addressableSelf package func silence(of member: ReplicaID, now: UInt64) -> UInt64 {
        spokeAt[member.index] == 0 ? .max : now - min(now, paused + spokeAt[member.index])
    }

    package mutating func fade(now: UInt64) {
        guard now >= fadedAt + learn / 3 else { return }
        fadedAt = now
        for member in 0..<Limits.members { worst[member] -= worst[member] / 16 }
        if now >= mistakeUntil { mistake -= mistake / 16 }
    }

    @_addressableSelf func worst(of member: ReplicaID) -> UInt64 { worst[member.index] }

    package func worst(among members: MemberSet) -> UInt64 {
        var most = mistake
        for member in 0..<Limits.members where members.contains(ReplicaID(member)) { most = max(most, worst[member]) }
        return most
    }
}
