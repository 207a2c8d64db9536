// `trireme explore`: every interleaving of a small configuration of the production core.
import ArgumentParser
import Trireme
import TriremeCLISupport
import TriremeCore
import TriremeExplorer
import TriremeTerminal

struct Explore: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: SimulatorAbstract.explore,
        discussion: """
            Messages are lost, repeated and reordered without bound, logs become durable record by record, and at any moment a \
            replica may take a ballot, seal a batch, or crash and start again, as often as you allow. In every state agreement, \
            possession and what promises require must hold. The exit code is 1 if some state breaks them; a shortest path to one is \
            printed, and the command that replays it. docs/internals/testing.md says what is and is not explored.

            With --walks or --seconds it takes random walks through the same model instead, with three to five replicas. They go \
            hundreds of steps deep. Each seed draws its own bounds, and consecutive seeds go through every combination of mechanisms.

            Examples:
              trireme explore --replicas 2 --quorums 2,1,2 --candidacies 2 --crashes 1 --batches 1
              trireme explore --replicas 3 --candidacies 1 --batches 1 --json
              trireme explore --grid 2x2 --candidacies 2 --ordering mixed --states 1000000
              trireme explore --seconds 600
              trireme explore --walks 1 --seed 4711
            """)

    @Option(help: ArgumentHelp("Replicas, 1 to 5 (default: 3, or as many as the quorums name).", valueName: "n"))
    var replicas: Int?
    @OptionGroup var quorums: QuorumOptions
    @Option(help: ArgumentHelp("Ballots that are taken, at most, whoever takes them.", valueName: "n"))
    var candidacies = 1
    @Option(help: ArgumentHelp("Crashes, each with a start after it.", valueName: "n"))
    var crashes = 0
    @Option(
        help: ArgumentHelp(
            "Crashes after which the disk is empty, each with a start and a readmission.", valueName: "n"))
    var losses = 0
    @Option(
        help: ArgumentHelp(
            "Times that a replica is asked for a new epoch: the next one moves, or takes part again if it has lost its disk.",
            valueName: "n"))
    var replacements = 0
    @Option(
        help: ArgumentHelp("Times that a replica is asked to refuse the next one's data directory.", valueName: "n"))
    var evictions = 0
    @Option(
        help: ArgumentHelp(
            "Processes that freeze while another machine joins in their place, and may thaw at any moment.",
            valueName: "n"))
    var freezes = 0
    @Option(help: ArgumentHelp("Snapshots that are taken; any replica that lags may install one.", valueName: "n"))
    var snapshots = 0
    @Option(help: ArgumentHelp("Batches that are sealed, at most, in whatever lane.", valueName: "n"))
    var batches = 1
    @Option(
        help: ArgumentHelp(
            "The kind of rounds: classic; fast, as origins propose them; mixed, which has both; due, which is fast with due times; rotating; or all.",
            valueName: "kind"))
    var ordering = "classic"
    @Option(help: ArgumentHelp("Members that each ballot names to decide in it; 0: none.", valueName: "n"))
    var announce = 0
    @Flag(help: "The sequencer passes votes on to the others, as where there are many members.")
    var gather = false

    @Flag(help: "Votes also travel without a status, as for lone batches.")
    var shortVotes: Bool = false
    @Flag(help: "Questions and their answers may be late too; otherwise they arrive at once.")
    var late = false
    @Flag(help: "With --replay: the path may have reads, as those of random walks do.")
    var reads = false
    @Flag(help: "With --replay: the path may change members, roles and quorums, as those of random walks do.")
    var changes = false
    @OptionGroup(title: "Random walks") var walks: WalkOptions
    @Option(help: ArgumentHelp("Begin where this path ends, in the words of a violation.", valueName: "path"))
    var after = ""
    @Option(help: ArgumentHelp("Stop after so many states (default: all).", valueName: "n"))
    var states: Int?
    @Option(help: ArgumentHelp("Follow one path, in the words of a violation, and tell it.", valueName: "path"))
    var replay: String?
    @Flag(help: "Print JSON.")
    var json = false
    @Flag(help: "With --walks or --replay: print only the steps, for the check against the specification.")
    var steps: Bool = false

    func validate() throws {
        if let states, states < 1 { throw ValidationError("--states is \(states); 1 or more are needed") }
        guard Bounds.Rounds(rawValue: ordering) != nil else {
            throw ValidationError("--ordering is \(ordering); classic, fast, mixed, due, rotating or all is needed")
        }
        guard replay == nil || after.isEmpty else {
            throw ValidationError("--replay follows a whole path: leave --after out")
        }
        if steps, json || walks.seconds != nil || !walks.areAsked && replay == nil {
            throw ValidationError(
                "--steps prints given paths: add --walks, --seed or --replay, and leave --seconds and --json out")
        }
        if walks.areAsked, replay != nil || !after.isEmpty || states != nil || hasBounds {
            throw ValidationError(
                "random walks draw their own bounds: give --walks, --seconds, --seed, --jobs and --json only, or leave those out"
            )
        }
        do { _ = try bounds() } catch let error as ValidationError { throw error } catch {
            throw ValidationError("\(error)")
        }
    }

    private var hasBounds: Bool {
        let counts = [
            candidacies - 1, batches - 1, crashes, losses, replacements, evictions, freezes, snapshots, announce,
        ]
        return counts.contains { $0 != 0 } || replicas != nil || !quorums.isEmpty || ordering != "classic" || gather
            || shortVotes
            || late
    }

    func run() throws {
        if walks.areAsked, steps { return walks.printSteps() }
        if walks.areAsked { throw ExitCode(walks.run(json: json)) }
        // Not in `validate`: that would hide a mistyped --walks.
        if walks.jobs != nil { throw ValidationError("--jobs is for random walks: add --walks or --seconds") }
        do {
            let bounds = try bounds()
            if let replay {
                if steps { return try PathSteps.write(replay, bounds) { print($0) } }
                throw ExitCode(try ExplorerCommand.replay(replay, bounds, write: { Terminal.say($0) }))
            }
            let explorer = Explorer(bounds)
            try explorer.begin(after: after)
            let exploration = explorer.run(limit: states ?? .max) { soFar in
                Terminal.complain("\(soFar.states) states, depth \(soFar.depth)")
            }
            if json {
                Terminal.say(exploration.json.text)
            } else {
                for line in ExplorerCommand.lines(exploration, bounds) { Terminal.say(line) }
            }
            if exploration.violation != nil { throw ExitCode(1) }
        } catch let code as ExitCode {
            throw code
        } catch {
            throw fail("explore", error)
        }
    }

    private func bounds() throws -> Bounds {
        let asked = try quorums.system()
        let members = replicas ?? asked?.namedMembers ?? 3
        guard (1...Bounds.mostMembers).contains(members) else {
            throw CLIError("\(members) replicas; 1 to \(Bounds.mostMembers) can be explored")
        }
        let system = asked ?? .sizes(Configuration.defaultQuorums(members: members))
        var bounds = try Bounds(
            quorums: try system.quorums(members: members, allowSingleCopy: true), candidacies: candidacies,
            crashes: crashes, batches: batches, rounds: Bounds.Rounds(rawValue: ordering) ?? .classic,
            announced: announce, losses: losses, replacements: replacements, snapshots: snapshots, freezes: freezes,
            evictions: evictions, isGathered: gather, isLate: late, hasReads: reads, hasChanges: changes,
            options: quorums.form)
        bounds.hasShortVotes = shortVotes
        return bounds
    }
}

extension Exploration {
    fileprivate var json: JSON {
        var members: KeyValuePairs<String, JSON> {
            [
                "states": .integer(states), "depth": .integer(depth), "steps": .integer(steps),
                "replicaStates": .integer(replicaStates), "turns": .integer(turns), "seconds": .number(seconds),
                "statesPerSecond": .integer(statesPerSecond), "complete": .bool(isComplete),
                "violation": violation.map { .string($0.sentence) } ?? .null,
                "path": .array(violation?.steps.map { .string($0) } ?? []),
                "replay": violation.map { .string($0.replay) } ?? .null,
            ]
        }
        return .members(members)
    }
}
