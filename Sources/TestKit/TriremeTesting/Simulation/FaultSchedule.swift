// Lets the chosen faults strike in the background, and repairs each after a while.
import TriremeCore
import TriremeSimulator

/// What may go wrong in the background of a simulation. The seed decides when, where and for how long. Each fault ends by itself.
public struct SimulatedFaults: OptionSet, Sendable {
    /// One bit for each fault.
    public let rawValue: UInt8
    /// Makes a set from its bits.
    public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// One member, the sequencer or all members crash and start again. Writes in flight may be lost or torn.
    public static let crash = SimulatedFaults(rawValue: 1)
    /// The network loses, duplicates, delays and reorders datagrams.
    public static let loss = SimulatedFaults(rawValue: 2)
    /// The network splits into two sides.
    public static let partition = SimulatedFaults(rawValue: 4)
    /// Members write snapshots. With ``crash`` they restore them, and with ``crash`` or ``partition`` they install each other's.
    public static let snapshot = SimulatedFaults(rawValue: 8)
    /// A member does not run for a while.
    public static let pause = SimulatedFaults(rawValue: 16)
    /// All of these.
    public static let all: SimulatedFaults = [.crash, .loss, .partition, .snapshot, .pause]
}

/// Faults follow the work and not the clock. So they hit commands in flight, and a short test meets them too.
final class FaultSchedule {
    private enum Repair {
        case start(Int)
        case links, partition
    }

    private let members: Members
    private let log: RunLog
    private var random: CoreRandom
    /// All but snapshots, which have a schedule of their own.
    private let kinds: [SimulatedFaults]
    /// How many batches are executed before the next fault, and before the next snapshot.
    private var strikeAfter = Int.max
    private var snapshotAfter = Int.max
    private var strikes = 0
    /// By the index of their events; `nil` for a strike.
    private var planned: [Repair?] = []
    private var isStopped = false

    init(_ faults: SimulatedFaults, members: Members, log: RunLog, random: CoreRandom) {
        self.members = members
        self.log = log
        self.random = random
        kinds = [.crash, .crash, .loss, .partition, .pause].filter { faults.contains($0) }
        if !kinds.isEmpty { strikeAfter = self.random.between(1, 6) }
        if faults.contains(.snapshot) { snapshotAfter = self.random.between(1, 6) }
    }

    /// - Parameter batches: how many the cluster has executed.
    func note(batches: Int) {
        guard !isStopped else { return }
        if batches >= strikeAfter {
            strikes += 1
            // Ever more rarely, so that a long test spends its time on commands.
            strikeAfter = batches + random.between(1, 6 + 3 * strikes)
            plan(nil, after: random.below(400_000))
        }
        if batches >= snapshotAfter {
            snapshotAfter = batches + random.between(1, 6 + batches / 8)
            for id in members.all where random.below(4) > 0 { members.askForSnapshot(id) }
        }
    }

    func take(_ event: WorldEvent) {
        guard !isStopped else { return }
        switch planned[Int(event.index)] {
        case nil: strike()
        case .start(let id): members.start(id)
        case .links:
            members.links = LinkConditions()
            log.note("the network loses nothing any more")
        case .partition:
            guard !members.side.isEmpty else { return }
            members.side = MemberSet()
            log.note("the partition ends")
        }
    }

    /// Repairs everything, and lets nothing strike any more.
    func stop() {
        isStopped = true
        (members.links, members.side) = (LinkConditions(), MemberSet())
        for id in members.all {
            members.pause(id, until: 0)
            members.start(id)
        }
    }

    private func strike() {
        let anyone = random.between(0, members.all.count - 1)
        let victim = random.below(3) == 0 ? members.sequencer ?? anyone : anyone
        // Some end within a few commands, and some outlast an election.
        let duration = random.below(random.pick([2_000_000, 10_000_000, 120_000_000]))
        switch random.pick(kinds) {
        case .crash:
            for id in random.below(8) == 0 ? Array(members.all) : [victim] where members[id] != nil {
                log.note("member \(id) crashes")
                members.crash(id)
                plan(.start(id), after: duration + random.below(1_000_000))
            }
        case .loss:
            var links = LinkConditions()
            links.lossPerMillion = UInt32(random.between(10_000, 300_000))
            links.duplicatePerMillion = UInt32(random.below(200_000))
            (links.spikePerMillion, links.spikeNanoseconds) = (UInt32(random.below(200_000)), 5_000_000)
            members.links = links
            log.note("the network loses \(links.lossPerMillion / 10_000) % of the datagrams")
            plan(.links, after: duration)
        case .partition where members.all.count > 1:
            let side = members.all.filter { $0 == victim || members.all.count > 3 && random.below(4) == 0 }
            members.side = MemberSet(side)
            log.note("a partition cuts off member \(side.map(String.init).joined(separator: " and "))")
            plan(.partition, after: duration)
        case .pause where members[victim] != nil:
            members.pause(victim, until: log.queue.now + duration)
            log.note("member \(victim) pauses for \(duration / 1_000) µs")
        default: break
        }
    }
    private func plan(_ repair: Repair?, after delay: UInt64) {
        log.queue.schedule(WorldEvent(.fault, at: log.queue.now + delay, index: UInt32(planned.count)))
        planned.append(repair)
    }
}
