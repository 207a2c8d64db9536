// `trireme simulate --soak`: first the seeds that once failed, then new ones until the time is up, on all cores. What never
// happened is named, and fails a soak that was long enough.
import Dispatch
import Synchronization

package struct Soak: Sendable {
    package var seconds: Double
    /// The mixes that seeds are drawn from by turns.
    package var mixes: [Mix]
    package var firstSeed: UInt64
    package var jobs: Int
    /// The corpus to replay, and to which seeds that fail are added.
    package var corpus: String?
    /// From so many seeds of each mix on every situation must have happened: the rarest do in one of six hundred.
    package static let seedsForCoverage = 5_000
    private static let tellEvery = Duration.seconds(30)

    package init(seconds: Double, mixes: [Mix] = Mix.allCases, firstSeed: UInt64, jobs: Int, corpus: String? = nil) {
        self.seconds = seconds
        self.mixes = mixes
        self.firstSeed = firstSeed
        self.jobs = jobs
        self.corpus = corpus
    }

    /// Replays a corpus. Returns the summary; its violations are seeds that fail again.
    package static func replay(
        _ corpus: Corpus, jobs: Int, tell: (@Sendable (String) -> Void)? = nil
    ) -> SimulationSummary {
        SimulatorCommand.simulate(
            seeds: corpus.entries.count, firstSeed: 0, jobs: jobs, keepGoing: true,
            scenario: { corpus.entries[Int($0)].mix.scenario(seed: corpus.entries[Int($0)].seed) },
            tell: tell)
    }

    /// 0 where all promises held and, after enough seeds, every situation happened; else 1.
    package func run(write: @escaping @Sendable (String) -> Void) throws -> Int32 {
        var failed = false
        if let corpus {
            let known = try Corpus(file: corpus)
            let summary = Self.replay(known, jobs: jobs)
            write("corpus: \(summary.seeds) seeds that once failed, \(summary.violations.count) violations")
            for violation in summary.violations { write("\(violation)") }
            failed = !summary.violations.isEmpty
        }
        write(
            "soak: mix \(mixes.map(\.rawValue).joined(separator: ", ")), seeds from \(firstSeed) on, \(Int(seconds)) s, \(jobs) threads"
        )
        let summary = soak(write: write)
        for line in summary.lines { write(line) }
        let missing = summary.situations.missing(of: mixes)
        if !missing.isEmpty {
            let needed = Self.seedsForCoverage * mixes.count
            let isEnough = summary.seeds >= needed
            write(
                "never happened: " + missing.joined(separator: ", ")
                    + (isEnough ? "" : " (\(needed) seeds would have to show it)"))
            // One mix alone leaves some faults out.
            if isEnough, mixes == Mix.allCases { failed = true }
        }
        return failed || !summary.violations.isEmpty ? 1 : 0
    }

    private func soak(write: @escaping @Sendable (String) -> Void) -> SimulationSummary {
        let clock = ContinuousClock()
        let watch = Stopwatch()
        let begun = clock.now
        let end = begun + .seconds(seconds)
        let summary = Mutex((SimulationSummary(), begun, byMix: mixes.map { _ in SimulationSummary() }))
        let next = Atomic<UInt64>(0)
        DispatchQueue.concurrentPerform(iterations: max(1, jobs)) { _ in
            while clock.now < end {
                let turn = next.add(1, ordering: .relaxed).oldValue
                let (round, place) = turn.quotientAndRemainder(dividingBy: UInt64(mixes.count))
                let (seed, mix) = (firstSeed &+ round, mixes[Int(place)])
                let result = mix.scenario(seed: seed).run(factory: EngineParticipant.maker())
                summary.withLock { state in
                    state.0.add(result)
                    state.byMix[Int(place)].add(result)
                    if let violation = result.violation { found(violation, of: mix, write) }
                    guard clock.now - state.1 > Self.tellEvery else { return }
                    state.1 = clock.now
                    write(
                        "  \(Int((clock.now - begun).inSeconds)) of \(Int(seconds)) s: \(state.0.seeds) seeds, \(state.0.events) events, "
                            + "\(state.0.violations.count) violations")
                }
            }
        }
        for (mix, runs) in zip(mixes, summary.withLock { $0.byMix }) {
            let reasons = Excuse.allCases.compactMap { reason in
                runs.situations.excuses[reason].map { "; \(reason.rawValue) \($0)" }
            }
            write("\(mix): \(runs.situations.excusedRuns) of \(runs.seeds) runs excused" + reasons.joined())
        }
        var whole = summary.withLock { $0.0 }
        watch.read(into: &whole)
        return whole
    }
    private func found(_ violation: Violation, of mix: Mix, _ write: (String) -> Void) {
        write("\(violation)")
        guard let corpus else { return }
        let entry = Corpus.Entry(mix: mix, seed: violation.seed, why: violation.sentence)
        do { try Corpus.append(entry, to: corpus) } catch { write("\(corpus) cannot be written: \(error)") }
    }
}
