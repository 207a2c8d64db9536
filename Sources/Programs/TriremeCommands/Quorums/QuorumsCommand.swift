// `trireme quorums`: whether a quorum system is safe, what it buys, and what else there is.
import ArgumentParser
import Trireme
import TriremeCLISupport
import TriremeCore
import TriremeTerminal

struct QuorumsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "quorums",
        abstract: "Check a quorum system exactly, and say what it buys.",
        discussion: """
            An unsafe one is refused with the sets that do not meet, and the exit code is 1. Of a safe one: its minimal quorums, \
            the load of each replica, the failures that it survives, the delays of a command, its availability, and the same of \
            the usual alternatives. docs/concepts/quorums.md explains the forms.

            Examples:
              trireme quorums cluster.json
              trireme quorums --replicas 10 --quorums 8,3,7
              trireme quorums --grid 3x4 --failure-rate 0.001
              trireme quorums --groups 4x3:2 --json
              trireme quorums --replicas 5 --quorums 4,2,4 --announce 2
            """)

    @Argument(help: ArgumentHelp("A cluster file; its quorums, or the default ones.", valueName: "config"))
    var config: String?
    @OptionGroup var shard: ShardOption
    @Option(help: ArgumentHelp("Replicas, 1 to 15 (default: 3, or as many as the quorums name).", valueName: "n"))
    var replicas: Int?
    @OptionGroup var quorums: QuorumOptions
    @Option(
        help: ArgumentHelp(
            "Members that a sequencer names to decide in its round: what electing survives then. 0: any Q2 decides.",
            valueName: "n"))
    var announce = 0
    @Flag(help: "Let one replica's disk be the only copy of an acknowledged command.")
    var allowSingleCopy = false
    @Option(help: ArgumentHelp("Part of the time that each replica is down.", valueName: "0...1"))
    var failureRate = 0.01
    @Flag(help: "Print JSON.")
    var json = false
    @Flag(help: "Print only the comparison, as a Markdown table.")
    var table = false

    func validate() throws {
        guard failureRate >= 0, failureRate <= 1 else {
            throw ValidationError("--failure-rate is \(failureRate); it must be in 0 ... 1, such as 0.01")
        }
        guard config == nil || (replicas == nil && quorums.isEmpty && !allowSingleCopy && announce == 0) else {
            throw ValidationError(
                "a cluster file already names its members and quorums: give either the file or these options, not both")
        }
        if config == nil, shard.id != nil { throw ValidationError("--shard is for a cluster file: name one") }
        _ = try quorums.system()
    }

    func run() throws {
        let comparison = QuorumComparison(members: QuorumAlternative.usual, failureRate: failureRate)
        if table { return Terminal.say(comparison.markdown) }
        do {
            if !json, shard.id == nil, let file = try config.map(ClusterFile.load), !file.shards.isEmpty {
                return try list(shardsOf: file)
            }
            let (system, checked, announced) = try chosen()
            let report = QuorumReport(
                "\(system)", QuorumAnalysis(checked), failureRate: failureRate, announced: announced)
            if json { return Terminal.say(report.json(comparison: comparison.json).text) }
            Terminal.say(report.text)
            Terminal.say(
                "\nAlternatives (load: of the busiest replica, by Q2; survives: whichever fail, to with luck; delays: of all "
                    + "origins)\n" + comparison.text)
        } catch {
            let refusal = (error as? TriremeError)?.cause as? QuorumError ?? error as? QuorumError
            // A refusal says "quorums:" itself.
            let prefix = "quorums: "
            let text = "\(error)".hasPrefix(prefix) ? String("\(error)".dropFirst(prefix.count)) : "\(error)"
            guard json, let refusal else { throw fail("quorums", CLIError(text)) }
            Terminal.say(QuorumReport.json(text, sets: refusal.sets).text)
            throw ExitCode(1)
        }
    }

    private func list(shardsOf file: Configuration) throws {
        let rows = try file.shards.map { shard in
            [
                "\(shard.id)", Configuration.words(shard.members.filter { $0.role != .learner }.map(\.host)),
                "\(try file.ofShard(shard.id).listedQuorums)",
            ]
        }
        Format.table([["shard", "hosts that vote", "quorums"]] + rows).forEach(Terminal.say)
        Terminal.say("\nThe file is valid. --shard says which failures a shard survives.")
    }

    /// The system as it was said and as it was checked, and how many members a round names.
    private func chosen() throws -> (Configuration.QuorumSystem, Quorums, announced: Int) {
        if let config {
            let configuration = try shard.configuration(in: ClusterFile.load(config), named: config)
            guard configuration.members.allSatisfy({ $0.publicKey == nil }) else {
                throw TriremeError(
                    .invalidConfiguration,
                    "\(config) has public keys, so there are no quorums to choose: three of four members decide, or five of seven"
                )
            }
            if configuration.founded == nil, let member = configuration.members.first(where: { $0.respPort == nil }) {
                Terminal.complain(
                    "trireme quorums: \(config): members.\(member.id).respPort is missing; `trireme serve` will need it there"
                )
            }
            let (system, ids) = (configuration.listedQuorums, configuration.acceptors)
            if ids != Array(ids.indices) {
                Terminal.complain("trireme quorums: the report numbers the members \(Configuration.words(ids)) from 0")
            }
            let checked = try system.checked(among: ids).plan.quorums(members: ids.count, allowSingleCopy: true)
            return (system, checked, configuration.announcedMembers)
        }
        let asked = try quorums.system()
        let members = replicas ?? asked?.namedMembers ?? 3
        guard (1...Limits.members).contains(members) else {
            throw CLIError("--replicas is \(members); 1 to \(Limits.members) are possible")
        }
        let system = asked ?? .sizes(Configuration.defaultQuorums(members: members))
        let checked = try system.quorums(members: members, allowSingleCopy: allowSingleCopy)
        try Configuration.checkAnnounced(announce, checked)
        return (system, checked, announce)
    }
}
