// `trireme shard`: which shard owns which ranges, and new shards.
import ArgumentParser
import Glibc
import Trireme
import TriremeCLISupport
import TriremeTerminal

struct ShardCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shard",
        abstract: "Show which shard owns which ranges of keys, add a shard, or move ranges while the cluster works.",
        subcommands: [ShardList.self, ShardAdd.self, ShardReload.self, ShardMove.self, ShardBalance.self])
}

struct RunningHost: ParsableArguments {
    @Option(help: ArgumentHelp("The data directory of a running host.", valueName: "dir"))
    var data: String?

    @OptionGroup(title: RemoteOptions.title) var remote: RemoteOptions

    func validate() throws {
        try remote.checkHasAddress()
        guard (data == nil) != (remote.at == nil) else {
            throw ValidationError("name one running host: --data <dir> on its machine, or --at <host:port>")
        }
    }

    func link() throws -> any ReplicaLink {
        if let data, try HostDirectory.record(at: data) == nil, try HostDirectory.record(at: data + "/0") != nil {
            throw CLIError("\(data) has the directories of several hosts: name one of them, such as \(data)/0")
        }
        let link = try remote.link(otherwise: data)
        _ = try link.hostStatus()
        return link
    }
}

extension ReplicaLink {
    /// Of a host, after ``presentMap()``.
    func refuseDisputed(among ranges: KeyRanges) throws {
        let disputed = KeyRanges(try KeyRanges(words: ask("disputed")).all.filter(ranges.contains))
        guard !disputed.isEmpty else { return }
        throw CLIError(
            "a shard has forgotten a move of \(disputed.brief), so their keys are in two shards or in none: restore a backup of all shards that trireme backup has made in one run"
        )
    }
    /// Of a host: the cluster file, and the ranges as all shards tell them now.
    func presentMap() throws -> (file: Configuration, map: ShardMap) {
        let owned = try ask("ranges").split(separator: " ").map { try KeyRanges(words: $0) }
        let file = try ClusterFile.parse(try ask("file").utf8)
        let entries = zip(try file.shardMap.shards, owned).map {
            ShardMap.Entry(id: $0.id, cluster: $0.cluster, ranges: $1.spans, addresses: [])
        }
        return (file, try ShardMap(cluster: file.clusterID, shards: entries))
    }
}

struct ShardList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "Ask all shards which ranges they own, and how large those are.")

    @OptionGroup var host: RunningHost

    func run() throws {
        do {
            let link = try host.link()
            let (file, map) = try link.presentMap()
            for (shard, entry) in zip(file.shards, map.shards) {
                let (ranges, site) = (
                    KeyRanges(spans: entry.ranges), file.site(ofShard: shard.id).map { " in \($0.printable)" } ?? ""
                )
                let owned = ranges.isEmpty ? "no ranges" : "\(ranges.words): \(ranges)"
                Terminal.say(
                    "shard \(shard.id)\(site), on \(Configuration.list("host", shard.members.map(\.host))), has \(owned)"
                )
                // A host of an earlier release cannot tell.
                if !ranges.isEmpty, let sizes = try? link.ask("sizes \(shard.id)") { show(sizes) }
            }
            try link.refuseDisputed(among: KeyRanges(spans: [0...KeyRange.count - 1]))
        } catch { throw fail("shard list", error) }
    }

    private func show(_ answer: String) {
        let numbers = answer.split(separator: " ").compactMap { Int($0) }
        guard numbers.count % 3 == 2 else { return }
        func size(at place: Int) -> String {
            "\(Format.grouped(UInt64(clamping: numbers[place]))) key\(numbers[place] == 1 ? "" : "s") in \(shortSize(numbers[place + 1]))"
        }
        let largest = stride(from: 2, to: numbers.count, by: 3).map { "\(numbers[$0]) (\(size(at: $0 + 1)))" }
        Terminal.say(
            "    \(size(at: 0))" + (largest.isEmpty ? "" : "; largest ranges: \(largest.joined(separator: ", "))"))
    }
}

struct ShardAdd: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Write a cluster file with one more shard, which owns no ranges yet.",
        discussion:
            "It changes nothing in the cluster, and says what to do next. List new hosts among the file's members first."
    )

    @Option(help: ArgumentHelp("The cluster's present file.", valueName: "file"))
    var config: String

    @Option(help: ArgumentHelp("The hosts that keep the new shard, such as 0,1,2.", valueName: "ids"))
    var hosts: String

    @Option(help: ArgumentHelp("The site in which its sequencer should be.", valueName: "name"))
    var site: String?

    @Option(help: ArgumentHelp("The file to make.", valueName: "file"))
    var output: String?

    @Flag(help: "Print the new file, and write nothing.")
    var dryRun = false

    func validate() throws {
        if output == nil, !dryRun { throw ValidationError("name the file to make with --output, or give --dry-run") }
    }

    func run() throws {
        do {
            var file = try ClusterFile.load(config).addingShard(on: try numbers(in: hosts, option: "--hosts"))
            file.shards[file.shards.count - 1].sequencer = site.map { .site($0) }
            try file.validate()
            if let obstacle = ServedLinks.obstacle(in: file) {
                throw CLIError("no range could move to the new shard, since \(obstacle)")
            }
            guard let output, !dryRun else { return Terminal.say(ClusterFileText.json(file.withAbsolutePaths).text) }
            try ClusterFileText.write(file.withAbsolutePaths, to: output)
            let shard = file.shards[file.shards.count - 1]
            Terminal.say(
                """
                \(output) has the new shard \(shard.id). Put it in the place of every host's cluster file. On \(Configuration.list("host", shard.members.map(\.host))), run:
                    trireme shard reload --found \(shard.id) --data DIR
                or, if that host does not run, start it with --found \(shard.id). On every other host, run:
                    trireme shard reload --data DIR
                Then give the shard its share of the keys:
                    trireme shard balance --data DIR
                """)
        } catch { throw fail("shard add", error) }
    }
}

struct ShardReload: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reload", abstract: "Have a running host read its cluster file again for shards that were added.",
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

/// Such as "1.5 MiB".
func shortSize(_ bytes: Int) -> String {
    let (shift, unit) = bytes >= 1 << 20 ? (20, "MiB") : (10, "KiB")
    return "\(Format.grouped(UInt64(clamping: bytes >> shift))).\(((bytes & (1 << shift - 1)) * 10) >> shift) \(unit)"
}

/// Such as "0,1,2".
func numbers(in text: String, option: String) throws -> [Int] {
    let words = text.split { $0 == "," || $0.isWhitespace }
    let numbers = words.compactMap { Int($0) }
    guard !words.isEmpty, numbers.count == words.count else {
        throw CLIError(
            "\(option) is \"\(String(text.prefix(40)).printable)\"; numbers with commas between them are needed, such as 0,1,2"
        )
    }
    return numbers
}

extension KeyRanges {
    /// Such as "1,024 ranges".
    var words: String { Self.words(count) }
    static func words(_ count: Int) -> String { "\(Format.grouped(UInt64(count))) range\(count == 1 ? "" : "s")" }
}
