// When a status is due, and what it says (PROTOCOL §3.3).

/// When statuses leave, and what the engine adds to them.
public struct StatusReports {
    // See ``Fact``.
    public internal(set) var limitsRelease = false
    public internal(set) var releaseLimit = Cut()
    var sentSequence: UInt64 = 0
    var usesRing = false
    var isRestoring = false
    var writesLargeSnapshot = false
    var copiesFeeds: Bool = false
    var hasSnapshot: Bool = false
    var skipsNewBatches: Bool = false
    var isLogFull: Bool = false
    var heldVersion: UInt16 = .max
    /// This replica ends.
    var isLast = false
    /// Reads wait for echoes of the next status.
    var wantsEchoes = false
    var counter: UInt64 = 0
    public internal(set) var dueAt: UInt64 = 0
    /// When the sequencer alone is to have one.
    var tellAt = UInt64.max
    var lastAt: UInt64 = 0
}

extension ReplicaCore {
    /// A status shall leave within `wait` from now; 0 means with this turn.
    mutating func statusDue(in wait: UInt64) { reports.dueAt = min(reports.dueAt, now + wait) }
    /// The same for votes and positions, which keep apart while links are full.
    mutating func statusDue(soonIn wait: UInt64) {
        reports.dueAt = min(reports.dueAt, max(now + wait, reports.lastAt + fullLinkWait))
    }

    /// Batches were executed. Others learn it soon, since how much they may send depends on it.
    ///
    /// - Parameter isCalm: whether that is far from their limit.
    mutating func noteReleased(isCalm: Bool) {
        guard !routes.isActive else { return }
        guard !isCalm else { return progressDue(in: timing.calmCoalesceNanoseconds) }
        statusDue(soonIn: timing.coalesceNanoseconds)
    }

    /// Tells ``rest`` how a turn has ended. The first status after a rest leaves with this turn.
    mutating func reviewRest() {
        let isQuiet =
            isSteady && sequencer != nil && !isStranded && election.pendingSince == nil && durable == appended
            && executor.slot == learner.commitIndex
        rest.review(
            isQuiet: isQuiet, progress: appended &+ learner.commitIndex, others: membership.others, timeouts: timeouts,
            now: now)
        if now >= reports.lastAt + rest.earliestHeartbeatNanoseconds { statusDue(in: 0) }
    }

    /// Whether one is due. The engine then takes it with ``writeStatus(isForAll:into:)`` and multicasts it.
    public var isStatusDue: Bool {
        guard timeouts.statusSpacing == 0 else { return recalling.isProven && statusDueAt <= now }
        return recalling.isProven
            && (reports.dueAt <= now || (reports.tellAt <= now && (gatherer == nil || routes.reader != nil)))
    }
    /// While statuses keep apart (``StatusBrake``), the next one goes to all, also in the place of one for the sequencer alone.
    private var statusDueAt: UInt64 {
        max(min(reports.dueAt, reports.tellAt), reports.isLast ? 0 : reports.lastAt + timeouts.statusSpacing)
    }

    /// When the core wants the next tick at the latest.
    public var nextDue: UInt64 {
        var due =
            recalling.isProven ? min(statusDueAt, reports.lastAt + rest.heartbeatNanoseconds) : .max
        if recalling.answered != membership.all || isUnheard || !recalling.isProven && membership.isAlone {
            due = min(due, recalling.dueAt)
        }
        // The 100 µs keep a request that has nobody to ask from spinning.
        if let at = learner.fetch.dueAt { due = min(due, max(at, now + 100_000)) }
        due = min(due, max(now, routes.dueAt))
        if sequencing.nextCutAt > now { due = min(due, sequencing.nextCutAt) }
        if election.role == .candidate || election.role == .learning || sequencing.successor != nil {
            due = min(due, now + timing.retryNanoseconds)
        }
        if let standAt = election.standAt, standAt > now { due = min(due, standAt) }
        // A sequencer that is excused is not asked, and its excuse has an end of its own.
        let isExcused = rest.isIdle && rest.excused.contains(election.currentBallot.owner)
        return min(due, max(min(isExcused ? .max : watchDueAt, rest.dueAt), now + 1))
    }

