// The ballot of a non-voting replica without which the others decide nothing (PROTOCOL §9, readmission).

extension ReplicaCore {
    /// Whether the other acceptors cannot elect and decide without this one, as with two voters.
    public var isIndispensable: Bool {
        !membership.quorums.isPhase1(membership.otherAcceptors)
            || !membership.quorums.isClassic(membership.otherAcceptors)
    }

    /// Whose answers it waits for. A learner may be down, and nobody could remove it without this replica.
    var readmitters: MemberSet { isIndispensable ? membership.acceptors : membership.all }
    /// A learner that was not asked may still count forgotten votes in this epoch ◆. So this replica's ballot ends the epoch.
    var needsOwnEpoch: Bool { readmitters != membership.all && membership.isLatest }

    /// Follows the open slots. It does not wait for the base level, since no quorum could decide that before this replica votes again.
    mutating func proposeOwnEpoch(into effects: inout Effects) {
        guard needsOwnEpoch, epoch < .max else { return }
        var next = epochs.current
        (next.epoch, next.slot, next.seats[me.index].since) = (epoch + 1, 0, generation)
        proposeNext(Entry(next), into: &effects)
    }

    /// Whether only its lost disk may know that the entry of the next epoch is decided. It decides that again, and is readmitted there.
    var mayEndEpoch: Bool {
        isIndispensable && !readmission.isByEpoch && max(epochs.newestEpoch, configuration.listed.epoch) - 1 == epoch
    }

    /// Whether it may take a ballot for the open slots, which nobody else can decide. All acceptors have closed its earlier incarnations, and
    /// have told it their promises ◆.
    var mayResolve: Bool {
        readmission.step == .catchingUp && !readmission.isByEpoch && isIndispensable && isInEpoch && !snapshot.isLost
            && (learner.commitIndex < lastDependentSlot || needsOwnEpoch)
            && membership.acceptors.isSubset(of: membership.all)
    }

    /// Whether it runs such a ballot. It votes in no other one ◆, and only this replica counts those votes.
    var isResolving: Bool { recalling.mayHaveLostVows && election.role != .follower }

    /// Once it has learnt what the others know, and nothing more is being decided. It must not depose a sequencer that it merely fails to hear:
    /// the others could elect no next one.
    var isResolutionDue: Bool {
        let wait = membership.quorums.isClassic(membership.otherAcceptors) ? timeouts.stuck : timeouts.absence
        guard election.role == .follower, voters == membership.acceptors,
            election.failures == 0 || now > election.heardSequencerAt + timeouts.election
        else { return false }
        if needsOwnEpoch, holdsWhatMayDepend { return true }
        return now > learner.lastCommitAt + wait
            && !membership.others.contains { isPresent($0) && status(of: $0).pointee.commitIndex > learner.commitIndex }
    }
}
