// The distant mix: long round trips, slow disks, machines that pause, and links that fail one way. Progress is due within a bound that
// follows from them.
import TriremeCore

/// Where the replicas are, and what their machines are like, for the whole run.
package struct Geography: Sendable {
    /// The round trip between any two replicas, in nanoseconds.
    package var roundTrips: [[UInt64]]
    /// The longest write of each replica's disk, in nanoseconds.
    package var diskWrites: [UInt64]
    /// A link that carries nothing in this direction.
    package var brokenLink: (from: Int, to: Int)?

    /// Replicas of one site are next to each other.
    package init(sites: [Int], siteRoundTrips: [[UInt64]], diskWrites: [UInt64]) {
        roundTrips = sites.map { from in sites.map { siteRoundTrips[from][$0] } }
        self.diskWrites = diskWrites
    }

    /// The time in which a quorum has to replace a dead sequencer and execute new commands, whatever went wrong before. An election takes
    /// three round trips and three durable writes, each of which may wait for another one. Half of the time is for one election that fails,
    /// and for what members fetch.
    var progressBound: UInt64 {
        3_000_000_000 + 24 * (roundTrips.joined().max() ?? 0) + 24 * (diskWrites.max() ?? 0)
    }
}

extension Scenario {
    /// The run that a seed of the distant mix stands for.
    package static func distant(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: seed &* 0xE703_7ED1 &+ 0xD157)
        let members = random.pick([3, 3, 5])
        guard let quorums = try? Quorums.standard(members: members) else {
            preconditionFailure("the usual quorums are refused")
        }
        var s = Scenario(seed: seed, quorums: quorums)
        s.mix = .distant
        let geography = drawGeography(members: members, &random)
        s.geography = geography
        // About as long as one decision.
        let step = 10_000_000 + (geography.roundTrips.joined().max() ?? 0) + (geography.diskWrites.max() ?? 0)
        s.faults =
            [.oneWay, .isolation, .crash, .pause, .handOver].filter { _ in random.below(2) == 0 } + [.crashSequencer]
        s.faultIntervalNanoseconds = random.pick([2, 5]) * step
        s.healAtNanoseconds = 300_000_000 + 12 * step
        s.settleNanoseconds = 1
        s.progressBoundNanoseconds = geography.progressBound
        s.finalCommands = 6
        s.workload.intervalNanoseconds = step / random.pick([1, 4, 16])
        s.workload.backlog = 16
        s.links.lossPerMillion = random.pick([0, 0, 1_000, 20_000])
        // A snapshot on such disks would take longer than any election.
        (s.segments, s.segmentBytes) = (16, 1 << 20)
        s.timing.learnNanoseconds = random.pick([100_000_000, 3_000_000_000])
        s.timing.probeNanoseconds = random.pick([25_000_000, 250_000_000])
        s.sequencerPolicy = random.pick([.anywhere, .follow, .among(MemberSet([members - 1]))])
        if random.below(4) == 0 { s.orderings = (0..<members).map { _ in random.pick([.fast, .adaptive, .classic]) } }
        s.drawRotation()
        return s
    }

    /// A read may need a whole decision. A replica whose timeout is shorter refuses every such read, as it was told to.
    mutating func fitRefusals(toRoundTrip roundTrip: UInt64) {
        if refuseAfterNanoseconds > 0 { refuseAfterNanoseconds = max(refuseAfterNanoseconds, 6 * roundTrip) }
    }

    private static func drawGeography(members: Int, _ random: inout CoreRandom) -> Geography {
        let farthest: UInt64 = random.pick([0, 20_000_000, 150_000_000, 400_000_000])
        var trips = [[UInt64]](repeating: [UInt64](repeating: 0, count: members), count: members)
        for from in 0..<members {
            for to in 0..<from {
                trips[from][to] = farthest / 2 + random.below(farthest / 2 + 1)
                trips[to][from] = trips[from][to]
            }
        }
        let slowest: UInt64 = random.pick([200_000, 10_000_000, 120_000_000, 1_000_000_000])
        var geography = Geography(
            sites: (0..<members).map { _ in Int(random.below(UInt64(members))) }, siteRoundTrips: trips,
            diskWrites: (0..<members).map { _ in random.below(3) == 0 ? 200_000 : slowest })
        // Of three, the two that outlive the sequencer need their link.
        if members > 3, random.below(2) == 0 {
            let from = Int(random.below(UInt64(members)))
            geography.brokenLink = (from, (from + random.between(1, members - 1)) % members)
        }
        return geography
    }
}

extension World {
    func lay(_ geography: Geography) {
        wire.distances = geography.roundTrips.joined().map { $0 / 2 }
        for node in nodes { node.image.longestWriteNanoseconds = geography.diskWrites[node.replica.index] }
        if let (from, to) = geography.brokenLink { wire.missing[from * nodes.count + to] = true }
    }

    /// What happens beside the faults: one machine or all of them pause, or a replica ends in good order.
    func disturbMachines() {
        let (node, length) = (random.pick(nodes), random.below(300_000_000))
        switch random.below(6) {
        case 0: pauseMachine(node.replica.index, for: length)
        case 1: for index in nodes.indices { pauseMachine(index, for: length) }
        case 2: retire(node.replica.index)
        case 3: end(node.replica.index, restartAfter: downTime())
        default: break
        }
    }

    /// All but the sequencer, whose machine stays off while they are asked for progress.
    var survivors: MemberSet {
        var survivors = MemberSet.first(nodes.count)
        survivors.remove(ReplicaID(sequencer ?? 0))
        return survivors
    }

    // MARK: For tests, too

    /// The replica that orders in the highest ballot.
    package var sequencer: Int? {
        nodes.filter { $0.role == .sequencer && $0.isUp }.max { $0.promise < $1.promise }?.replica.index
    }
    /// A machine's process and its disk do nothing for a while.
    package func pauseMachine(_ replica: Int, for nanoseconds: UInt64) {
        trace.note(queue.now, replica, "pauses for \(nanoseconds / 1_000) µs")
        nodes[replica].pausedUntil = queue.now + nanoseconds
        nodes[replica].image.stalledUntil = queue.now + nanoseconds
    }
    /// A replica is told that it will end soon.
    package func retire(_ replica: Int) {
        nodes[replica].participant?.retire()
        wake(nodes[replica], after: 0)
    }
    /// A replica says that it ends, and does.
    package func end(_ replica: Int, restartAfter: UInt64) {
        nodes[replica].participant?.sayLastStatus()
        crash(nodes[replica], .process, restartAfter: restartAfter)
    }
    package func setLink(from: Int, to: Int, open: Bool) { wire.setLink(from: from, to: to, open: open) }
    /// From now on only its control messages arrive.
    package func swallowBatches(of replica: Int) {
        wire.pathTrouble = PathTrouble(kind: .lane(ReplicaID(replica)), everyNanoseconds: .max, lastsNanoseconds: .max)
    }
    package func slowDisk(of replica: Int, to nanoseconds: UInt64) {
        nodes[replica].image.longestWriteNanoseconds = nanoseconds
    }
    /// Of all lives so far.
    package var fastCounts: FastCounts {
        var counts = situations.fast
        for node in nodes { counts.add(node.participant?.fastCounts ?? FastCounts()) }
        return counts
    }
    /// A replica's process ends without a word.
    package func kill(_ replica: Int, restartAfter: UInt64) {
        crash(nodes[replica], .process, restartAfter: restartAfter)
    }
    /// Terms that have begun so far.
    package var elections: Int { situations.elections }
}
