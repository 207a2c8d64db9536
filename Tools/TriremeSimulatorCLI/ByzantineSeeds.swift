// `trireme simulate --byzantine`: runs seeds side by side, and says what they have met.
import Dispatch
import Synchronization
import TriremeByzantineSimulator
import TriremeTerminal

enum ByzantineSeeds {
    /// Returns the exit code.
    static func run(first: UInt64, count: Int, jobs: Int, trace: Bool, keepGoing: Bool) -> Int32 {
        let tally = Mutex((taken: 0, violations: 0, counts: ByzantineRun.Counts()))
        DispatchQueue.concurrentPerform(iterations: jobs) { _ in
            while let number = tally.withLock({ tally -> Int? in
                guard tally.taken < count, tally.violations == 0 || keepGoing else { return nil }
                tally.taken += 1
                return tally.taken - 1
            }) {
                let seed = first &+ UInt64(number)
                let run = ByzantineRun(
                    ByzantineScenario(seed: seed), trace: trace && number == 0 ? { Terminal.say($0) } : nil)
                tally.withLock { tally in
                    tally.counts.add(run.counts)
                    guard let violation = run.violation else { return }
                    tally.violations += 1
                    Terminal.say("trireme simulate --byzantine --seed \(seed): \(violation)")
                }
            }
        }
        let (seeds, violations, counts) = tally.withLock { $0 }
        Terminal.say(
            "\(seeds) seeds, \(violations) violations; they met \(counts.slots) slots, \(counts.views) changes of view, \(counts.crashes) crashes, "
                + "\(counts.lostDisks) lost disks, \(counts.fetchedSnapshots) fetched snapshots, \(counts.divergences) differing states, "
                + "\(counts.provenLiars) proven liars")
        return violations == 0 ? 0 : 1
    }
}
