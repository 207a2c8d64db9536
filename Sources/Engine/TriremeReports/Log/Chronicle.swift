// What the log of a replica tells: changes between two reports, one line each. Pure: time is a value, in nanoseconds. Its durations only
// limit how much is logged, so they follow no measurement.
import TriremeCore
import TriremeRuntime

public struct Chronicle {
    /// Between two lines about the progress of one thing.
    static let progressNanoseconds: UInt64 = 10_000_000_000
    /// Ordering may pause for so long, as at an election, before that is worth a line.
    static let pauseNanoseconds: UInt64 = 500_000_000
    /// Writes have to keep their pace for so long before the log says that they no longer wait for a member.
    private static let calmNanoseconds: UInt64 = 5_000_000_000

    private enum Kind: Int, CaseIterable {
        case sequencer, member, disk, quorum, catchUp, versions, members, way, election, link, slow, clock,
            state, keys, secret, overload
    }

    /// What a line is about, among those of its kind.
    private enum Subject: Equatable {
        case replica
        case member(Int)
        case execution(of: Int)
        case alarm(Alarm)
    }

    /// A replica that has just started has not heard the others yet, and that is no news.
    static let firstHearingNanoseconds: UInt64 = 3_000_000_000

    /// Since when this replica has expected to hear each member.
    private var expectedAt: [UInt64?] = Array(repeating: nil, count: Limits.members)
    private var last: ReplicaReport?
    private var sequencer: Int?
    private var isWithoutSequencer = false
    /// Of the last line on the sequencer; `nil` after a warning that there is none.
    private var toldRound: UInt64?
    private var silent: [UInt64?] = Array(repeating: nil, count: Limits.members)
    private var still: [UInt64?] = Array(repeating: nil, count: Limits.members)
    private var deaf: [Spell] = Array(repeating: Spell(), count: Limits.members)
    private var slow: [Spell] = Array(repeating: Spell(), count: Limits.members)
    private var notExecuting: [Spell] = Array(repeating: Spell(), count: Limits.members)
    private var roles: RoleNews = RoleNews()
    /// Each with whether the log has told of it, and not yet of its end.
    private var alarms: [(alarm: Alarm, spell: Spell, isOpen: Bool, raisedAt: UInt64)]
    private var noSequencer = Spell()
    private var toldObstacle: (obstacle: ElectionObstacle, at: UInt64)?
    private var noQuorum = Spell()
    private var catchingUp = Spell()
    private var progressToldAt: UInt64 = 0
    private var snapshotQuietUntil: UInt64 = 0
    private var limits: [LineLimit<Subject>] = Kind.allCases.map { _ in LineLimit() }
    private var lines: [LogLine] = []

    public init(members: Int) {
        alarms = Alarm.all(members: members).map { ($0, Spell(), false, 0) }
    }

    /// The next line, if there is one. They come in the order of what happened.
    public mutating func next() -> LogLine? { lines.isEmpty ? nil : lines.removeFirst() }

    public mutating func take(_ report: ReplicaReport, now: UInt64) {
        if report.members.count != last?.members.count {
            let added = Alarm.all(members: report.members.count).filter { new in !alarms.contains { $0.alarm == new } }
            alarms += added.map { ($0, Spell(), false, 0) }
        }
        noteSequencer(report, now)
        noteElection(report, now)
        noteMembers(report, now)
        noteQuorum(report, now)
        noteCatchUp(report, now)
        noteSnapshot(report, now)
        noteVersions(report, now)
        noteEpoch(report, now)
        noteWay(report, now)
        noteSecret(report, now)
        noteAlarms(report, now)
        for kind in limits.indices { if let line = limits[kind].take(now: now) { lines.append(line) } }
        last = report
    }

    private mutating func say(_ kind: Kind, about subject: Subject = .replica, _ now: UInt64, _ line: LogLine) {
        limits[kind.rawValue].add(line, about: subject, now: now)
        while let due = limits[kind.rawValue].take(now: now) { lines.append(due) }
    }

    /// Ends a trouble, with a line if there is one and the log has the trouble's beginning.
    private mutating func end(_ kind: Kind, about subject: Subject = .replica, _ text: String? = nil) {
        if !limits[kind.rawValue].withdraw(subject), let text { lines.append(.info(text)) }
    }

    // MARK: Who orders

