// Raising what the cluster speaks and executes, once all members know it (PROTOCOL §10).

extension ReplicaCore {
    /// What is in force at least, as far as this replica knows.
    public var versions: Versions { learner.versions }
    /// Whether the order has reached ``Versions/baseLevel``. A batch or a members entry that got an earlier slot would run under older rules ◆.
    public var hasBaseLevel: Bool { learner.versions.level >= base.level }
    /// Only tests offer less than the base level. They write the data of an older release that way.
    private var base: Versions { Versions(level: min(Versions.baseLevel, configuration.offers.level), machine: 1) }

    /// What this replica lets come into force.
    public var offers: Versions {
        var offers = configuration.offers
        offers.machine = min(offers.machine, reports.heldVersion)
        return offers
    }

    /// Notes in the log what is in force, in each life anew: a log that was cut short would pass for one of the first level ◆.
    @inline(__always)
    mutating func noteVersions(into effects: inout Effects) {
        // A snapshot may be all that gives a full log room again: its note takes of the reserve.
        guard learner.notedVersions != versions, logHasRoom || learner.isNoteAwaited else { return }
        learner.isNoteAwaited = false
        learner.notedVersions = versions
        learner.versionsIndex = append(.versions(versions), into: &effects)
    }
    /// Another replica has a snapshot of these versions, which waits for their note.
    mutating func awaitNote(of inForce: Versions) {
        learner.versions.join(inForce)
        learner.isNoteAwaited = !learner.notedVersions.covers(inForce)
    }
    /// Whether the log says durably that these versions are in force. Before that no part of their snapshot may be stored, or an earlier
    /// release would take this replica for one of the first level ◆.
    public func hasNoted(_ inForce: Versions) -> Bool {
        learner.notedVersions.covers(inForce) && learner.versionsIndex <= durable
    }

    /// What this sequencer has to propose. The base level waits for nobody, or old data with a dead member would never serve again.
    var versionsToRaise: Versions? {
        var inForce: Versions = learner.committed.versions
        guard !inForce.covers(offers) else { return nil }
        var wanted: Versions = offeredByAll ?? base
        wanted.join(base)
        wanted.join(inForce)
        inForce.join(sequencing.versions)
        return inForce.covers(wanted) ? nil : wanted
    }
    /// `nil` while a member is not heard: it may come back with an older program ◆.
    private var offeredByAll: Versions? {
        guard !needsLateFounders else { return nil }
        var known = offers
        for member in membership.others {
            let peer = peers + member.index
            if isFounding, isLate(founder: member) {
                if hasToldLimit(member) { known.meet(peer.pointee.status.knows) }
                // Its build may lack LZ4, and compression can begin later as well ◆.
                known.compresses = false
                continue
            }
            guard peer.pointee.heardAt > 0, now - peer.pointee.heardAt <= timing.suspicionNanoseconds,
                !peer.pointee.status.isLast
            else { return nil }
            known.meet(peer.pointee.status.knows)
        }
        // Only witnesses were heard, and they accept any.
        if configuration.isWitness, known.machine == .max { known.machine = 1 }
        return known
    }

    /// Longer than a round trip to any site. But waiting batches must not make the sequencer look stuck.
    private var founderWait: UInt64 { timeouts.stuck * 3 / 4 }
    /// Whether a founder is silent, or does not learn what is decided.
    private func isLate(founder member: ReplicaID) -> Bool {
        !isPresent(member) || now - peers[member.index].heardAt > timing.suspicionNanoseconds
            || status(of: member).pointee.commitIndex < learner.commitIndex
                && isLearningOverdue
    }
    /// A founder gets less time after a slow first decision, since the first cut cannot wait much longer.
    private var isLearningOverdue: Bool {
        now - learner.lastCommitAt > (now - sequencing.beganAt > founderWait ? timeouts.stuck / 4 : founderWait)
    }
    /// Release 0.9.0 offers ``Versions/shortLevelMaximum`` until it has seen the cluster version rise. Any other offer is the member's limit ◆.
    private func hasToldLimit(_ member: ReplicaID) -> Bool {
        let told = status(of: member)
        return peers[member.index].heardAt > 0
            && (told.pointee.knows.level != Versions.shortLevelMaximum || told.pointee.commitIndex > 0)
    }
    /// Those who are passed over may turn out to be too old, and the others have to go on without them ◆.
    private var needsLateFounders: Bool {
        guard isFounding else { return false }
        var (rest, wasHeard) = (membership.acceptors, false)
        for member in membership.others where isLate(founder: member) && !hasToldLimit(member) {
            rest.remove(member)
            wasHeard = wasHeard || peers[member.index].heardAt > 0
        }
        return wasHeard && !(mayElect(rest) && membership.quorums.isClassic(rest))
    }

    /// This cluster has never ordered a command, though it may have begun with a backup. A member that is late then has no say in the versions.
    var isFounding: Bool { learner.committed.isEmpty && sequencing.lastCut.isEmpty }
    /// Whether the first cut waits, so that no command sees older versions than all founders have. Release 0.9.0 tells its state machine's
    /// version once it knows that the level has risen.
    var awaitsFirstVersions: Bool {
        let inForce = learner.committed.versions
        guard offers.machine > inForce.machine || offers.level > inForce.level, isFounding,
            now - sequencing.beganAt < founderWait + timeouts.stuck / 8
                || now - learner.lastCommitAt <= timeouts.stuck / 4
        else { return false }
        return sequencing.nextSlot > learner.commitIndex + 1 || needsLateFounders
            || membership.others.contains {
                !isLate(founder: $0) && status(of: $0).pointee.commitIndex < learner.commitIndex
            }
    }

    /// Whether this sequencer has something to propose beside cuts.
    var hasConfiguration: Bool { versionsToRaise != nil || epochs.proposes }
    /// Proposes it. Returns whether there was any.
    mutating func proposeConfiguration(into effects: inout Effects) -> Bool {
        if let versions = versionsToRaise {
            sequencing.versions = versions
            proposeNext(Entry(versions), into: &effects)
            return true
        }
        guard epochs.proposes else { return false }
        if epochs.wish != nil { epochs.wishProposals += 1 }
        proposeNext(Entry(epochs.proposal), into: &effects)
        return true
    }

    /// Only a classic round decides a configuration: a fast one ends for it, and a new one begins after it. One for the members is decided in a
    /// round that names nobody. A fast round also ends while some member's batches reach nobody.
    mutating func considerVersions(into effects: inout Effects) {
        if election.currentBallot.kind == .fast {
            guard hasConfiguration || !laneWatch.unsent.isEmpty, couldBeElected else { return }
            if !laneWatch.unsent.isEmpty { noteFailedBallot() }
            fast.kindChoice.gaveUp(now: now)
            openRound(.classic, into: &effects)
            fast.interruption = election.currentBallot
        } else if epochs.proposes, !election.currentBallot.announced.isEmpty {
            if couldBeElected { takeBallot(.classic, into: &effects) }
        } else if fast.interruption == election.currentBallot, !hasConfiguration, !awaitsFirstVersions,
            versions.covers(sequencing.versions), couldBeElected, allowsFast
        {
            openRound(.fast, into: &effects)
        }
    }
}
