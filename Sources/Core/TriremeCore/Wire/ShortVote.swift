// The votes of a status without its positions, in a quarter of its bytes (PROTOCOL §4, lone batches).

/// Its sender's durable votes. It counts only beside a status of that sender, which says the rest.
public struct ShortVote: Equatable, Sendable {
    /// The sender's last status.
    public var after: StatusNumber
    /// The latest incarnations of all members that the sender knows, as one number.
    public var starts: UInt64
    /// Never empty.
    public var votes: VoteRun
    /// The sender has decided all slots up to this one.
    public var commitIndex: UInt64
    /// Of a sequencer: the others' votes in the same ballot.
    public var passedVotes: PassedVotes

    /// Appends the message's body.
    public func encode(into writer: inout WireWriter) {
        var w = writer.rest()
        w.put(after.generation.rawValue)
        w.put(after.counter)
        w.put(starts)
        w.put(votes.first)
        w.put(votes.last)
        w.put(commitIndex)
        w.put(passedVotes.voters.bits)
        w.put(passedVotes.slots)
        w.put(passedVotes.starts)
        w.put(votes.ballot)
        writer.resume(after: w)
    }

    /// `nil` if the bytes are no short vote.
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> ShortVote? {
        var r = WireReader(bytes)
        guard r.has(60) else { return nil }
        var vote = ShortVote(
            after: StatusNumber(Generation(rawValue: r.next()), r.next()), starts: r.next(),
            votes: VoteRun(ballot: .none, first: r.next(), last: r.next()), commitIndex: r.next(),
            passedVotes: PassedVotes())
        vote.passedVotes.voters = MemberSet(bits: r.next()).intersection(.first(Limits.members))
        vote.passedVotes.slots = r.next()
        vote.passedVotes.starts = r.next()
        vote.votes.ballot = r.takeBallot()
        return r.isComplete && !vote.votes.isEmpty ? vote : nil
    }
}

extension ShortVote {
    /// The short vote of this moment. It reports what a status would ◆, and is `nil` where that has no votes.
    package init?(of core: borrowing ReplicaCore) {
        votes = core.reportedVotes
        guard !votes.isEmpty else { return nil }
        after = StatusNumber(core.generation, core.reports.counter)
        starts = core.starts(of: core.membership.named)
        commitIndex = core.learner.commitIndex
        let passes = core.election.role == .sequencer && votes.ballot == core.election.currentBallot && core.passesVotes
        passedVotes = passes ? core.votesToPass() : PassedVotes()
    }

    /// Whether a status in its place would count, and would tell of no incarnation that is new here (PROTOCOL §9 ◆).
    func counts(from sender: ReplicaID, at core: borrowing ReplicaCore) -> Bool {
        let last = core.status(of: sender)
        return starts == core.starts(of: core.membership.named)
            && after.generation == core.latestStart(of: sender) && last.pointee.number.generation == after.generation
            && last.pointee.number.counter <= after.counter
            && last.pointee.flags.isDisjoint(with: [.observes, .hasForgotten])
            && last.pointee.epoch == core.epoch && votes.ballot.epoch == core.epoch
    }
}