    private mutating func noteSequencer(_ report: ReplicaReport, _ now: UInt64) {
        guard let present = report.sequencer else {
            isWithoutSequencer = true
            return
        }
        // A suspicion that has passed without an election or a warning is no news.
        let isBack = exchange(&isWithoutSequencer, with: false) && UInt64(report.round) != toldRound
        guard present != sequencer || isBack else { return }
        toldRound = UInt64(report.round)
        let name = present == report.me ? "this replica" : "replica \(present)"
        var text = "sequencer: \(name) orders from now on, in round \(report.round)"
        if let former = sequencer, former != present {
            let formerName = former == report.me ? "this replica" : "replica \(former)"
            switch report.electionCause {
            case .handOver: text += "; \(formerName) let go"
            case .silence: text += "; \(formerName) was silent"
            case .stuck: text += "; with \(formerName) nothing was decided any more"
            }
        }
        sequencer = present
        say(.sequencer, now, .info(text))
    }

    /// Names what is in an election's way, and does so again when that has changed.
    private mutating func noteElection(_ report: ReplicaReport, _ now: UInt64) {
        let isWithout = report.sequencer == nil && (report.readiness == .noSequencer || report.readiness == .undecided)
        _ = noSequencer.note(isWithout, now: now, after: Self.pauseNanoseconds)
        guard noSequencer.isTold else {
            toldObstacle = nil
            return end(.election)
        }
        if let told = toldObstacle, told.obstacle == report.obstacle || now < told.at + Self.pauseNanoseconds { return }
        (toldObstacle, toldRound) = ((report.obstacle, now), nil)
        end(.sequencer)
        say(.election, now, .warning("election: \(report.reason)"))
    }

    // MARK: Members

    private mutating func noteMembers(_ report: ReplicaReport, _ now: UInt64) {
        for (member, state) in report.members.enumerated() {
            // Nobody misses a member that has left, or a new one whose machine has not started.
            guard state.nextRole != .vacant, state.isAcceptor || !state.awaitsSuccessor else {
                (silent[member], still[member], expectedAt[member]) = (nil, nil, nil)
                for kind in limits.indices { _ = limits[kind].withdraw(.member(member)) }
                continue
            }
            let begunAt = expectedAt[member] ?? now
            expectedAt[member] = begunAt
            noteDisk(state, of: member, report, now)
            guard member != report.me else { continue }
            noteLink(state, to: member, now)
            noteSpeed(state, of: member, now)
            if !state.isNotExecuting { end(.slow, about: .execution(of: member)) }
            if case .begun = notExecuting[member].note(state.isNotExecuting, now: now, after: 0) {
                say(
                    .slow, about: .execution(of: member), now,
                    .warning(
                        "member: replica \(member) is heard, but executes nothing; its own log says whether its state machine is stuck"
                    ))
            }
            if state.isHeard {
                if let since = silent[member] {
                    silent[member] = nil
                    end(
                        .member, about: .member(member),
                        "member: replica \(member) is heard again, after \(durationText(nanoseconds: now - since))")
                }
            } else if silent[member] == nil {
                let isNew = state.silentNanoseconds == .max
                let since = isNew ? begunAt : now - min(now, state.silentNanoseconds)
                guard !isNew || now - since >= Self.firstHearingNanoseconds else { continue }
                silent[member] = since
                let text =
                    isNew
                    ? "has not been heard since this one started"
                    : "has fallen silent: its process, its state machine or the network has stopped, and its own log says which"
                say(.member, about: .member(member), now, .warning("member: replica \(member) \(text)"))
            }
        }
    }
    private mutating func noteLink(_ state: ReplicaReport.Member, to member: Int, _ now: UInt64) {
        switch deaf[member].note(state.isDeaf, now: now, after: 4 * Self.pauseNanoseconds) {
        case .begun:
            let text =
                "network: replica \(member) is heard here, but does not hear this replica; check the link from here to it"
            say(.link, about: .member(member), now, .warning(text))
        case .ended:
            end(
                .link, about: .member(member),
                state.isHeard ? "network: replica \(member) hears this replica again" : nil)
        case .unchanged: break
        }
    }
    private mutating func noteSpeed(_ state: ReplicaReport.Member, of member: Int, _ now: UInt64) {
        switch slow[member].note(state.isSlow, now: now, after: 4 * Self.pauseNanoseconds) {
        case .begun:
            say(
                .slow, about: .member(member), now,
                .warning(
                    "member: replica \(member) is slow; check \(state.isLinkSlow ? "its link" : "its CPUs and its disk, and the network between the two")"
                ))
        case .ended:
            let isHeard = state.silentNanoseconds < Self.pauseNanoseconds / 5
            end(.slow, about: .member(member), isHeard ? "member: replica \(member) keeps up again" : nil)
        case .unchanged: break
        }
    }
    private mutating func noteDisk(
        _ state: ReplicaReport.Member, of member: Int, _ report: ReplicaReport, _ now: UInt64
    ) {
        let name = member == report.me ? "this replica" : "replica \(member)"
        if let since = still[member] {
            guard !state.isDiskStill else { return }
            still[member] = nil
            let text = "disk: the disk of \(name) writes again, after \(durationText(nanoseconds: now - since))"
            end(.disk, about: .member(member), member == report.me || state.isHeard ? text : nil)
        } else if state.isDiskStill {
            still[member] = now - min(now, state.diskNanoseconds)
            say(
                .disk, about: .member(member), now,
                .warning(
                    "disk: the disk of \(name) has written nothing for \(durationText(nanoseconds: state.diskNanoseconds))"
                ))
        }
    }

