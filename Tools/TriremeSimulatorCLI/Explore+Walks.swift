// `trireme explore --walks`: the options and the output of random walks.
import ArgumentParser
import CTrireme
import TriremeConfiguration
import TriremeExplorer
import TriremeRuntime
import TriremeTerminal

struct WalkOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Take so many random walks.", valueName: "n"))
    var walks: Int?
    @Option(help: ArgumentHelp("Take random walks for so long.", valueName: "seconds"))
    var seconds: Int?
    @Option(
        help: ArgumentHelp("The seed of the first walk (default: 1). Alone, it takes that one walk.", valueName: "seed")
    )
    var seed: UInt64?
    @Option(help: ArgumentHelp("Threads (default: one for each CPU).", valueName: "n"))
    var jobs: Int?

    var areAsked: Bool { walks != nil || seconds != nil || seed != nil }

    func validate() throws {
        if let walks, walks < 1 { throw ValidationError("--walks is \(walks); 1 or more are needed") }
        if let seconds, seconds < 1 { throw ValidationError("--seconds is \(seconds); 1 or more are needed") }
        if let jobs, !(1...256).contains(jobs) { throw ValidationError("--jobs is \(jobs); 1 to 256 are possible") }
    }

    func printSteps() {
        for walk in 0..<UInt64(walks ?? 1) { PathSteps.writeWalk(seed: (seed ?? 1) &+ walk) { print($0) } }
    }

    /// Returns the exit code: 1 where a walk found a violation.
    func run(json: Bool) -> Int32 {
        let search = WalkSearch.run(
            firstSeed: seed ?? 1, walks: walks ?? (seconds == nil ? 1 : .max),
            seconds: seconds.map(Double.init) ?? .infinity,
            jobs: jobs ?? min(Int(trm_cpu_count()), ContainerLimits.here.processors ?? .max)
        ) { Terminal.complain("\($0.walks) walks, \($0.steps) steps") }
        for line in json ? [search.json.text] : search.lines { Terminal.say(line) }
        return search.finding == nil ? 0 : 1
    }
}

extension WalkSearch {
    fileprivate var json: JSON {
        .members([
            "walks": .integer(counts.walks), "steps": .integer(counts.steps), "depth": .integer(counts.depth),
            "seconds": .number(seconds), "seed": finding.map { .string("\($0.seed)") } ?? .null,
            "violation": finding.map { .string($0.violation.sentence) } ?? .null,
            "path": .array(finding?.violation.steps.map { .string($0) } ?? []),
            "replay": finding.map { .string($0.violation.replay) } ?? .null,
            "arguments": finding.map { .string(ExplorerCommand.arguments($0.bounds)) } ?? .null,
        ])
    }
}
