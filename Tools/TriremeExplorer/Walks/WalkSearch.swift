// `trireme explore --walks`: random walks of consecutive seeds on several threads, until one finds a violation.
import Dispatch
import Synchronization

package struct WalkSearch: Sendable {
    package struct Finding: Sendable {
        package let seed: UInt64
        package let bounds: Bounds
        package let violation: Exploration.Violation
    }
    package private(set) var counts = WalkCounts()
    package private(set) var seconds = 0.0
    /// That of the lowest seed, where several threads found one.
    package private(set) var finding: Finding?

    /// Takes `walks` seeds from `firstSeed` on, and starts no walk after `seconds`.
    ///
    /// - Parameter progress: gets the counts every 30 seconds.
    package static func run(
        firstSeed: UInt64, walks: Int = .max, seconds: Double = .infinity, jobs: Int = 1,
        progress: @Sendable (WalkCounts) -> Void = { _ in }
    ) -> WalkSearch {
        let begun = ContinuousClock.now
        let shared = Mutex((search: WalkSearch(), started: 0, toldAt: 0.0))
        DispatchQueue.concurrentPerform(iterations: jobs) { _ in
            while true {
                let elapsed = (ContinuousClock.now - begun) / .seconds(1)
                let seed: UInt64? = shared.withLock { state in
                    state.search.seconds = elapsed
                    guard state.started < walks, elapsed < seconds, state.search.finding == nil else { return nil }
                    if elapsed - state.toldAt >= 30 {
                        state.toldAt = elapsed
                        progress(state.search.counts)
                    }
                    state.started += 1
                    return firstSeed &+ UInt64(state.started - 1)
                }
                guard let seed else { return }
                let result = WalkSearch(seed: seed)
                shared.withLock { $0.search.add(result) }
            }
        }
        return shared.withLock { $0.search }
    }

    private init() {}
    private init(seed: UInt64) {
        var walk = Walk(seed: seed)
        walk.run()
        counts = walk.counts
        guard let sentence = walk.replay.finding else { return }
        let told = walk.replay.following(walk.replay.shortened().path, narrates: true)
        let unrepeated = "\(sentence); the replay does not show it, so a saved state lacks a property of the core"
        let violation = Exploration.Violation(
            sentence: told.finding ?? unrepeated, steps: told.lines, replay: told.words)
        finding = Finding(seed: seed, bounds: told.bounds, violation: violation)
    }
    private mutating func add(_ other: WalkSearch) {
        counts.add(other.counts)
        if let found = other.finding, found.seed <= finding?.seed ?? .max { finding = found }
    }

    /// What was found, in lines; the last one says whether everything held.
    package var lines: [String] {
        let combinations = Mechanism.combinations
        let head = [
            "\(counts.walks) walks, \(min(counts.walks, combinations)) of \(combinations) combinations, \(counts.steps) steps, "
                + "longest path \(counts.depth); \(Int(seconds)) s",
            "met: slots \(counts.slots), new epochs \(counts.epochs), readmissions \(counts.readmissions), snapshots installed "
                + "\(counts.installs), turns after a thaw \(counts.thawedTurns), ended as replaced \(counts.replaced), "
                + "reads \(counts.reads), of them behind at first \(counts.readsBehind)",
            "changed: members added \(counts.added), of them under a used number \(counts.reusedNumbers), promoted "
                + "\(counts.promoted), of them witnesses \(counts.promotedWitnesses), demoted \(counts.demoted), removed "
                + "\(counts.removed), other quorums \(counts.otherQuorums)",
        ]
        guard let finding else { return head + ["no violation"] }
        return head + ["seed \(finding.seed), without the steps that do not matter:"]
            + ExplorerCommand.lines(finding.violation, finding.bounds)
    }
}

extension Replay {
    /// A new replay of these steps, up to its first finding. It leaves out those that are not possible.
    fileprivate func following(_ steps: some Sequence<Step>, narrates: Bool) -> Replay {
        let replay = Replay(bounds, vocabulary, narrates: narrates)
        for step in steps where replay.finding == nil { try? replay.take(step) }
        return replay
    }

    /// A replay of fewer steps that still has a finding. Runs of steps are left out, first long ones and then single ones.
    fileprivate func shortened() -> Replay {
        var best = self
        var length = path.count / 2
        while length > 0 {
            var first = 0
            while first < best.path.count {
                let trial = following(best.path[..<first] + best.path.dropFirst(first + length), narrates: false)
                if trial.finding != nil { best = trial } else { first += length }
            }
            length /= 2
        }
        return best
    }
}
