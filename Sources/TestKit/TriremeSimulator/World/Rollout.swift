// Clusters in which replicas run programs of different versions, and are upgraded one by one (PROTOCOL §10).
import TriremeCore

/// What the program of one life speaks and executes, and what of it the operator lets it offer.
package struct Program: Equatable, Sendable {
    package var knows: Versions
    package var offers: Versions

    static func offering(_ versions: Versions) -> Program { Program(knows: versions, offers: versions) }
    /// Knows only the first version of the state machine.
    static let older = Program.offering(.base)
    static let newest = Program.offering(Versions(level: Versions.newestLevel, machine: 2))

}

extension Scenario {
    /// What runs at a replica's n-th start while there are faults. Most starts bring a newer program, some an older one.
    func program(_ replica: ReplicaID, incarnation: Int) -> Program {
        let release = release(replica, incarnation: incarnation)
        return release == .newest ? newestBuild(replica, incarnation: incarnation) : release
    }
    private func release(_ replica: ReplicaID, incarnation: Int) -> Program {
        if startsNewest || workload.sessions?.startsNewest ?? workload.reads?.startsNewest == true { return .newest }
        guard isUpgraded else { return .older }
        guard mix != .discordant else { return .newest }
        // In memory every restart forgets, so that nobody upgrades such a cluster.
        guard !isVolatile else { return seed % 2 == 0 || mix.changesMembers ? .newest : .older }
        guard !sendsPackets || seed % 4 == 1 else { return .newest }
        guard seed % 4 > 0 || incarnation > 1, ![.combined, .distant, .changing].contains(mix) || seed % 4 == 1 else {
            return .newest
        }
        var random = CoreRandom(seed: seed &* 0x5851_F42D &+ UInt64(replica.index) << 40 &+ UInt64(incarnation))
        switch random.below(4) + UInt64(incarnation / 2) {
        case 0, 1: return .older
        default: return random.below(16) == 0 ? Program(knows: Program.newest.knows, offers: .base) : .newest
        }
    }
}

extension World {
    /// The program of a replica's next life. Once the faults are over the upgrade is finished.
    func program(of node: Node) -> Program {
        let isFinished = scenario.isUpgraded && !scenario.isVolatile && (phase != .faults || node.needsNewest)
        return isFinished ? scenario.newest : scenario.program(node.replica, incarnation: node.incarnation)
    }
    func finishUpgrade(_ node: Node) {
        guard scenario.isUpgraded, !scenario.isVolatile, node.isUp, node.program != scenario.newest else { return }
        trace.note(queue.now, node.replica.index, "is upgraded")
        crash(node, .process, restartAfter: 1_000_000)
    }
    /// The program has met what it does not know, and has ended or does not start: the operator starts a newer one.
    func refusesVersions(_ node: Node, _ sentence: Sentence) {
        situations.refusedVersions += 1
        if sentence.cause == .noCompression { situations.refusedBuilds += 1 }
        node.needsNewest = true
        trace.note(queue.now, node.replica.index, "its release is too old: \(sentence.text)")
    }
}