    /// The status of this moment, for the tests and the explorer.
    package mutating func takeStatus(isForAll: Bool = true) -> StatusMessage {
        prepareStatus(isForAll: isForAll)
        return leaving.pointee
    }
    /// Writes the status of this moment.
    ///
    /// - Parameter isForAll: false for one that only ``waitsForStatus`` gets.
    public mutating func writeStatus(isForAll: Bool, into writer: inout WireWriter) {
        prepareStatus(isForAll: isForAll)
        leaving.pointee.encode(into: &writer, members: founders)
    }

    /// Fills ``leaving``. Everything in it that binds is durable (PROTOCOL §2 ◆, §4 ◆). The memory still holds the last status, so this sets
    /// every field.
    private mutating func prepareStatus(isForAll: Bool) {
        reports.counter += 1
        reports.tellAt = .max
        if isForAll {
            reports.lastAt = now
            reports.dueAt = .max
        }
        let status = leaving
        status.pointee.number = StatusNumber(generation, reports.counter)
        status.pointee.epoch = epoch
        status.pointee.width = width
        status.pointee.knows = offers
        // A forgetful replica takes part in no ballot: whoever orders need not give way to one that it has noted.
        status.pointee.promise =
            acceptor.promiseIndex <= durable && !recalling.mayHaveLostVows && readmission.step != .whole
            ? acceptor.promise : .none
        if readmission.step == .whole { readmission.step = .opening }
        status.pointee.highestVoted = acceptor.highestVoted
        status.pointee.commitIndex = learner.commitIndex
        status.pointee.executedSlot = executor.slot
        status.pointee.oldestEntry = learner.oldestEntry
        status.pointee.sentSequence = reports.sentSequence
        status.pointee.usesRing = reports.usesRing
        status.pointee.isLast = reports.isLast
        status.pointee.isIdle = rest.isIdle
        status.pointee.writesLargeSnapshot = reports.writesLargeSnapshot
        status.pointee.copiesFeeds = reports.copiesFeeds
        status.pointee.hasSnapshot = reports.hasSnapshot
        status.pointee.skipsNewBatches = reports.skipsNewBatches
        status.pointee.isLogFull = reports.isLogFull
        status.pointee.wantsVotes = routes.wantsVotes(now: now)
        routes.noteStatusSent(isForAll: isForAll, showsWrite: durable < appended)
        status.pointee.waitedForData = acceptor.waitedForData
        status.pointee.votes = .none
        if mayVote, acceptor.runDurable >= acceptor.runFirst {
            status.pointee.votes = VoteRun(
                ballot: acceptor.votingBallot, first: acceptor.runFirst, last: acceptor.runDurable)
            acceptor.runTold = acceptor.runDurable
        }
        status.pointee.flags = flags
        if election.watch.takeQuestion() || (isForAll && !rest.isIdle && timeouts.takeProbe(now: now)) {
            status.pointee.flags.insert(.wantsEcho)
        }
        if isForAll {
            if exchange(&reports.wantsEchoes, with: false) { status.pointee.flags.insert(.wantsEcho) }
            // The echo of an idle status may wait for a rare heartbeat, which is no round trip.
            if !rest.isIdle {
                timeouts.noteSent(
                    counter: reports.counter, wantsEcho: status.pointee.flags.contains(.wantsEcho), now: now)
            }
        }
        status.pointee.suspected = election.suspectedAt == nil ? .none : election.currentBallot
        let reigns = election.role == .sequencer
        status.pointee.sequencing = reigns ? election.currentBallot : .none
        status.pointee.firstProposed = reigns ? sequencing.firstSlot : 0
        status.pointee.lastProposed = reigns ? sequencing.nextSlot - 1 : 0
        status.pointee.anyFrom = anyFrom
        status.pointee.passedVotes = reigns && passesVotes ? votesToPass() : PassedVotes()
        if fast.ballot.isNone {
            status.pointee.marks.clear()
        } else {
            status.pointee.marks = ownMarks()
        }
        status.pointee.decideMicroseconds = fast.sample.microseconds
        status.pointee.decideSamples = fast.sample.count
        // A forgetful replica echoes nothing (PROTOCOL §9 ◆).
        let (echoes, isWhole) = (!isForgetful, mayEcho)
        for lane in 0..<width {
            let received = lanes.received(ReplicaID(lane))
            status.pointee.received[lane] = received
            status.pointee.durable[lane] = lanes.durable(ReplicaID(lane))
            let executed = executor.cut[lane]
            status.pointee.released[lane] =
                executed.generation == received.generation
                ? min(executed.sequence, releaseLimit(lane, executed.generation)) : 0
            status.pointee.echoes[lane] =
                echoes && lane != me.index && membership.named.contains(ReplicaID(lane))
                ? peers[lane].echo(isWhole: isWhole) : .none
        }
        // Its own place names the incarnation that was readmitted last.
        if !recalling.mayHaveLostVows { status.pointee.echoes[me.index].generation = readmittedAs }
    }

