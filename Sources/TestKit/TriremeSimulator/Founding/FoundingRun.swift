// An operator's slips under faults: second formats and old copies, with the production engine (PROTOCOL §9). A pure function of its seed.
import TriremeCore
import TriremeRuntime

/// It checks that a slot never has two entries, that no history begins beside a disk that has one, and that the cluster serves again.
package final class FoundingRun {
    package enum Slip: CaseIterable, Sendable {
        /// Machines lose their power, and some their disks, while the cluster is founded.
        case interruptedFounding
        /// All machines lose their power, and some their disks. The others return late.
        case secondFormat
        /// The cluster is founded again on empty disks, and then a disk of the first history returns.
        case formerHistory
        /// A member returns with a snapshot of its volume, after all have lost their power.
        case volumeSnapshot
        /// The same with copied files. Only one other member has seen what they lack, and it returns last.
        case copiedFiles
        /// All directories move to new disks at once.
        case movedFiles
    }

    private static var uptime: UInt64 { 1_000_000_000 }

    package let slip: Slip
    private let scenario: Scenario
    private let queue: EventQueue = EventQueue()
    private let referee: Referee
    private let wire: Wire
    private let machines: [FoundingMachine]
    private let change: (inout EngineSettings) -> Void
    private var random: CoreRandom
    private var decided: [UInt64: [UInt64: Entry]] = [:]

    /// - Parameter change: lets a test switch a protection off.
    package init(seed: UInt64, change: @escaping (inout EngineSettings) -> Void = { _ in }) {
        var random = CoreRandom(seed: seed &* 0x9E37_79B9 &+ 0xF0D)
        guard let quorums = try? Quorums.standard(members: random.pick([3, 3, 5])) else {
            preconditionFailure("a majority does not meet another one")
        }
        var scenario = Scenario(seed: seed, quorums: quorums)
        scenario.orderings = Array(repeating: random.pick([.classic, .classic, .fast]), count: quorums.members)
        (scenario.segments, scenario.ring) = (32, false)
        let referee = Referee(seed: seed, queue: queue)
        wire = Wire(
            queue: queue, members: quorums.members, batchBytes: scenario.batchBytes, random: random.fork(),
            referee: referee)
        wire.isWatched = false
        wire.conditions.lossPerMillion = random.pick([0, 10_000, 100_000])
        machines = MemberSet.first(quorums.members).map { [queue] in
            FoundingMachine($0, image: scenario.disk(of: $0, queue: queue, random: random.fork(), referee: referee))
        }
        slip = Slip.allCases[Int(seed % UInt64(Slip.allCases.count))]
        (self.scenario, self.referee, self.random, self.change) = (scenario, referee, random, change)
    }
    deinit { for machine in machines { machine.losePower() } }

    /// Returns what went wrong.
    package func run() -> String? {
        if slip != .interruptedFounding { demandService("the founding") }
        switch slip {
        case .interruptedFounding: interruptFounding()
        case .secondFormat: formatAgain()
        case .formerHistory: returnFormerHistory()
        case .volumeSnapshot, .copiedFiles: returnOldCopy()
        case .movedFiles:
            for machine in machines { machine.losePower() }
            for machine in machines { machine.putBack(machine.volume, byFiles: true) }
            demandService("the move")
        }
        return referee.violation?.sentence
    }

    // MARK: The slips

    private func interruptFounding() {
        // One lost disk leaves a quorum, whenever it is lost.
        let unlucky: FoundingMachine = random.pick(machines)
        for _ in 0..<40 {
            let machine: FoundingMachine = random.pick(machines)
            switch random.below(8) {
            case 0: machine.losePower()
            case 1: unlucky.empty()
            case 2: wire.setLink(from: machine.replica.index, to: random.pick(machines).replica.index, open: false)
            case 3: wire.openAllLinks()
            default: start(machine)
            }
            pass(nanoseconds: random.below(random.pick([100_000, 1_000_000, 20_000_000])))
        }
        demandService("an interrupted founding")
    }

    private func formatAgain() {
        for machine in machines { machine.losePower() }
        let survivors = Array(machines.shuffled(&random).prefix(random.between(1, machines.count - 1)))
        for machine in machines where !survivors.contains(where: { $0 === machine }) {
            machine.empty()
            start(machine)
        }
        write(milliseconds: 300)
        guard 2 * survivors.count <= machines.count else { return demandService("the loss of a minority's disks") }
        for machine in survivors { start(machine) }
        write(milliseconds: 300)
    }

    private func returnFormerHistory() {
        let late: FoundingMachine = random.pick(machines)
        late.losePower()
        let former: FoundingMachine.Volume = late.volume
        for machine in machines { machine.empty() }
        demandService("a second founding")
        late.putBack(former, byFiles: false)
        start(late)
        let recovered: UInt64? = late.process?.engine.core.learner.commitIndex
        demandService("the return of another history", of: machines.filter { $0 !== late })
        referee.demand(
            late.process?.engine.core.learner.commitIndex == recovered && late.process?.load.answeredBytes == 0,
            "replica \(late.replica) takes part in another history")
    }

    private func returnOldCopy() {
        let order: [FoundingMachine] = machines.shuffled(&random)
        let (copied, quorum) = (order[0], Array(order.prefix(machines.count / 2 + 1)))
        let copy: FoundingMachine.Volume = copied.volume
        if slip == .volumeSnapshot { demandService("the copy") }
        // Sightings are stored once the load pauses.
        pass(nanoseconds: 300_000_000)
        for machine in order.dropFirst(quorum.count) { machine.losePower() }
        demandService("the loss of a minority", of: quorum)
        pass(nanoseconds: 300_000_000)
        for machine in machines { machine.losePower() }
        copied.putBack(copy, byFiles: slip == .copiedFiles)
        for machine in [copied] + order.dropFirst(quorum.count) { start(machine) }
        write(milliseconds: 800)
        demandService("an old copy")
    }

    // MARK: Running

    /// All of these machines run, vote, and get a command executed.
    private func demandService(_ occasion: String, of asked: [FoundingMachine]? = nil) {
        let asked: [FoundingMachine] = asked ?? machines
        wire.openAllLinks()
        for machine in asked { machine.process?.load.answeredBytes = 0 }
        func serves(_ machine: FoundingMachine) -> Bool {
            machine.process.map { $0.load.answeredBytes > 0 && !$0.engine.core.isForgetful } == true
        }
        for _ in 0..<1_000 where referee.violation == nil && !asked.allSatisfy(serves) {
            // An old copy may end, as under a service manager.
            for machine in asked { start(machine) }
            write(milliseconds: 20)
        }
        referee.demand(
            asked.allSatisfy(serves),
            "after \(occasion), replicas \(asked.filter { !serves($0) }.map(\.replica)) do not serve or vote")
    }

    private func write(milliseconds: UInt64) {
        for machine in machines {
            machine.process?.load.batchesLeft = 2
            wake(machine, after: 0)
        }
        pass(nanoseconds: milliseconds * 1_000_000)
    }

    private func start(_ machine: FoundingMachine) {
        do {
            try machine.start(in: scenario, on: wire, seed: random.next(), change: change)
            wake(machine, after: 0)
        } catch {
            referee.report("replica \(machine.replica) refuses to start: \(error)")
        }
    }

    private func pass(nanoseconds: UInt64) {
        let end: UInt64 = queue.now + nanoseconds
        queue.schedule(WorldEvent(.nothing, at: end))
        while referee.violation == nil, queue.now < end, let event = queue.pop() {
            let machine: FoundingMachine = machines[Int(event.replica)]
            let hasNews: Bool =
                switch event.kind {
                case .delivery: wire.arrive(event.index, at: machine.process?.endpoint)
                case .sent: wire.departed(event.index, endpoint: machine.process?.endpoint)
                case .disk: machine.image.finish(event.index, incarnation: Int(event.incarnation))
                default: false
                }
            if hasNews { wake(machine, after: 500 + random.below(8_000)) }
            if event.kind == .turn, machine.wakeAt == queue.now { turn(machine) }
        }
    }

    private func wake(_ machine: FoundingMachine, after nanoseconds: UInt64) {
        guard machine.process != nil, queue.now + nanoseconds < machine.wakeAt else { return }
        machine.wakeAt = queue.now + nanoseconds
        queue.schedule(WorldEvent(.turn, at: machine.wakeAt, replica: machine.replica.index))
    }

    private func turn(_ machine: FoundingMachine) {
        guard let process = machine.process else { return }
        let now: UInt64 = Self.uptime + queue.now
        (machine.wakeAt, process.load.now) = (.max, now)
        let due: UInt64 = process.engine.turn(now: now, wallClock: 1 << 50 + now / 1_000)
        check(machine, process)
        guard let failure = process.engine.failure else {
            return wake(machine, after: min(max(due, now + 1_000) - now, 1_000_000_000))
        }
        referee.demand(slip == .volumeSnapshot || slip == .copiedFiles, "replica \(machine.replica) ends: \(failure)")
        machine.losePower()
    }

    private func check(_ machine: FoundingMachine, _ process: FoundingMachine.Process) {
        let (history, commitIndex) = (process.engine.log.history.id, process.engine.core.learner.commitIndex)
        guard commitIndex > process.checkedSlot else { return }
        referee.demand(
            decided[history] != nil || machines.allSatisfy { $0.history == nil },
            "replica \(machine.replica) begins a second history beside a disk that has one")
        referee.demand(machine.history ?? history == history, "replica \(machine.replica) changes its history")
        machine.history = history
        for slot in process.checkedSlot + 1...commitIndex {
            guard let entry = process.engine.core.decidedEntry(slot) else { continue }
            let former: Entry? = decided[history, default: [:]].updateValue(entry, forKey: slot)
            referee.demand(
                former ?? entry == entry, "replica \(machine.replica) decides another entry for slot \(slot)")
        }
        process.checkedSlot = commitIndex
    }
}

extension Array {
    fileprivate func shuffled(_ random: inout CoreRandom) -> [Element] {
        map { (random.next(), $0) }.sorted { $0.0 < $1.0 }.map(\.1)
    }
}