    /// Whom multicast reaches is told by ``PathAdvice``.
    private mutating func noteWay(_ report: ReplicaReport, _ now: UInt64) {
        guard let last, last.way != report.way else { return }
        say(.way, now, .info("network: \(report.waySentence)"))
    }

    private mutating func noteSecret(_ report: ReplicaReport, _ now: UInt64) {
        let keys = report.members[report.me].keys
        guard let last, last.members[report.me].keys.inUse != keys.inUse else { return }
        say(.secret, now, .info("encryption: this replica \(KeyAdvice.use(keys)) from now on"))
    }

    // MARK: Clocks and states

    private mutating func noteAlarms(_ report: ReplicaReport, _ now: UInt64) {
        for index in alarms.indices {
            let alarm = alarms[index].alarm
            // The log has lines of its own for these, with their figures, and these modes may come and go every few seconds.
            if alarm == .slow(.smallLog) || alarm == .slow(.smallMTU)
                || alarm == .slow(.noOffload) && alarms[index].isOpen
            {
                continue
            }
            // A reading that was held up makes a clock look wrong for a moment. A digest does not.
            let (kind, wait): (Kind, UInt64) =
                switch alarm {
                case .stateDiffers: (.state, 0)
                case .overload: (.overload, 0)
                case .awaited: (.catchUp, Self.pauseNanoseconds)
                case .slow, .faultyLink: (.slow, Self.pauseNanoseconds)
                case .fault, .otherClusterID, .otherHistory: (.link, Self.pauseNanoseconds)
                // Longer than the greetings of two distant members take.
                case .wrongKey: (.keys, 3 * Self.pauseNanoseconds)
                case .wrongClock, .clocksInDoubt, .timeLeads: (.clock, Self.pauseNanoseconds)
                }
            var isRaised = alarm.isRaised(in: report)
            if isRaised { alarms[index].raisedAt = now }
            // A donor corrects its pace ten times a second, so the writes may wait, go on and wait again within one catch-up.
            if case .awaited = alarm, alarms[index].isOpen, now < alarms[index].raisedAt + Self.calmNanoseconds {
                isRaised = true
            }
            if case .begun = alarms[index].spell.note(isRaised, now: now, after: wait) {
                alarms[index].isOpen = true
                // The verdict on this replica is what its operator needs most, and it cannot repeat by itself.
                let line = LogLine.warning(alarm.sentence(report))
                if alarm == .stateDiffers(member: report.me) {
                    lines.append(line)
                } else {
                    say(kind, about: .alarm(alarm), now, line)
                }
            } else if !isRaised, alarms[index].isOpen, limits[kind.rawValue].withdraw(.alarm(alarm)) {
                alarms[index].isOpen = false
            } else if !isRaised, alarms[index].isOpen, let relief = alarm.relief(report) {
                alarms[index].isOpen = false
                lines.append(.info(relief))
            }
        }
    }

    // MARK: Quorums

