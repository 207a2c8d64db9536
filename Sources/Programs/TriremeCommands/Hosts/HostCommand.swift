// `trireme host`: the hosts of a cluster with shards (docs/operating/shards.md).
import ArgumentParser
import TriremeCLISupport
import TriremeShards
import TriremeTerminal

struct HostCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "host", abstract: "Show the hosts of a cluster with shards, or add, drain or remove one.",
        subcommands: [
            HostList.self, HostAdd.self, HostDrain.self, HostRemove.self, HostRecover.self, HostRegisterList.self,
        ])
}

struct HostList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "Show each host with its shards, and the changes that are in flight.")

    @OptionGroup var host: RunningHost

    func run() throws {
        do { try host.link().askAboutDirectory("hosts").forEach(Terminal.say) } catch { throw fail("host list", error) }
    }
}

struct HostAdd: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Add a host, which has no shard yet.",
        discussion: """
            It prints the command that starts the new machine. That one gets ports and disks like those of the host that you ask. It gets \
            shards from trireme shard add, and from the hosts that you drain.
            """)

    @Option(help: ArgumentHelp("IP address or host name of the new machine.", valueName: "address"))
    var address: String
    @Option(help: ArgumentHelp("Its number (default: the next one).", valueName: "id"))
    var id: Int?
    @Option(help: ArgumentHelp("The name of its data centre.", valueName: "name"))
    var site: String?
    @OptionGroup var host: RunningHost
    @Flag(help: "Say what would happen, and change nothing.")
    var dryRun = false

    func run() throws {
        do {
            try ChangeRun.check(
                address, option: "--address", needed: "an IP address such as 10.0.0.9 or fd00::9, or a host name")
            try ChangeRun.check(site, option: "--site", needed: "a name without spaces")
            let run = try ChangeRun(.addHost(at: address, id: id, site: site), at: host.link(), isDryRun: dryRun)
            guard !dryRun else { return }
            if run.isLocalCluster { try run.wait() }
            guard try run.link.ask("change-progress \(run.id) \(ClusterChange.addHost(at: address).words)") != "done"
            else {
                return Terminal.say("Host \(run.id) has started.")
            }
            let file = try ClusterFile.parse(run.link.ask("file").utf8)
            let disks = file.member(run.id)?.disks ?? []
            let start = NewMachine(id: run.id, address: address, in: file, asked: try run.link.hostStatus().host)
            Terminal.say(
                "\n"
                    + (disks.isEmpty
                        ? "" : "Make the directories \(disks.joined(separator: ", ")) on the new machine. ")
                    + start.instructions(noun: "host", asking: host.words, user: host.remote.credentials.user))
        } catch { throw fail("host add", error) }
    }
}

struct HostDrain: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "drain", abstract: "Replace each of a host's replicas by one on another host.",
        discussion: HostLeaving.discussion)

    @OptionGroup var leaving: HostLeaving

    func run() throws { try leaving.run(.drainHost(leaving.id), "drain", done: "has no replica any more") }
}

struct HostRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Drain a host, and take it out of the cluster for good.",
        discussion: HostLeaving.discussion)

    @OptionGroup var leaving: HostLeaving

    func run() throws {
        try leaving.run(.removeHost(leaving.id), "remove", done: "was removed. If it still runs, it ends by itself")
    }
}

struct HostLeaving: ParsableArguments {
    static let discussion: String =
        "Each shard gets its new replica before it deletes the old one. The host may be down. " + ChangeRun.discussion

    @Argument(help: ArgumentHelp("The host's number, as trireme host list shows it.", valueName: "id"))
    var id: Int
    @OptionGroup var host: RunningHost
    @Flag(help: "Say what would happen, and change nothing.")
    var dryRun = false
    @Flag(help: "Stop draining the host, and let it get replicas again.")
    var cancel = false

    func run(_ change: ClusterChange, _ verb: String, done: String) throws {
        do {
            let run = try ChangeRun(cancel ? .keepHost(id) : change, at: host.link(), isDryRun: dryRun)
            guard !dryRun else { return }
            try run.wait()
            if !cancel { Terminal.say("Host \(id) \(done).") }
        } catch { throw fail("host \(verb)", error) }
    }
}

struct HostRecover: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover", abstract: "Let the directory go on after a majority of its keepers was lost for good.",
        discussion: """
            The host that you ask takes the newest copy that it can get, and chooses new keepers. Changes that only the lost hosts knew of are \
            undone, so those hosts must never run again with their data. Remove them afterwards with trireme host remove. \
            Registers get the newest values that the running hosts have, and higher tokens. Those that only the lost hosts had are gone.
            """)

    @OptionGroup var host: RunningHost

    func run() throws {
        do {
            let version = try host.link().askAboutDirectory("recover-directory").joined()
            Terminal.say(
                "The directory goes on from version \(version). If a host is lost for good, take it out with trireme host remove."
            )
            if let registers = try? RegisterCopier(host: host.link(), allowsStale: false).contents() {
                Terminal.say(
                    "Registers that the running hosts had: \(registers.values.count). Later changes and all others are lost."
                )
            }
        } catch { throw fail("host recover", error) }
    }
}