    private var flags: StatusMessage.Flags {
        mutating get {
            var flags: StatusMessage.Flags = []
            if isForgetful || !isInEpoch || !membership.isAcceptor { flags.insert(.observes) }
            if recalling.mayHaveLostVows { flags.insert(.hasForgotten) }
            if isStranded || reports.isRestoring { flags.insert(.stranded) }
            guard election.suspectedAt != nil else { return flags }
            flags.insert(.suspects)
            // Not in every status: two that suspect would answer each other's questions with questions for ever.
            if membership.isAcceptor, now >= election.echoAskedAt + timing.retryNanoseconds {
                flags.insert(.wantsEcho)
                election.echoAskedAt = now
            }
            return flags
        }
    }

    private func releaseLimit(_ lane: Int, _ generation: Generation) -> UInt64 {
        guard reports.limitsRelease, reports.releaseLimit[lane].generation == generation else { return .max }
        return reports.releaseLimit[lane].sequence
    }

    /// A random wait below `bound` nanoseconds, from the core's seed.
    public mutating func randomWait(_ bound: UInt64) -> UInt64 { random.below(bound) }
    public mutating func randomWait(about wait: UInt64) -> UInt64 { random.about(wait) }

    /// What another member last said of itself. In place: it changes when the next one arrives.
    @inline(__always)
    public func status(of member: ReplicaID) -> UnsafePointer<StatusMessage> {
        UnsafePointer((peers + member.index).pointer(to: \.status)!)
    }
    /// Who orders at present, as far as this replica knows. A candidate does not yet.
    public var sequencer: ReplicaID? {
        if election.role == .sequencer { return me }
        let owner = election.currentBallot.owner
        guard !election.currentBallot.isNone, owner != me, !isSuspecting,
            status(of: owner).pointee.sequencing == election.currentBallot
        else { return nil }
        return owner
    }
    public var isSuspecting: Bool { election.suspectedAt != nil }
    /// Whether a member's statuses show that it gets this replica's. One that may confirm none is taken to.
    public func isHeard(by member: ReplicaID, within nanoseconds: UInt64) -> Bool {
        let peer = peers + member.index
        return peer.pointee.heardAt - peer.pointee.hearsAt <= nanoseconds
            || peer.pointee.status.flags.contains(.observes) && status(of: member).echo(of: me).counter == 0
    }
    func encodeMeasurements(into writer: inout WireWriter) {
        placement.own.encode(into: &writer, members: founders)
    }
    public func heardAt(_ member: ReplicaID) -> UInt64 { peers[member.index].heardAt }
}