    private mutating func noteQuorum(_ report: ReplicaReport, _ now: UInt64) {
        switch noQuorum.note(report.readiness == .noQuorum, now: now, after: Self.pauseNanoseconds) {
        case .begun:
            let acceptors = report.ids.filter { report.members[$0].isAcceptor }
            let heard = acceptors.filter { report.members[$0].isHeard }.map(String.init)
            let found = heard.isEmpty ? "none" : "only replica \(heard.joined(separator: " and "))"
            say(
                .quorum, now,
                .warning(
                    "quorum: lost; of \(acceptors.count) replicas \(found) \(heard.count > 1 ? "are" : "is") heard here, so nothing "
                        + "can be decided"))
        case .ended(let took):
            end(.quorum, "quorum: enough replicas are heard again, after \(durationText(nanoseconds: took))")
        case .unchanged: break
        }
    }

    // MARK: Catching up

    private mutating func noteCatchUp(_ report: ReplicaReport, _ now: UInt64) {
        let isLate = report.readiness == .behind || report.readiness == .needsSnapshot
        // Another reason not to be ready may hide that the replica is still behind.
        guard isLate || !catchingUp.isTold || report.readiness == .ready || report.readiness == .readmitting else {
            return
        }
        switch catchingUp.note(isLate, now: now, after: Self.pauseNanoseconds) {
        case .begun:
            progressToldAt = now
            say(.catchUp, now, .info("catching up: \(Self.progress(report))"))
        case .ended(let took):
            end(.catchUp, "catching up: done after \(durationText(nanoseconds: took)), at slot \(report.executedSlot)")
        case .unchanged:
            guard catchingUp.isTold, now >= progressToldAt + Self.progressNanoseconds else { return }
            progressToldAt = now
            // This line stands for a first one that still waits.
            end(.catchUp)
            lines.append(.info("catching up: \(Self.progress(report))"))
        }
    }
    public static func progress(_ report: ReplicaReport) -> String {
        guard report.readiness == .needsSnapshot || report.readiness == .starting else {
            return "\(report.members[report.me].slotsBehind) slots are left to execute"
        }
        guard report.progressTotalBytes > 0 else { return "looks for a replica that has a snapshot" }
        let percent = Double(report.progressBytes) * 100 / Double(report.progressTotalBytes)
        return "\(Int(min(percent, 100))) % of a snapshot of \(report.progressTotalBytes >> 20) MiB"
    }

    // MARK: Snapshots

    private mutating func noteSnapshot(_ report: ReplicaReport, _ now: UInt64) {
        guard let last, report.snapshotSlot > last.snapshotSlot, report.snapshotBytes > 0, now >= snapshotQuietUntil
        else { return }
        snapshotQuietUntil = now + 60_000_000_000
        lines.append(
            .info(
                "snapshot: the state at slot \(report.snapshotSlot) is on the disk, \(report.snapshotBytes >> 20) MiB; at most one "
                    + "snapshot a minute is mentioned"))
    }

    // MARK: Versions

    private mutating func noteVersions(_ report: ReplicaReport, _ now: UInt64) {
        guard let last, report.versions != last.versions else { return }
        let refused =
            report.versions.compresses
            ? "releases that lack it, and builds without the trait Compression," : "releases that lack it"
        say(
            .versions, now,
            .info("level: the cluster has \(report.versions) from now on; \(refused) do not start here any more"))
    }

    private mutating func noteEpoch(_ report: ReplicaReport, _ now: UInt64) {
        // Only an operator causes these, so they need no limit.
        for news in roles.take(report) { lines.append(.info("members: \(news)")) }
        guard let last, report.epoch != last.epoch, report.shape == last.shape, last.isInNewestEpoch else { return }
        // Naming a learner's machine is one step of its joining.
        guard !zip(report.members, last.members).contains(where: { $0.role == .learner && $0.seat != $1.seat }) else {
            return
        }
        say(.members, now, .info("members: epoch \(report.epoch) has begun; the order says who takes part from now on"))
    }
}

/// Something that lasts: told once it has lasted a while, and when it is over.
private struct Spell {
    enum Change {
        case unchanged, begun
        case ended(UInt64)
    }
    private var since: UInt64?
    private(set) var isTold = false

    mutating func note(_ isTrue: Bool, now: UInt64, after nanoseconds: UInt64) -> Change {
        guard isTrue else {
            defer { (since, isTold) = (nil, false) }
            return isTold ? .ended(now - (since ?? now)) : .unchanged
        }
        let begin = since ?? now
        since = begin
        guard !isTold, now - begin >= nanoseconds else { return .unchanged }
        isTold = true
        return .begun
    }
}
