// Seeds of a mix, one after another: `seeds MIX FIRST COUNT [SKIPPED …]`. The seed stands on the last line before
// a process that ends in its midst; a violation is printed and ends it with 1. With --steps it prints only the runs' steps.
// `seeds walks FIRST COUNT` prints the steps of the explorer's walks.
// `seeds path BOUNDS PATH` prints the steps of one path, and `seeds story BOUNDS PATH` narrates it.
import Glibc
import TriremeCore
import TriremeExplorer
import TriremeSimulator

/// Written at once: what comes next may be the end.
func say(_ line: String) {
    (line + "\n").utf8CString.withUnsafeBytes { _ = write(STDOUT_FILENO, $0.baseAddress!, $0.count - 1) }
}

if CommandLine.arguments.count == 4, ["path", "story"].contains(CommandLine.arguments[1]) {
    do {
        let path: DirectedPath = try DirectedPath(bounds: CommandLine.arguments[2], path: CommandLine.arguments[3])
        if CommandLine.arguments[1] == "path" { try path.writeSteps(to: say) } else { try path.narrate(to: say) }
    } catch is QuorumError {
        // The core has refused to start, so the run has no steps.
    } catch {
        let line: String = "seeds: \(error)\n"
        _ = write(STDERR_FILENO, line, line.utf8.count)
        exit(64)
    }
    exit(0)
}
let numbers = CommandLine.arguments.dropFirst().compactMap { UInt64($0) }
if CommandLine.arguments.contains("walks"), numbers.count == 2 {
    for seed in numbers[0]..<numbers[0] + numbers[1] {
        PathSteps.writeWalk(seed: seed) { print($0) }
        fflush(nil)
    }
    exit(0)
}
guard numbers.count >= 2, let mix = CommandLine.arguments.dropFirst().first.flatMap(Mix.init) else {
    say("seeds: a mix, the first seed and a count are needed, then seeds to skip")
    exit(64)
}
let skipped = Set(numbers.dropFirst(2))
if CommandLine.arguments.contains("--steps") {
    // The last steps before a failed assertion matter most.
    for trap in [SIGILL, SIGTRAP, SIGSEGV] { signal(trap) { exit($0) } }
    for seed in numbers[0]..<numbers[0] + numbers[1] {
        _ = RunSteps.run(mix.scenario(seed: seed), of: mix, seed: seed, isJudged: false) { print($0) }
    }
    exit(0)
}
for seed in numbers[0]..<numbers[0] + numbers[1] where !skipped.contains(seed) {
    say("seed \(seed)")
    let run = mix.scenario(seed: seed).run(factory: EngineParticipant.maker())
    if let violation = run.violation {
        say("violation: \(violation.sentence)")
        exit(1)
    }
}
say("done")
