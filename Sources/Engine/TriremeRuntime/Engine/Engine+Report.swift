// What the engine tells of itself and of the others, some hundred times a second (Report/ReplicaReport.swift).
import TriremeCore
import TriremeStorage
import TriremeTransport

/// What reports remember from one to the next.
struct Reporting {
    /// Per member, of its disk: what it was given, and how long it takes. Of this replica's own, the log's index.
    var disks = InlineArray<16, DiskMeter>(repeating: DiskMeter())
    var given = InlineArray<16, (lane: Int, position: Position)>(repeating: (0, .empty))
    /// The highest slot that each had voted for when its disk was last timed.
    var voted = InlineArray<16, UInt64>(repeating: 0)
    /// Per member: the slot that it has executed, and since when it has stayed there while later ones were decided.
    var executed = InlineArray<16, (slot: UInt64, since: UInt64)>(repeating: (0, 0))
    var lags: InlineArray<16, ExecutionLag> = InlineArray(repeating: ExecutionLag())
    var ownIndex: LogIndex = 0
    /// The highest slot that was known to be decided when everything up to the one before had been executed, and when that was.
    var target: UInt64 = 0
    var targetMetAt: UInt64 = 0
    var firing: FiringTime = FiringTime()
    /// Whether that took too long. A snapshot meets an old target, and may still leave this replica far behind.
    var wasTargetLate: Bool = false
    var sequencerKnownAt: UInt64 = 0
    /// Suspicions that a report with a sequencer has followed. They explain no later change.
    var toldSuspicions: UInt64 = 0
    /// How long the own disk took, for other threads.
    var diskTimes: TimeBuckets?
    /// The members that the last report has called slow.
    var slow: MemberSet = MemberSet()
    var overload: OverloadWatch = OverloadWatch()
}

