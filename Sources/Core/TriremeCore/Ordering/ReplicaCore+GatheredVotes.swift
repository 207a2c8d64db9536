// Where there are many members, votes go to the sequencer first, which passes them on to the others (PROTOCOL §4).

extension ReplicaCore {
    // MARK: The voters

    /// A status shall leave within `wait` from now for what the sequencer alone waits for, where it gathers the votes; else for all.
    mutating func progressDue(in wait: UInt64) {
        if gathersVotes { reports.tellAt = min(reports.tellAt, now + wait) } else { statusDue(soonIn: wait) }
    }
    /// Whether this replica's votes go to the sequencer first. In a fast or rotating round, and while anybody is suspected, all need them at once.
    private var gathersVotes: Bool {
        configuration.gathersVotes && versions.level >= Versions.ringLevel && election.role == .follower
            && !isSuspecting && !fast.isInUse && !election.isRotating && sequencer != nil
    }

    /// Who is to have a status meanwhile: the sequencer, where votes are gathered.
    public var waitsForStatus: ReplicaID? { recalling.isProven && reports.tellAt <= now ? gatherer : nil }
    /// Whoever ordered when a vote was cast may not do so any more.
    var gatherer: ReplicaID? { sequencer == me ? nil : sequencer }

    // MARK: The sequencer

    /// What members have told of votes in its ballot up to the commit index. Only what their present starts told: an earlier start's vote may
    /// be lost, and others have told the present one that they know of none ◆.
    func votesToPass() -> PassedVotes {
        let last = learner.commitIndex
        var first = sequencing.firstSlot
        var passed = PassedVotes()
        for member in membership.others {
            let status = status(of: member)
            let run = status.pointee.votes
            guard run.ballot == election.currentBallot, run.contains(last) else { continue }
            passed.voters.insert(member)
            first = max(first, run.first)
        }
        guard !passed.voters.isEmpty, first <= last else { return PassedVotes() }
        passed.slots = UInt16(clamping: last - first + 1)
        passed.starts = starts(of: passed.voters)
        return passed
    }
    /// Which starts of these members this replica knows, as one number.
    private func starts(of voters: MemberSet) -> UInt64 {
        var mixed: UInt64 = 0
        for member in voters {
            mixed = (mixed ^ latestStart(of: member).rawValue) &* 0x9E37_79B9_7F4A_7C15
            mixed ^= mixed >> 32
        }
        return mixed
    }

    // MARK: The others

    /// Takes votes that a sequencer passes on as if their voters had told of them: they count, and are remembered for the voters' next starts ◆.
    /// It knows the voters by the same starts as the sequencer ◆: one that has started since was told already what this replica remembers.
    func takePassedVotes(_ status: UnsafePointer<StatusMessage>) {
        let passed = status.pointee.passedVotes
        let last = status.pointee.commitIndex
        guard passed.slots > 0, last >= UInt64(passed.slots), passed.starts == starts(of: passed.voters) else { return }
        let run = VoteRun(ballot: status.pointee.sequencing, first: last - UInt64(passed.slots) + 1, last: last)
        for member in membership.others where passed.voters.contains(member) {
            note(run, of: peers + member.index)
        }
    }
}
