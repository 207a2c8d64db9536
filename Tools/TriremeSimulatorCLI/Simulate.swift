// `trireme simulate`: the production engine under virtual time, with faults, seed by seed.
import ArgumentParser
import CTrireme
import TriremeCLISupport
import TriremeRuntime
import TriremeSimulator
import TriremeTerminal
import TriremeTesting

struct Simulate: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: SimulatorAbstract.simulate,
        discussion: """
            Each seed is one story of loss, partitions, crashes and torn writes, the same every time. After it the checkers say \
            whether every slot has one entry, all replicas executed the same, nothing acknowledged is lost, what clients saw is \
            linearizable, and the cluster went on after healing. The exit code is 0 only if all held; a seed that failed is printed \
            with the command that replays it.

            The standard mix has the common sizes and faults. The wide mix has one to seven replicas with every counting quorum \
            system, failing, full and stalled disks, clocks that jump, flipped bits, old datagrams, and quorums that heal first. The \
            mixed mix has runs of both, with fast and classic rounds and with quorums of every form. The announced mix has large Q1, \
            and rounds that name who decides in them. In the partitioned mix each replica executes with several workers, whose steps \
            are drawn. In the returning mix disks are replaced by empty ones, and their replicas take part again. The combined mix \
            has all of the protocol's mechanisms in each run, and processes that thaw beside a successor. The distant mix has long \
            round trips and slow disks, and demands a failover within a bound that follows from them. The discordant mix has a wrong \
            clock that jumps, long stops, and a replica whose state changes by itself. In the retrying mix clients with sessions retry \
            at other replicas, and use deadlines, timers and large commands. In the encrypted mix keys are switched on and \
            rotated, while an intruder replays, changes and forges datagrams. In the compressed mix batches are compressed, and some \
            builds lack LZ4. In the changing mix voters, learners and witnesses come and go, and quorums change. \
            In the resting mix commands are rare, and replicas rest between them. In the sharded mix subscribers merge the events \
            of several shards, whose clocks differ and step. In the transfers mix transactions run between shards whose ranges move.

            Some runs of the wide, the mixed and the announced mix have a fault profile that lasts: settings that change between starts, a disk that stays full \
            for twenty restarts, another cluster with the same clusterID, and so on. With --circumstance every run has it.

            Examples:
              trireme simulate --seeds 1000
              trireme simulate --seeds 1000 --mix wide
              trireme simulate --seeds 100 --mix wide --circumstance manyLives
              trireme simulate --seed 4711 --trace
              trireme simulate --crash-points
              trireme simulate --link-sets
              trireme simulate --delays
              trireme simulate --soak 3600 --corpus Tests/TriremeSimulatorTests/Corpus.txt
            """)

    @Option(help: ArgumentHelp("How many seeds (default: 1000, or 1 with --seed).", valueName: "n"))
    var seeds: Int?
    @Option(help: ArgumentHelp("The first seed.", valueName: "seed"))
    var seed: UInt64?
    @Option(
        help: ArgumentHelp(
            "What runs are drawn from: \(Self.mixNames) (default: standard; --soak: all in turn).",
            valueName: "mix"))
    var mix: String?
    @Option(
        help: ArgumentHelp(
            "Give every run this fault profile: \(Circumstance.allCases.map(\.rawValue).joined(separator: ", ")).",
            valueName: "name"))
    var circumstance: String?
    @Flag(
        help:
            "In the transfers mix, let a list stand for each shard's engines. That is much faster, and --soak does so.")
    var lists = false
    @Flag(help: "Print what happens in the first seed, event by event.")
    var trace = false
    @Flag(help: "Print each step of the ordering protocol, for the checker that holds runs against the specification.")
    var steps: Bool = false
    @Flag(help: "Print a hash of each run: equal as long as the engine does the same in it.")
    var hashes = false
    @Option(help: ArgumentHelp("Threads (default: one for each CPU).", valueName: "n"))
    var jobs: Int?
    @Flag(help: "Go on after a seed that failed.")
    var keepGoing = false
    @Flag(help: "Crash a small run at every I/O boundary, with everything that may be left of the writes in flight.")
    var crashPoints = false
    @Flag(help: "Cut clusters to all 64 directed link sets of three replicas, and to samples of five and seven.")
    var linkSets = false
    @Flag(help: "Count the one-way delays of a command from each origin, per quorum system and kind of round.")
    var delays = false
    @Flag(help: "Measure the throughput on simulated switches of 10 and 100 Gbit/s.")
    var switches: Bool = false
    @Flag(help: "Run the registers instead, through crashes, lost disks, lost messages and changes of their keepers.")
    var registers: Bool = false
    @Flag(help: "Run members that need not trust each other instead, with twins and other liars among them.")
    var byzantine: Bool = false
    @Option(help: ArgumentHelp("With --crash-points: try every n-th boundary (default: 1).", valueName: "n"))
    var every = 1
    @Option(help: ArgumentHelp("Run new seeds for so long, then say which situations were met.", valueName: "seconds"))
    var soak: Double?
    @Option(help: ArgumentHelp("Seeds that once failed: replayed; a soak adds to it.", valueName: "file"))
    var corpus: String?

    private static let mixNames: String = Mix.allCases.map(\.rawValue).joined(separator: ", ") + ", or all"
    private var mixes: [Mix]? { mix.map { name in Mix.allCases.filter { name == "all" || name == $0.rawValue } } }

    func validate() throws {
        if let seeds, seeds < 1 { throw ValidationError("--seeds is \(seeds); 1 or more are needed") }
        if let jobs, !(1...256).contains(jobs) { throw ValidationError("--jobs is \(jobs); 1 to 256 are possible") }
        if let mix, mixes == [] { throw ValidationError("--mix is \(mix); it is one of \(Self.mixNames)") }
        if let circumstance, Circumstance(rawValue: circumstance) == nil {
            throw ValidationError(
                "--circumstance is \(circumstance); it is one of "
                    + Circumstance.allCases.map(\.rawValue).joined(separator: ", "))
        }
        if circumstance != nil, !["wide", "mixed", "announced"].contains(mix ?? "standard") {
            throw ValidationError(
                "--circumstance needs --mix wide, mixed or announced: the other mixes have none")
        }
        if every < 1 { throw ValidationError("--every is \(every); 1 or more is needed") }
        if let soak, soak <= 0 { throw ValidationError("--soak is \(soak) seconds; more than 0 are needed") }
    }

    /// Progress is for people: what a script reads stays as it is.
    private static let tell: @Sendable (String) -> Void = { Terminal.complain($0) }

    private var threads: Int { jobs ?? min(Int(trm_cpu_count()), ContainerLimits.here.processors ?? .max) }

    func run() throws {
        if crashPoints { throw ExitCode(searchCrashPoints()) }
        if delays || switches {
            for line in delays ? MessageDelays.lines() : try SwitchTrial.lines() { Terminal.say(line) }
            return
        }
        if linkSets { throw ExitCode(searchLinkSets()) }
        if registers { throw ExitCode(runRegisters()) }
        if byzantine {
            let count = seeds ?? (seed == nil ? 1_000 : 1)
            throw ExitCode(
                ByzantineSeeds.run(first: seed ?? 1, count: count, jobs: threads, trace: trace, keepGoing: keepGoing))
        }
        if let soak { throw ExitCode(try runSoak(seconds: soak)) }
        if let corpus { throw ExitCode(try replay(corpus)) }
        var code: Int32 = 0
        for each in mixes ?? [.standard] where code == 0 || keepGoing {
            if mix == "all", !steps { Terminal.say("mix \(each.rawValue)") }
            code |= SimulatorCommand.run(
                seeds: seeds ?? (seed == nil ? 1_000 : 1), firstSeed: seed ?? 1, mix: each,
                under: circumstance.flatMap(Circumstance.init), trace: trace, steps: steps, hashes: hashes,
                jobs: threads,
                keepGoing: keepGoing, transferEngines: lists ? nil : EngineShard.maker, write: { Terminal.say($0) },
                tell: Self.tell)
        }
        throw ExitCode(code)
    }

    private func searchCrashPoints() -> Int32 {
        var code: Int32 = 0
        for members in [1, 3] {
            let counts = CrashPoints.run(
                members: members, seed: seed ?? 1, every: every, jobs: threads, tell: Self.tell)
            Terminal.say("n = \(members)")
            for line in counts.lines + counts.violations.prefix(20) { Terminal.say(line) }
            if !counts.violations.isEmpty { code = 1 }
        }
        return code
    }

    private func runRegisters() -> Int32 {
        var (calls, sweeps) = (0, 0)
        for number in 0..<UInt64(seeds ?? (seed == nil ? 1_000 : 1)) {
            let each = (seed ?? 1) &+ number
            let run = RegisterRun(seed: each)
            if let violation = run.violation {
                Terminal.say("trireme simulate --registers --seed \(each): \(violation)")
                return 1
            }
            (calls, sweeps) = (calls + run.answeredCalls, sweeps + run.finishedSweeps)
        }
        Terminal.say("\(calls) answered calls are linearizable, through \(sweeps) changes of keepers")
        return 0
    }

    private func searchLinkSets() -> Int32 {
        var code: Int32 = 0
        for (members, samples, seeds) in [(3, 64, UInt64(3)), (5, 96, 1), (7, 48, 1)] {
            let counts = LinkSets.run(members: members, samples: samples, seeds: seeds, jobs: threads, tell: Self.tell)
            for line in counts.lines(members: members) + counts.violations.prefix(20) { Terminal.say(line) }
            if !counts.violations.isEmpty { code = 1 }
        }
        return code
    }

    private func runSoak(seconds: Double) throws -> Int32 {
        let soak = Soak(
            seconds: seconds, mixes: mixes ?? Mix.allCases,
            firstSeed: seed ?? UInt64(UInt32.random(in: 1 ... .max)),
            jobs: threads, corpus: corpus)
        return try soak.run(write: { Terminal.say($0) })
    }

    private func replay(_ file: String) throws -> Int32 {
        let summary = Soak.replay(try Corpus(file: file), jobs: threads, tell: Self.tell)
        for line in summary.lines { Terminal.say(line) }
        for violation in summary.violations { Terminal.say("\(violation)") }
        return summary.violations.isEmpty ? 0 : 1
    }
}
