// One member whose links drop some datagrams for good, and the demand that the others go on.
import TriremeCore

package struct FaultyLinks: Sendable, CustomStringConvertible {
    package enum Rule: Sendable {
        case longer(than: Int)
        /// A batch stands for its fragments and for lone batches too, and a status for short votes.
        case kinds([DatagramKind])
        case share(percent: UInt64)
    }
    package enum Direction: CaseIterable, Sendable { case outgoing, incoming, both }

    private static var kinds: [DatagramKind] {
        [
            .batch, .batch, .batch, .status, .propose, .propose, .prepare, .promise, .repair, .entryRequest, .entries,
            .close, .turnOrder, .receipt, .clock,
        ]
    }
    private let rule: Rule
    private let direction: Direction
    /// Which member has them, counted from the sequencer on.
    private let place: Int

    package init(_ rule: Rule, _ direction: Direction, place: Int) {
        (self.rule, self.direction, self.place) = (rule, direction, place)
    }
    package init(seed: UInt64) {
        var random = CoreRandom(seed: mixed(0x7369_636B, seed))
        let rule: Rule =
            switch random.below(4) {
            case 0: .longer(than: random.pick([200, 400, 700, 1_200]))
            case 1: .share(percent: random.pick([30, 60, 90]))
            default: .kinds((0...random.below(3)).map { _ in random.pick(Self.kinds) })
            }
        self.init(rule, random.pick(Direction.allCases), place: random.pick([0, 0, 1, 2]))
    }
    package var description: String {
        "\(direction) links that drop \(rule)".replacing("TriremeCore.DatagramKind.", with: "")
    }

    private static func family(of kind: DatagramKind) -> DatagramKind {
        kind == .fragment || kind == .loneBatch ? .batch : kind == .shortVote ? .status : kind
    }

    /// Returns the member that has them from now on.
    @discardableResult package func begin(in world: World) -> Int {
        let members = world.members
        let faulty = members[((members.firstIndex { $0.role == .sequencer } ?? 0) + place) % members.count].replica
            .index
        var random = CoreRandom(seed: world.scenario.seed)
        world.trace.note(world.now, faulty, "has \(self)")
        world.wire.drops = { datagram, to in
            guard direction != .incoming && datagram.from.index == faulty || direction != .outgoing && to == faulty
            else { return false }
            return switch rule {
            case .longer(let bytes): datagram.message.count > bytes
            case .kinds(let kinds): kinds.contains(Self.family(of: datagram.kind))
            case .share(let percent): random.below(100) < percent
            }
        }
        return faulty
    }

    /// Call it for a cluster that works. All members keep submitting, and each command of the others has to be executed within four stuck
    /// timeouts. Those are ten election timeouts.
    @discardableResult package func judge(_ world: World) -> Int {
        world.outlivesItsEnd = true
        let scenario = world.scenario
        let slowest = min(1_024, world.nodes.map(\.clockRate).min() ?? 1_024)
        let stuck = scenario.timing.stuckNanoseconds * 1_024 / slowest + 8 * scenario.diskLatencyNanoseconds
        // Short stories shrink the core's timeouts, but not those of the packet transport and the ring.
        let hasOwnTimeouts =
            scenario.sendsPackets || world.nodes.indices.contains { world.report(of: $0)?.way == .ring }
        let bound = max(4 * stuck, hasOwnTimeouts ? 2_000_000_000 : 0)
        var waiting: [Int: (command: Int, since: UInt64)] = [:]
        func submit(for nanoseconds: UInt64, judging sound: MemberSet) {
            let end = world.now + nanoseconds
            while world.referee.violation == nil,
                world.now < end || sound.contains(where: { waiting[$0.index]?.since ?? end < end })
            {
                for node in world.members where !node.isWitness {
                    if let (command, since) = waiting[node.replica.index], !world.book.commands[command].isExecuted {
                        world.referee.demand(
                            !sound.contains(node.replica) || world.now - since <= bound,
                            "no progress: a command of replica \(node.replica) has waited \(bound / 1_000_000) ms, and only the member outside \(sound) has \(self)"
                        )
                    } else {
                        waiting[node.replica.index] = node.clients.map { ($0.offer(1).lowerBound, world.now) }
                        world.wake(node, after: 0)
                    }
                }
                world.run(until: world.now + stuck / 32)
            }
        }
        // A rotation needs some load first.
        submit(for: stuck / 2, judging: MemberSet())
        let faulty = begin(in: world)
        let sound = MemberSet(world.members.map(\.replica.index).filter { $0 != faulty })
        let quorums = world.epochs.newest.quorums
        guard quorums.isPhase1(sound), quorums.isClassic(sound) else { return faulty }
        // A long batch, where links drop by size.
        if !world.nodes[faulty].isWitness { _ = world.nodes[faulty].clients?.offer(scenario.workload.backlog / 2) }
        submit(for: 3 * stuck, judging: sound)
        return faulty
    }
}
