// One line on where a replica stands, for tests, traces and refusals.

extension ReplicaCore {
    public var account: String {
        var line =
            "\(election.role) ballot \(election.currentBallot) promise \(acceptor.promise) commit \(learner.commitIndex) noted \(learner.noted) entries from \(learner.oldestEntry) "
            + "voting \(acceptor.votingBallot) run \(acceptor.runFirst)…\(acceptor.runDurable) next \(acceptor.nextVote) voted \(acceptor.highestVoted) "
            + "proposed \(election.proposedFirst == .max ? "?" : "\(election.proposedFirst)")…\(election.proposedLast)"
        if election.role == .sequencer {
            line += " term \(sequencing.firstSlot)…\(sequencing.nextSlot) optimism \(sequencing.optimism)"
        }
        if election.role == .candidate || election.role == .learning {
            line += " promised \(candidacy.promised) to learn \(candidacy.commitIndex)"
        }
        if election.suspectedAt != nil { line += " suspects" }
        if let fatal { line += " fatal: \(fatal.text)" }
        for lane in 0..<width {
            line += " lane \(lane)"
            lanes.forEach(ReplicaID(lane)) { track in
                line += " \(track.generation):\(track.durable)/\(track.appended)/\(track.wanted)"
            }
        }
        return line
    }
}
