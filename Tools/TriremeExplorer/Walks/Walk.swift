// One seeded random walk through the explorer's model, after probabilistic concurrency testing: fixed priorities decide what happens
// next, and they change at a few drawn points.
import TriremeCore

/// A walk is a series of stretches. Before each one the priorities change and costly choices happen; then the ``Scheduler`` delivers
/// messages. A stretch that lowers the ``Tension`` is mostly taken back, so that a rare state is tried in many ways before the walk leaves it.
struct Walk {
    let replay: Replay
    private(set) var counts = WalkCounts()
    private var random: CoreRandom
    private let members: Int
    private var scheduler: Scheduler
    /// By process: whether it takes turns in this stretch, and whether its disk stalls.
    private var running: [Bool] = []
    private var isDiskStalled: [Bool] = []
    /// The process that took the last turn.
    private var last = 0

    /// A fast round may collide for ever.
    private static var longestStretch: Int { 100 }

    init(seed: UInt64) {
        let bounds = Mechanism.bounds(seed: seed)
        members = bounds.members
        replay = Replay(bounds, Vocabulary(members: members), narrates: false)
        random = CoreRandom(seed: seed)
        scheduler = Scheduler(members: members, seed: random.next())
    }

    /// Walks to the end, or to the first finding.
    mutating func run() {
        let tension = Tension(replay.bounds, random: &random)
        // Most faults need a sequencer to begin with.
        chooseProcesses()
        attempt(.candidacy)
        deliver(steps: Self.longestStretch, milestones: .max)
        for _ in 0..<random.pick([0, 0, 1, 4]) { stretch() }
        if replay.bounds.hasChanges { changeMembers() }
        climb(tension)
        for _ in 0..<12 { stretch() }
        counts.end(replay)
    }

    /// Keeps what raises the tension, until many tries in a row have failed.
    private mutating func climb(_ tension: Tension) {
        var reached = tension.of(replay)
        var failures = 0
        while failures < reached.tries, replay.finding == nil {
            let (before, lastBefore, left) = (scheduler, last, replay.left.word)
            replay.setMark()
            stretch()
            var now = tension.of(replay)
            // The way up may lead through a dip.
            while now.score <= reached.score, replay.finding == nil, random.oneIn(3) {
                stretch()
                now = tension.of(replay)
            }
            guard replay.finding == nil else { return }
            failures = now.score > reached.score ? 0 : failures + 1
            // A try that gains nothing must leave the budget for later ones.
            if now.score > reached.score || (now.score == reached.score && replay.left.word == left && random.oneIn(16))
            {
                reached = now
            } else {
                replay.rewind()
                (scheduler, last) = (before, lastBefore)
            }
        }
    }

    private mutating func stretch() {
        if replay.bounds.hasChanges, random.oneIn(12) { return calm(without: random.within(0...members)) }
        chooseProcesses()
        scheduler.change(near: last % members, seed: random.next())
        if !random.oneIn(3) { scheduler.setAside() }
        if !random.oneIn(3) { scheduler.retry(running: running) }
        if random.oneIn(3) { scheduler.replayOld(to: random.oneIn(2) ? nil : anyProcess()) }
        for _ in 0..<random.pick([0, 1, 1, 1, 2]) {
            // Two members without their data can seldom go on.
            let mayForget = !replay.nodes[..<members].contains { $0?.isForgetful == true } || random.oneIn(8)
            let left = Budget.items.map(\.choice).filter {
                replay.left[$0] > 0 && (mayForget || ($0 != .loss && $0 != .freeze))
            }
            guard !left.isEmpty else { break }
            attempt(random.pick(left + left.filter { $0 == .candidacy || $0 == .batch }))
        }
        if replay.bounds.hasChanges { perhapsChange() }
        perhapsRead()
        switch random.below(7) {
        case 6: while let step = first(.durable), take(step) != nil {}
        case 0: deliver(steps: random.within(0...8), milestones: .max)
        case 1, 2: deliver(steps: Self.longestStretch, milestones: random.within(1...3))
        default: deliver(steps: Self.longestStretch, milestones: .max)
        }
        counts.reach(replay)
    }

    // MARK: Changes of members

    /// A few changes in a row, mostly without faults: an addition takes three epochs, which stretches alone would seldom finish.
    private mutating func changeMembers() {
        // This member, if there is one of that number, misses them all.
        let away = random.within(0...members)
        for _ in 0..<random.pick([0, 1, 1, 2, 2, 3, 4]) {
            calm(without: away)
            askForChange()
            for _ in 0..<random.within(1...3) {
                if random.oneIn(6) { stretch() } else { calm(without: away) }
            }
        }
    }

    /// A stretch in which everything arrives, but for one member. Machines join, and all send heartbeats.
    private mutating func calm(without away: Int) {
        chooseProcesses()
        joinMachines()
        for process in running.indices where process == away || replay.nodes[process]?.isReplaced == true {
            running[process] = false
        }
        let (decided, epoch) = (replay.decided.count, replay.epoch.number)
        scheduler.heal(running: running, lagging: replay.nodes.map { $0?.core.executor.slot ?? .max < decided })
        let live = running.indices.filter { running[$0] }
        for process in live { _ = take(Step(process, .heartbeat)) }
        deliver(steps: 3 * Self.longestStretch, milestones: .max)
        let hasSequencer = live.contains { replay.nodes[$0]?.core.election.role == .sequencer }
        if !hasSequencer, epoch == replay.epoch.number {
            attempt(.candidacy)
            deliver(steps: Self.longestStretch, milestones: .max)
        }
        counts.reach(replay)
    }

