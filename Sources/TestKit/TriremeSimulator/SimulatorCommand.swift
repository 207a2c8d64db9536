// `trireme simulate`: many seeds, one summary, an exit code. The command line only parses and calls this.
import CTrireme
import Dispatch
import Synchronization
import TriremeCore

package struct SimulationSummary: Sendable {
    package var seeds = 0
    package var events = 0
    package var seconds = 0.0
    /// Processor time of all threads: what one core alone would have taken.
    package var processorSeconds = 0.0
    package var situations = Situations()
    package var violations: [Violation] = []
    package init() {}

    package mutating func add(_ run: RunResult) {
        seeds += 1
        events += run.events
        situations.add(run.situations)
        if let violation = run.violation { violations.append(violation) }
    }
    package var lines: [String] {
        func rate(_ seconds: Double) -> Int { seconds > 0 ? Int(Double(events) / seconds) : 0 }
        return [
            "\(seeds) seeds, \(events) events, \(rate(seconds)) events/s, \(rate(processorSeconds)) on one core, "
                + "\(violations.count) violations"
        ] + situations.lines
    }
}

/// Real time and processor time since it was made.
struct Stopwatch {
    private let begun = ContinuousClock.now
    private let worked = trm_process_cpu_nanoseconds()

    func read(into summary: inout SimulationSummary) {
        summary.seconds = (ContinuousClock.now - begun).inSeconds
        summary.processorSeconds = Double(trm_process_cpu_nanoseconds() - worked) / 1e9
    }
}

package enum SimulatorCommand {
    /// Runs `seeds` seeds from `firstSeed` on, on `jobs` threads, until the first violation unless `keepGoing`.
    package static func simulate(
        seeds: Int, firstSeed: UInt64, jobs: Int = 1, keepGoing: Bool = false,
        scenario: @escaping @Sendable (UInt64) -> Scenario = Scenario.standard(seed:),
        factory: @escaping ParticipantFactoryMaker = EngineParticipant.maker,
        each: @escaping @Sendable (RunResult) -> Void = { _ in }, tell: (@Sendable (String) -> Void)? = nil
    ) -> SimulationSummary {
        let progress = Progress("seeds", of: seeds, write: tell)
        let watch = Stopwatch()
        let summary = Mutex(SimulationSummary())
        let next = Atomic<Int>(0)
        DispatchQueue.concurrentPerform(iterations: max(1, jobs)) { _ in
            while true {
                let i = next.add(1, ordering: .relaxed).oldValue
                guard i < seeds else { return }
                let result = scenario(firstSeed + UInt64(i)).run(factory: factory())
                each(result)
                progress.step()
                let stop = summary.withLock {
                    $0.add(result)
                    return !keepGoing && !$0.violations.isEmpty
                }
                if stop { return }
            }
        }
        var whole = summary.withLock { $0 }
        watch.read(into: &whole)
        whole.violations.sort { $0.seed < $1.seed }
        return whole
    }

    /// The command: 0 where all promises held, 1 where one was broken. `write` prints one line; `tell` takes one now and then that says how
    /// far this is.
    package static func run(
        seeds: Int, firstSeed: UInt64, mix: Mix = .standard, under circumstance: Circumstance? = nil, trace: Bool,
        steps: Bool = false, hashes: Bool = false, jobs: Int = 1, keepGoing: Bool = false,
        transferEngines: TransferShardMaker? = nil,
        factory: @escaping ParticipantFactoryMaker = EngineParticipant.maker, write: @escaping (String) -> Void,
        tell: (@Sendable (String) -> Void)? = nil
    ) -> Int32 {
        let scenario: @Sendable (UInt64) -> Scenario = { seed in
            var scenario = circumstance.map { mix.scenario(seed: seed, under: $0) } ?? mix.scenario(seed: seed)
            scenario.transferEngines = transferEngines
            return scenario
        }
        if steps {
            let violations = (0..<UInt64(seeds)).compactMap { offset in
                var lines: [String] = []
                defer { write(lines.joined(separator: "\n")) }
                return RunSteps.run(scenario(firstSeed + offset), of: mix, seed: firstSeed + offset) {
                    lines.append($0)
                }
                .violation
            }
            for violation in violations { tell?("\(violation)") }
            return violations.isEmpty ? 0 : 1
        }
        if trace {
            var summary = SimulationSummary()
            let result = scenario(firstSeed).run(trace: Trace(sink: write), factory: factory())
            summary.add(result)
            if hashes { write(result.hashLine) }
            for line in summary.lines { write(line) }
            for violation in summary.violations { write("\(violation)") }
            return summary.violations.isEmpty ? 0 : 1
        }
        let results = Mutex<[RunResult]>([])
        let summary = simulate(
            seeds: seeds, firstSeed: firstSeed, jobs: jobs, keepGoing: keepGoing, scenario: scenario,
            factory: factory, each: { result in if hashes { results.withLock { $0.append(result) } } },
            tell: tell)
        for result in results.withLock({ $0 }).sorted(by: { $0.seed < $1.seed }) { write(result.hashLine) }
        for line in summary.lines { write(line) }
        for violation in summary.violations.prefix(20) { write("\(violation)") }
        return summary.violations.isEmpty ? 0 : 1
    }
}
