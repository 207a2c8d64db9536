// `trireme shard add`, `remove` and `reload`: a cluster gains and loses shards while it runs.
import ArgumentParser
import TriremeCLISupport
import TriremeShards
import TriremeTerminal

struct ShardAdd: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Add a shard, which owns no ranges yet.",
        discussion: ChangeRun.discussion
            + " With --config it only writes a cluster file with one more shard, for trireme shard reload.")

    @Option(
        help: ArgumentHelp(
            "The hosts that keep the new shard, such as 0,1,2 (default: those with the fewest, spread over the sites).",
            valueName: "ids"))
    var hosts: String?
    @Option(
        help: ArgumentHelp("Its number. Name it to add several shards in a row to the same hosts.", valueName: "shard"))
    var id: Int?
    @Option(help: ArgumentHelp("The site in which its sequencer should be.", valueName: "name"))
    var site: String?
    @Option(help: ArgumentHelp("The data directory of a running host.", valueName: "dir"))
    var data: String?
    @Flag(help: "Say what would happen, and change nothing. With --config, print the new file.")
    var dryRun = false
    @Option(help: ArgumentHelp("The cluster's present file.", valueName: "file"))
    var config: String?
    @Option(help: ArgumentHelp("With --config: the file to make.", valueName: "file"))
    var output: String?
    @OptionGroup(title: RemoteOptions.title) var remote: RemoteOptions

    func validate() throws {
        try remote.checkHasAddress()
        guard [data, remote.at, config].count(where: { $0 != nil }) == 1, config != nil || output == nil else {
            throw ValidationError(
                "name one running host with --data <dir> or --at <host:port>, or else a file with --config and --output"
            )
        }
        guard config != nil else { return }
        if hosts == nil || id != nil {
            throw ValidationError("with --config, name the shard's hosts with --hosts, and leave --id out")
        }
        if output == nil, !dryRun { throw ValidationError("name the file to make with --output, or give --dry-run") }
    }

    func run() throws {
        do {
            let hosts = try hosts.map { try numbers(in: $0, option: "--hosts") }
            if let config { return try write(after: config, hosts: hosts ?? []) }
            try ChangeRun.check(site, option: "--site", needed: "a name without spaces")
            let run = try ChangeRun(
                .addShard(on: hosts, id: id, site: site), at: RunningHost.link(data: data, remote), isDryRun: dryRun)
            guard !dryRun else { return }
            try run.wait()
            Terminal.say("Shard \(run.id) runs. Where keys can move, trireme shard balance gives it its share.")
        } catch { throw fail("shard add", error) }
    }

    private func write(after config: String, hosts: [Int]) throws {
        var file = try ClusterFile.load(config).addingShard(on: hosts)
        file.shards[file.shards.count - 1].sequencer = site.map { .site($0) }
        try file.validate()
        if let obstacle = file.obstacleToTransactions {
            throw CLIError("no range could move to the new shard, since \(obstacle)")
        }
        guard let output, !dryRun else { return Terminal.say(ClusterFileText.whole(file.withAbsolutePaths).text) }
        try ClusterFileText.write(file.withAbsolutePaths, to: output, as: ClusterFileText.whole)
        let shard = file.shards[file.shards.count - 1]
        Terminal.say(
            """
            \(output) has the new shard \(shard.id). Put it in the place of the cluster file on \(Configuration.list("host", shard.members.map(\.host))), and run there:
                trireme shard reload --found \(shard.id) --data DIR
            or, if that host does not run, start it with --found \(shard.id). If trireme host list says that the cluster has no directory, also give every other host the file, and run there:
                trireme shard reload --data DIR
            Then give the shard its share of the keys:
                trireme shard balance --data DIR
            """)
    }
}

struct ShardRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Move a shard's ranges to the others, and delete it.",
        discussion: ChangeRun.discussion)

    @Argument(
        help: ArgumentHelp("The shard's number. With --accept-loss, those of all lost shards.", valueName: "shard"))
    var ids: [Int]
    @OptionGroup var host: RunningHost
    @Flag(help: "Say what would happen, and change nothing.")
    var dryRun = false
    @Flag(help: "Stop a removal that has not finished. The ranges that have moved stay where they are.")
    var cancel = false
    @Flag(help: "Give up a shard that has lost its quorum for good, with all its keys. See first what --dry-run says.")
    var acceptLoss: Bool = false

    func validate() throws {
        if acceptLoss, cancel {
            throw ValidationError("giving a shard up cannot be cancelled: leave out --cancel or --accept-loss")
        }
        if !acceptLoss, ids.count != 1 { throw ValidationError("\(ids.count) shards are named: remove one at a time") }
    }

    func run() throws {
        do {
            let change: ClusterChange =
                acceptLoss ? .giveUpShards(ids) : cancel ? .keepShard(ids[0]) : .removeShard(ids[0])
            let run = try ChangeRun(change, at: host.link(), isDryRun: dryRun)
            guard !dryRun else { return }
            try run.wait()
            for id in ids where !cancel { Terminal.say("Shard \(id) was removed.") }
        } catch { throw fail("shard remove", error) }
    }
}

struct ShardReload: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reload",
        abstract: "Have a running host read its cluster file again, and take the hosts and shards that it adds.",
        discussion: "Its running shards go on, with the settings that they have.")

    @OptionGroup var host: RunningHost

    @Option(
        help: ArgumentHelp(
            "Also start this added shard here. Give it only for a shard that this host has never run.",
            valueName: "shard"))
    var found: Int?

    func run() throws {
        do {
            let link = try host.link()
            let idle = try link.ask("reload \(found.map(String.init) ?? "-")").split(separator: " ")
            Terminal.say("the host knows \(Configuration.list("shard", try link.hostStatus().shards.map(\.shard)))")
            if let found { try link.awaitStart(ofShard: found) }
            for shard in idle {
                Terminal.say(
                    "shard \(shard) lists this host, and has not started here: give --found \(shard) if it is new, or run trireme member start --shard \(shard) --join"
                )
            }
        } catch { throw fail("shard reload", error) }
    }
}