    private mutating func perhapsChange() {
        if random.oneIn(2) { joinMachines() }
        if random.oneIn(4) { askForChange() }
        if random.oneIn(4) { attempt(.heartbeat) }
    }
    private mutating func joinMachines() {
        for member in 0..<members where replay.allows(Step(member, .join)) {
            if random.oneIn(2) { scheduler.setAside(for: member) }
            running[member] = take(Step(member, .join)) != nil
        }
    }
    /// Mostly for a change that fits the members that the order has reached.
    private mutating func askForChange() {
        let (shape, isAny) = (replay.epoch.shape, random.oneIn(8))
        let kind = random.pick(RoleChange.Kind.allCases + [.addVoter, .remove, .remove, .quorums])
        let changes = RoleChange.all.filter {
            $0.kind == kind && (kind == .quorums || $0.number < members) && (isAny || $0.fits(shape))
        }
        if !changes.isEmpty { attempt(.change(random.pick(changes))) }
    }

    // MARK: Single steps

    /// A frozen process thaws for every other stretch, and now and then a disk stalls.
    private mutating func chooseProcesses() {
        running = replay.nodes.enumerated().map { $1?.isAbsent == false && ($0 < members || random.oneIn(2)) }
        isDiskStalled = running.map { _ in random.oneIn(32) }
    }

    private mutating func attempt(_ choice: Choice) {
        guard running.contains(true) else { return }
        let process = anyProcess()
        if take(Step(process, choice)) != nil, choice.restarts, random.oneIn(2) { scheduler.replayOld(to: process) }
    }

    /// Often the process that took the last turn, or one that orders.
    private mutating func anyProcess() -> Int {
        let all = running.indices.filter { running[$0] }
        let chosen = random.pick([[last], all.filter { replay.nodes[$0]?.core.election.role == .sequencer }, all, all])
        return random.pick(chosen.isEmpty || !running[chosen[0]] ? all : chosen)
    }

    /// Runs until nothing can happen, or for so many steps or milestones.
    private mutating func deliver(steps: Int, milestones: Int) {
        var (steps, milestones) = (steps, milestones)
        while steps > 0, milestones > 0, replay.finding == nil, replay.hasRoom, let step = next() {
            steps -= 1
            let decided = replay.decided.count
            if take(step) == true { milestones -= 1 }
            // Just after a decision the fewest processes know of it.
            if replay.decided.count > decided { perhapsRead() }
        }
    }

    /// A read arrives half of the time, mostly at a process that is behind.
    private mutating func perhapsRead() {
        guard replay.bounds.hasReads, random.oneIn(2) else { return }
        let all = running.indices.filter { running[$0] }
        let behind = all.filter { replay.nodes[$0]?.core.executor.slot ?? .max < replay.decided.count }
        _ = take(Step(random.pick(behind.isEmpty || random.oneIn(4) ? all : behind), .read))
    }

    /// Disks come first and timeouts last.
    private mutating func next() -> Step? {
        first(.durable) ?? scheduler.next(running: running) ?? first(.note) ?? first(.patience)
    }
    private func first(_ choice: Choice) -> Step? {
        running.indices.lazy.filter { running[$0] && !isDiskStalled[$0] }.map { Step($0, choice) }.first(
            where: replay.allows)
    }

    /// Returns whether the step brought its process to a milestone, or `nil` where it is not possible.
    private mutating func take(_ step: Step) -> Bool? {
        guard replay.finding == nil, replay.hasRoom, replay.allows(step),
            let before = replay.nodes[step.process].map(Milestone.init)
        else { return nil }
        do { try replay.take(step) } catch { return nil }
        guard let node = replay.nodes[step.process] else { return nil }
        scheduler.sent(by: step.process, node)
        let after = Milestone(node)
        counts.add(step, isFrozen: step.process >= members, from: before, to: after)
        last = step.process
        return after != before
    }
}

/// What a process has reached. Faults do most harm just after one of these changes.
struct Milestone: Equatable {
    let role: Role
    let votes: VoteRun
    let marks: Int
    let commitIndex: UInt64
    let epoch: UInt32
    let snapshotSlot: UInt64
    let isForgetful: Bool
    let isReplaced: Bool
    let reads: Int
    let readsBehind: Int

    init(_ node: Node) {
        role = node.core.election.role
        votes = node.core.reportedVotes
        marks = node.core.ownMarks().count
        commitIndex = node.core.learner.commitIndex
        epoch = node.core.epochs.current.epoch
        snapshotSlot = node.snapshotSlot
        isForgetful = node.isForgetful
        isReplaced = node.isReplaced
        reads = node.reader.served
        readsBehind = node.reader.servedBehind
    }
}