/// Spans of more than 292 years are cut off.
private func nanoseconds(_ microseconds: Int64) -> Int64 {
    min(max(microseconds, -Int64.max / 1_000), .max / 1_000) * 1_000
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// State that is older is old enough to send clients elsewhere.
    private var lagNanoseconds: UInt64 { 1_000_000_000 + core.timeouts.quorumRoundTrip + core.timeouts.disk }

    /// A member that has been silent for longer is reported as that, and not as slow.
    private static var pauseNanoseconds: UInt64 { 200_000_000 }

    /// - Parameter unicastMembers: those who are sent copies of their own, one bit each.
    public mutating func report(unicastMembers: UInt16, into report: inout ReplicaReport) {
        let me = settings.core.me.index
        report.me = me
        report.commitIndex = core.learner.commitIndex
        report.executedSlot = executedSlot
        report.role =
            core.isForgetful || !core.membership.isAcceptor
            ? .observer : core.election.role == .sequencer ? .sequencer : .follower
        report.way = ring.presentWay
        report.versions = core.versions
        report.ordering =
            !core.proposers.isEmpty ? .rotating : core.election.currentBallot.kind == .fast ? .fast : .classic
        report.schema = schemas.keeper?.report ?? SchemaReport()
        if settings.core.isWitness { report.schema.oldestNeededVersion = UInt64(core.versions.machine) }
        // In this order, since the second is known when the first ends.
        report.isCopyingFeeds = feeds.keeper?.isCopying == true
        report.lacksHeldEntries = feeds.keeper?.lacksHeld == true
        report.epoch = core.epochs.current.epoch
        report.round = core.election.currentBallot.round
        if let sequencer = core.sequencer {
            report.sequencer = sequencer.index
            reporting.sequencerKnownAt = now
        } else if now - reporting.sequencerKnownAt > Contact.silenceNanoseconds(core) {
            // An ordinary election is over sooner.
            report.sequencer = nil
        }
        report.obstacle = report.sequencer == nil ? ElectionObstacle(core) : .none
        report.suspicionNanoseconds = core.timeouts.suspicion
        report.electionNanoseconds = core.timeouts.election
        var decided = core.learner.commitIndex
        for member in core.membership.others where isHeard(member) {
            decided = max(decided, core.status(of: member).pointee.commitIndex)
        }
        let newest = core.epochs.newest
        report.shape = newest.shape(founders: settings.core.members)
        report.newestEpoch = newest.epoch < settings.core.listed.epoch ? 0 : newest.epoch
        report.newestEpochSlot = newest.slot
        report.quorums = core.membership.quorums
        while report.members.count < core.membership.width { report.members.append(ReplicaReport.Member()) }
        for seat in MemberSet.first(core.membership.width).subtracting(core.membership.all) {
            report.members[seat.index] = ReplicaReport.Member()
            report.members[seat.index].seat = newest.seats[seat.index]
            report.members[seat.index].takeRole(of: seat, in: report.shape, isListed: false)
        }
        excuseFiring()
        for member in core.membership.all {
            report.members[member.index] = self.member(member.index, decided: decided, unicastMembers)
            let executed = member.index == me ? executedSlot : core.status(of: member).pointee.executedSlot
            let allowed = lagNanoseconds + core.timeouts.roundTrip(to: member)
            if reporting.lags[member.index].review(
                executed: executed, decided: decided, hearsQuorum: hearsQuorum, allowed: allowed, now: now)
            {
                report.members[member.index].isLagging = report.members[member.index].isVoting
                report.members[member.index].isVoting = false
            }
            report.members[member.index].takeRole(of: member, in: report.shape, isListed: true)
            report.members[member.index].seat = core.epochs.current.seats[member.index]
            report.members[member.index].awaitsSuccessor = core.awaitsSuccessor(of: member)
            let (state, events) = (states.comparison[member.index], states.comparison.events(of: member.index))
            report.members[member.index].hasOtherEvents = events.differs && !state.differs
            report.members[member.index].state = events.differs && !state.differs ? events : state
            report.members[member.index].hiddenState = events.differs ? state : nil
            report.members[member.index].fault = core.fault(of: member)
            report.members[member.index].isOutvoted = states.comparison.isOutvoted(member.index)
            report.members[member.index].isDisputed = states.comparison.isDisputed(member.index)
            report.members[member.index].mayBeCopy = states.comparison.mayBeCopy(member.index)
            report.members[member.index].isCopyingFeeds =
                member == settings.core.me ? report.isCopyingFeeds : core.status(of: member).pointee.copiesFeeds
            report.members[member.index].clockOffsetNanoseconds = core.clock.offset(of: member).map(nanoseconds)
        }
        report.timeLeadNanoseconds = UInt64(nanoseconds(Int64(core.clock.leadMicroseconds)))
        report.areClocksInDoubt = core.clock.isInDoubt
        report.timeOffsetMicroseconds = core.clock.time.map { Int64(clamping: $0) - Int64(core.now / 1_000) }
        report.isOverloaded = reporting.overload.isOverloaded(refused: gateway.refusedByOverload, now: now)
        report.slowModes =
            snapshots.taker.pace.isPacking(now: now) || snapshots.taker.pace.writes.isBinding(now: now)
            ? SlowMode.smallLog.rawValue : 0
        (report.awaitedMembers, report.faultyLinks) = (gate.brake.awaited, repair.slowLinks.faulty)
        (report.isInDoubt, report.hasHistory) = (core.recalling.isInDoubt, search == nil)
        report.knowsMajority = isOutvoted
        (report.isRefusing, report.isRepairing) = (states.isRefusing, states.isRepairing)
        report.isProving = states.isProving
        report.resyncs = states.resync.counts
        if executedSlot >= reporting.target {
            reporting.wasTargetLate = executedSlot < decided && now - min(now, reporting.targetMetAt) > lagNanoseconds
            reporting.target = decided
            reporting.targetMetAt = now
        }
        report.snapshotSlot = core.snapshot.slot
        snapshots.taker.fill(&report, core: core)
        // One in memory is no news.
        report.snapshotBytes = log.device.isDurable ? stateBytes : 0
        (report.progressBytes, report.progressTotalBytes) = catchUp.fetcher.progress(log)
        report.electionCause = core.election.suspicions > reporting.toldSuspicions ? core.election.cause : .handOver
        if core.sequencer != nil { reporting.toldSuspicions = core.election.suspicions }
        report.readiness = readiness(knowsSequencer: report.sequencer != nil)
        // An idle replica that nobody hears would otherwise find out with its next command.
        var hearing = MemberSet()
        for member in report.members.indices where !report.members[member].isDeaf { hearing.insert(ReplicaID(member)) }
        if report.readiness == .ready, !core.membership.quorums.isClassic(hearing) { report.readiness = .noQuorum }
    }

    private mutating func member(_ member: Int, decided: UInt64, _ unicastMembers: UInt16) -> ReplicaReport.Member {
        var told = ReplicaReport.Member()
        told.isLinkSlow = repair.slowLinks.behind.contains(ReplicaID(member))
        guard member != settings.core.me.index else {
            told.silentNanoseconds = 0
            told.knows = core.offers
            told.slotsBehind = decided - min(decided, executedSlot)
            told.diskNanoseconds = reporting.disks[member].nanoseconds(now: now)
            told.isVoting =
                core.membership.isAcceptor && core.recalling.isProven && !core.isForgetful && !core.isStranded
                && !told.isDiskStill
                && !gate.diskIsFull && !told.isLinkSlow
            return told
        }
        let id = ReplicaID(member)
        guard core.heardAt(id) > 0 else { return told }
        told.silentNanoseconds = max(1, now - core.heardAt(id))
        told.slotsBehind = decided - min(decided, core.status(of: id).pointee.executedSlot)
        told.knows = core.status(of: id).pointee.knows
        told.isByUnicast = unicastMembers & 1 << UInt16(member) != 0
        told.roundTripNanoseconds = core.timeouts.roundTrip(to: id)
        told.link = network.packets?.report(of: id) ?? LinkReport()
        // Behind a slow link, or one that a catch-up fills, every heartbeat comes late.
        told.isSlow =
            core.timeouts.slowMembers.contains(id) && !repair.slowLinks.behind.contains(settings.core.me)
            && (!catchUp.receiver.isActive || reporting.slow.contains(id))
            && told.silentNanoseconds < Self.pauseNanoseconds
        if told.isSlow { reporting.slow.insert(id) } else { reporting.slow.remove(id) }
        // Until a member may vote, it only names the incarnations that it has heard of.
        let isUnconfirmed = core.status(of: id).echo(of: settings.core.me) == StatusNumber(settings.generation, 0)
        told.isDeaf =
            told.isHeard && !isUnconfirmed && core.recalling.isProven
            && !core.isHeard(by: id, within: ReplicaReport.Member.silenceNanoseconds)
        told.diskNanoseconds = reporting.disks[member].nanoseconds(now: now)
        let status = core.status(of: id)
        told.isNewcomer = status.pointee.flags.contains(.hasForgotten)
        told.isSeated = status.pointee.number.generation == core.epochs.current.seats[member].since
        // Its buffers fill up, and then it votes no more.
        if !told.isHeard || told.slotsBehind == 0 || status.pointee.executedSlot != reporting.executed[member].slot
            || reporting.executed[member].since == 0
        {
            reporting.executed[member] = (status.pointee.executedSlot, now)
        }
        told.isNotExecuting =
            now - reporting.executed[member].since > Readiness.hungNanoseconds
            && !status.pointee.flags.contains(.stranded)
        told.isVoting =
            core.membership.acceptors.contains(id) && told.isPresent && !told.isDeaf && !told.isDiskStill
            && !told.isNotExecuting && !told.isLinkSlow
            && !status.pointee.isLast && status.pointee.flags.isDisjoint(with: [.observes, .stranded])
        return told
    }

    /// Takes the time of many timers out of the waits that show a lag. A member that others have left behind has no such excuse.
    private mutating func excuseFiring() {
        let time: UInt64 = reporting.firing.take(portions: application.timerPortions, slot: executedSlot, now: now)
        guard time > 0 else { return }
        let own: UInt64 = core.executor.slot
        for member in core.membership.others.subtracting(core.membership.stateless)
        where FiringTime.isFar(core.status(of: member).pointee.executedSlot, beyond: own) { return }
        reporting.targetMetAt = min(now, reporting.targetMetAt + time)
        // Without a quorum, commands would not be decided after the timers either.
        if hearsQuorum { gate.excuse(time, now: now) }
        for member in core.membership.all
        where member == settings.core.me || !FiringTime.isFar(own, beyond: core.status(of: member).pointee.executedSlot)
        {
            reporting.lags[member.index].postpone(by: time, now: now)
            // 0 marks a member that was never heard.
            guard case let since = reporting.executed[member.index].since, since > 0 else { continue }
            reporting.executed[member.index].since = min(now, since + time)
        }
    }

    private func readiness(knowsSequencer: Bool) -> Readiness {
        if let search { return search.isJoining ? .joining : .founding }
        if loss.isStopped { return .damaged }
        if !core.awaitedByCopy.isEmpty { return .copied }
        if !core.recalling.isProven, core.membership.isLatest { return .recalling }
        if states.isRefusing { return states.resync.donors == nil ? .diverged : .needsSnapshot }
        // A replica that catches up sees no new slot decided, so it may suspect a sound sequencer.
        let followsStream = catchUp.receiver.replacesRequests || catchUp.receiver.inbox.stream != 0 && Lag.isFar(core)
        if let standstill { return standstill == .undecided && followsStream ? .behind : Readiness(standstill) }
        if !hearsQuorum { return snapshots.taker.hasDamagedFiles ? .needsSnapshot : .noQuorum }
        if gate.diskIsFull { return .diskFull }
        if snapshots.taker.failures.isFailing, log.device.isDurable, logRunsShort { return .snapshotFails }
        if core.isStranded || (catchUp.fetcher.isActive && catchUp.fetcher.copyAbove == nil) { return .needsSnapshot }
        if !core.membership.isLatest || states.isProving { return .behind }
        if !knowsSequencer { return followsStream ? .behind : .noSequencer }
        // A sequencer of release 0.9.0 may hold the cluster version back, and this replica seals nothing meanwhile.
        if !core.hasBaseLevel { return .behind }
        if reporting.wasTargetLate || now - min(now, reporting.targetMetAt) > lagNanoseconds { return .behind }
        return disk.readmission.isExpected(core) ? .readmitting : .ready
    }

    // MARK: Disks

    /// A status has come: what its sender has received and does not have on its disk yet is timed, one batch at a time.
    mutating func timeDisk(of member: ReplicaID) {
        let status = core.status(of: member)
        let i = member.index
        if reporting.disks[i].since != nil {
            if status.durable(reporting.given[i].lane) >= reporting.given[i].position {
                reporting.disks[i].end(now: now)
                reporting.voted[i] = status.pointee.highestVoted
            }
            return
        }
        for lane in 0..<core.membership.width where status.durable(lane) < status.received(lane) {
            reporting.given[i] = (lane, status.received(lane))
            return reporting.disks[i].begin(now: now)
        }
        if status.pointee.votes.last > reporting.voted[i] &+ UInt64(Limits.undecidedSlots) {
            reporting.disks[i].noteQuickWrite()
        }
    }
    /// Timeouts follow the disks.
    mutating func noteDisks() {
        guard log.device.isDurable else { return }
        for member in core.membership.all {
            // Whoever is silent says nothing of its disk.
            if member != settings.core.me, !isHeard(member) {
                reporting.disks[member.index].forget()
            }
            let disk = reporting.disks[member.index]
            core.note(
                .disk(of: member, nanoseconds: disk.expectedNanoseconds(now: now), isWriting: disk.isWriting(now: now)))
        }
    }
    /// At the end of a turn, when records have gone to the disk.
    mutating func timeOwnDisk() {
        let i = settings.core.me.index
        if reporting.disks[i].since != nil {
            guard core.durable >= reporting.ownIndex else { return }
            let took = reporting.disks[i].end(now: now)
            reporting.diskTimes?.count(nanoseconds: took)
        } else if core.durable < core.appended {
            reporting.ownIndex = core.appended
            reporting.disks[i].begin(now: now)
        }
    }
}
