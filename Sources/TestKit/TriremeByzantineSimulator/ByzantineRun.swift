// Runs one scenario in virtual time: faults first, then healing, and then every honest member must get a command through.
import TriremeByzantineCore
import TriremeCore

package final class ByzantineRun {
    /// What a run has met, to show that the seeds reach it.
    package struct Counts: Sendable {
        package var slots: Int = 0
        package var views: Int = 0
        package var crashes: Int = 0
        package var lostDisks: Int = 0
        package var fetchedSnapshots: Int = 0
        package var divergences: Int = 0
        package var provenLiars: Int = 0
        /// Batches with a command: those that were sealed, and the copies that were sent.
        package var batches: Int = 0
        package var copies: Int = 0

        package init() {}
        package mutating func add(_ other: Counts) {
            (slots, views, crashes) = (slots + other.slots, views + other.views, crashes + other.crashes)
            (lostDisks, fetchedSnapshots) = (lostDisks + other.lostDisks, fetchedSnapshots + other.fetchedSnapshots)
            (divergences, provenLiars) = (divergences + other.divergences, provenLiars + other.provenLiars)
            (batches, copies) = (batches + other.batches, copies + other.copies)
        }
    }
    private enum Event {
        case message(Message, from: Int)
        case wake
        case durable(steps: UInt64)
        case snapshotStored
        case start
        case leave
    }
    private struct Entry {
        let process: Int
        let incarnation: Int
        let event: Event
    }

    private static let epoch: UInt64 = 1_800_000_000_000_000
    /// Execution gives way to votes after so long.
    private static let turnTime: UInt64 = 5_000

    package private(set) var counts: Counts = Counts()
    package var violation: String? { referee.violation }
    private let scenario: ByzantineScenario
    private let trace: ((String) -> Void)?
    /// The members by their numbers, and then the twins.
    private let processes: [SimulatedMember]
    private let honest: [SimulatedMember]
    @exclusivity(unchecked) private var referee: ByzantineReferee
    @exclusivity(unchecked) private var random: CoreRandom
    @exclusivity(unchecked) private var agenda: Agenda<Entry> = Agenda()
    @exclusivity(unchecked) private var distances: Distances?
    @exclusivity(unchecked) private var now: UInt64 = 0
    private var isHealed: Bool { now >= scenario.faultsEndAt }
    /// The member that has lost its disk or its state. There is one at most.
    private var victim: SimulatedMember?
    /// The number of each honest member's first command after the faults.
    private var judgedCommands: [Int: UInt64] = [:]

    package init(_ scenario: ByzantineScenario, trace: ((String) -> Void)? = nil) {
        (self.scenario, self.trace, referee) = (scenario, trace, ByzantineReferee(scenario))
        (random, distances) = (CoreRandom(seed: scenario.seed), scenario.distances)
        let ids = Array(0..<scenario.members) + scenario.liars.filter { $0.value == .twins }.keys.sorted()
        processes = ids.map { SimulatedMember($0, scenario.terms, conduct: scenario.liars[$0], seed: scenario.seed) }
        honest = processes.filter { $0.liar == nil }
        for process in processes.indices {
            processes[process].clockOffset = random.below(50_000)
            schedule(.start, at: process, after: random.below(5_000))
        }
        if let (member, from, _) = scenario.absence {
            agenda.add(Entry(process: member, incarnation: 1, event: .leave), at: from)
        }
        run()
    }

    private func run() {
        var (commandAt, faultAt, lookAt) = (scenario.commandInterval, UInt64(0), scenario.faultsEndAt)
        while referee.violation == nil {
            now = min(agenda.nextTime, commandAt, faultAt, lookAt)
            if now == lookAt {
                guard !isFinished() else { break }
                lookAt += 50_000
            } else if now == faultAt {
                disturb()
                faultAt += 1 + random.below(2 * scenario.faultInterval)
            } else if now == commandAt {
                let process = scenario.origin ?? Int(random.below(UInt64(processes.count)))
                for _ in 0..<random.oneOf([1, 1, 1, 1, 2, 9]) { submit(at: process) }
                commandAt += 1 + random.below(2 * scenario.commandInterval)
            } else if let entry = agenda.pop(), entry.incarnation == processes[entry.process].incarnation {
                handle(entry.event, at: entry.process)
            }
        }
        let reports = honest.compactMap { $0.core?.report }
        (counts.slots, counts.views) = (referee.slots, Int(reports.map(\.view).max() ?? 0))
        counts.provenLiars = reports.map { $0.members.count { $0.lie != nil } }.max() ?? 0
        honest.forEach(count)
    }

    private func count(_ member: SimulatedMember) {
        guard member.liar == nil, let report = member.core?.report else { return }
        counts.fetchedSnapshots += Int(report.fetchedSnapshots)
        counts.divergences += Int(report.divergences)
        if report.divergences > 0, member !== victim { referee.report("member \(member.id) takes its state for wrong") }
    }

    private func schedule(_ event: Event, at process: Int, after delay: UInt64) {
        agenda.add(Entry(process: process, incarnation: processes[process].incarnation, event: event), at: now + delay)
    }

    // MARK: One process

    private func handle(_ event: Event, at process: Int) {
        let member = processes[process]
        guard now >= member.busyUntil else { return schedule(event, at: process, after: member.busyUntil - now) }
        switch event {
        case .leave:
            crash(process, downtime: scenario.faultsEndAt - now)
            if scenario.absence?.losesDisk == true { loseDisk(of: member) }
        case .start:
            let state = SimulatedService().snapshot(bytes: scenario.stateBytes)
            member.start(
                founding: state, wallClock: wallClock(of: member), salt: random.next(), isNear: distances == nil)
        case .message(let message, let sender):
            trace?("\(now) \(process) gets from \(sender): \(message)")
            guard member.liar?.hears(message, from: sender, send: { send($0, from: process, to: $1) }) != false else {
                return
            }
            let queued = distances?.queuedCount(from: member.id, to: sender, now: now) ?? 0
            member.core?.receive(message, from: sender, queued: queued)
        case .wake:
            guard now >= member.wakeAt else { return }
            member.wakeAt = .max
            if member.liar == nil { referee.checkBounds(of: member) }
            member.liar?.act { send($0, from: process, to: $1) }
        case .durable(let steps):
            member.log.complete(steps: steps)
            member.core?.noteDurable(steps: steps)
        case .snapshotStored:
            member.log.snapshot = member.storing.take()
            member.core?.noteSnapshotStored()
        }
        step(process)
    }

    private func wallClock(of member: SimulatedMember) -> UInt64 { Self.epoch + now + member.clockOffset }

    private func step(_ process: Int) {
        let member = processes[process]
        guard let core = member.core else { return }
        repeat { core.advance(now: now, wallClock: wallClock(of: member)) } while execute(member, core)
        for outgoing in core.takeMessages() {
            if member.liar == nil { referee.note(sent: outgoing.message, by: member) }
            for receiver in outgoing.receivers {
                guard let liar = member.liar else {
                    send(outgoing.message, from: process, to: receiver)
                    continue
                }
                liar.says(outgoing.message, to: receiver) { send($0, from: process, to: $1) }
            }
        }
        if case let work = core.takeLogWork(), !work.isEmpty {
            member.log.add(work)
            member.diskFreeAt = max(member.diskFreeAt, now + random.about(scenario.diskTime))
            schedule(.durable(steps: member.log.steps), at: process, after: member.diskFreeAt - now)
        }
        if let snapshot = core.takeSnapshotToStore() {
            member.storing = snapshot
            schedule(.snapshotStored, at: process, after: random.about(3 * scenario.diskTime))
        }
        guard case let due = member.busyUntil > now ? member.busyUntil : now + max(core.idleTime, 1),
            due < member.wakeAt
        else { return }
        member.wakeAt = due
        schedule(.wake, at: process, after: due - now)
    }

    /// Returns whether the core has a new snapshot to tell of.
    private func execute(_ member: SimulatedMember, _ core: ByzantineCore) -> Bool {
        while member.busyUntil < now + Self.turnTime, let step = core.nextExecutionStep() {
            switch step {
            case .execute(let block):
                trace?("\(now) member \(member.id) executes slot \(block.id.slot)")
                member.service.execute(block)
                member.busyUntil = max(member.busyUntil, now) + scenario.executionTime
                if member.liar == nil {
                    referee.note(executed: block, by: member, now: now, wallClock: wallClock(of: member))
                }
            case .restore(let snapshot):
                member.service.sum = SimulatedService.number(in: snapshot.state)
                if member.liar == nil { referee.note(restored: snapshot, by: member.id) }
            case .takeSnapshot:
                core.noteSnapshot(member.service.snapshot(bytes: scenario.stateBytes))
                return true
            }
        }
        return false
    }

    private func send(_ message: Message, from process: Int, to receiver: Int) {
        let sender = processes[process]
        for (index, target) in processes.enumerated() where target.id == receiver && target.core != nil {
            guard target.side == sender.side || isHealed && sender.liar == nil && target.liar == nil else { continue }
            if case .batch(let batch) = message, !batch.payload.isEmpty { counts.copies += 1 }
            if case .history(_, let batches) = message { counts.copies += batches.count { !$0.payload.isEmpty } }
            guard var delay = delay(of: message, from: sender.id, to: receiver) else { continue }
            if !isHealed, scenario.lossPercent > 0 {
                if random.below(100) < scenario.lossPercent { continue }
                if random.below(100) < scenario.lossPercent { delay += random.below(300_000) }
            }
            schedule(.message(message, from: sender.id), at: index, after: delay)
        }
    }

    private func delay(of message: Message, from sender: Int, to receiver: Int) -> UInt64? {
        guard distances != nil else { return random.about(scenario.delay) }
        return distances?.delay(of: message, from: sender, to: receiver, now: now, &random)
    }

    private func submit(at process: Int) {
        let member = processes[process]
        guard let core = member.core, core.maySeal else { return }
        let number = member.liar == nil ? referee.newCommand(of: member.id, now: now) : random.next() >> 1
        if isHealed, member.liar == nil, judgedCommands[member.id] == nil { judgedCommands[member.id] = number }
        core.seal(SimulatedService.payload(number), asksForSnapshot: random.below(scenario.backupInterval) == 0)
        counts.batches += 1
        step(process)
    }

    // MARK: Faults

    private func disturb() {
        let isQuiet = isHealed || scenario.isCalm
        let process = Int(random.below(UInt64(processes.count)))
        switch random.below(isQuiet ? 1 : 12) {
        case 0...3:
            // Twins go on changing sides for ever. The honest members do that only until all is healed.
            for member in processes {
                let isTwin = member.liar?.conduct == .twins
                member.side = isQuiet && !isTwin ? 0 : random.below(2)
            }
            for twin in processes[scenario.members...] where random.below(4) != 0 {
                twin.side = 1 - processes[twin.id].side
            }
        case 4, 5: for member in processes { member.side = 0 }
        case 6, 7: crash(process)
        case 8: for process in processes.indices where random.below(4) != 0 { crash(process) }
        case 9: processes[process].core?.rewriteLog()
        default:
            let member = processes[process]
            guard scenario.hasSpareFault, member.liar == nil, victim == nil || victim === member else { return }
            victim = member
            guard random.below(3) != 0 else {
                member.service.sum &+= 1
                return
            }
            crash(process)
            loseDisk(of: member)
        }
    }

    private func loseDisk(of member: SimulatedMember) {
        (victim, member.log, member.hasLostDisk) = (member, SimulatedLog(), true)
        referee.noteLostDisk(of: member.id)
        counts.lostDisks += 1
    }

    private func crash(_ process: Int, downtime: UInt64? = nil) {
        let member = processes[process]
        guard member.core != nil else { return }
        trace?("\(now) \(process) crashes")
        count(member)
        member.crash(&random)
        counts.crashes += 1
        schedule(.start, at: process, after: downtime ?? random.oneOf([1_000, 50_000, 600_000]))
    }

    // MARK: Progress

    /// Every honest member votes, and has executed a command that every honest member has sealed after the faults.
    private func isFinished() -> Bool {
        guard scenario.liars.count <= scenario.terms.faults else { return true }
        for member in honest {
            member.side = 0
            // A forgotten batch may have a higher generation, and end the new one with its commands.
            if member === victim, member.core?.report.isRecovering == true {
                judgedCommands[member.id] = nil
                continue
            }
            if judgedCommands[member.id] == nil { submit(at: member.id) }
        }
        let slots = honest.map { judgedCommands[$0.id].flatMap(referee.slot) ?? .max }
        let reports = honest.map { $0.core?.report }
        if reports.allSatisfy({ $0?.executed.slot ?? 0 >= slots.max() ?? 0 && $0?.isRecovering == false }) {
            return true
        }
        guard now > scenario.faultsEndAt + scenario.progressBound else { return false }
        let standing = zip(honest, reports).map { member, report in
            report.map {
                "member \(member.id) is in view \($0.view), has decided \($0.decidedSlot), executed \($0.executed.slot), and stable \($0.stableSlot)"
                    + ($0.isRecovering ? ", and recovers" : "")
            } ?? "member \(member.id) is down"
        }
        referee.report("no progress: " + standing.joined(separator: "; "))
        return true
    }
}
