// `trireme shard`: which shard owns which ranges.
import ArgumentParser
import Glibc
import Trireme
import TriremeCLISupport
import TriremeShards
import TriremeTerminal

struct ShardCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shard",
        abstract:
            "Show which shard owns which ranges of keys, add or remove a shard, or move ranges while the cluster works.",
        subcommands: [
            ShardList.self, ShardAdd.self, ShardRemove.self, ShardReload.self, ShardMove.self, ShardBalance.self,
        ])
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

    /// The options that name the host again.
    var words: String { data.map { "--data \($0)" } ?? "--at \(remote.at ?? "")" }

    func link() throws -> any ReplicaLink { try Self.link(data: data, remote) }
    static func link(data: String?, _ remote: RemoteOptions) throws -> any ReplicaLink {
        if let data, try HostDirectory.record(at: data) == nil, try HostDirectory.record(at: data + "/0") != nil {
            let file = try? ClusterFile.load(data + "/cluster.json")
            let first = file.flatMap { ClusterDirectory.newest(in: data, of: $0.clusterID) }?.layout.members[0].id ?? 0
            throw CLIError("\(data) has the directories of several hosts: name one of them, such as \(data)/\(first)")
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
            "a shard has forgotten a move of \(disputed.brief), so their keys are in two shards or in none: restore a backup of all shards that trireme backup has made in one run, or keep one shard's keys with trireme shard move --accept-loss"
        )
    }
    /// Of a host: the cluster file, and the ranges as the shards tell them now, and the shards that do not answer.
    func presentMap() throws -> (file: Configuration, map: ShardMap, silent: [Int]) {
        let before = try ClusterFile.parse(try ask("file").utf8).shards.map(\.id)
        let owned = try ask("reachable-ranges").split(separator: " ").map {
            try KeyRanges(words: $0)
        }
        let file = try ClusterFile.parse(try ask("file").utf8)
        guard file.shards.map(\.id) == before else { return try presentMap() }
        let entries = zip(try file.shardMap.shards, owned.dropFirst()).map {
            ShardMap.Entry(id: $0.id, cluster: $0.cluster, ranges: $1.spans, addresses: [])
        }
        return (file, try ShardMap(cluster: file.clusterID, shards: entries), owned.first?.all ?? [])
    }
}

struct ShardList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "Ask all shards which ranges they own, and how large those are.")

    @OptionGroup var host: RunningHost

    func run() throws {
        do {
            let link = try host.link()
            let (file, map, silent) = try link.presentMap()
            for (shard, entry) in zip(file.shards, map.shards) {
                let (ranges, site) = (
                    KeyRanges(spans: entry.ranges), file.site(ofShard: shard.id).map { " in \($0.printable)" } ?? ""
                )
                let owned = ranges.isEmpty ? "no ranges" : "\(ranges.words): \(ranges)"
                Terminal.say(
                    "shard \(shard.id)\(site), on \(Configuration.list("host", shard.members.map(\.host))), has \(owned)"
                )
                guard !silent.contains(shard.id) else {
                    Terminal.say("    it does not answer, so this is what the others know of it")
                    continue
                }
                if !ranges.isEmpty, let sizes = try? link.ask("sizes \(shard.id)") { show(sizes) }
            }
            try link.refuseDisputed(among: KeyRanges(spans: [0...KeyRange.count - 1]))
            if let shard = silent.first(where: { map[$0]?.ranges.isEmpty == false }) {
                throw CLIError(
                    "shard \(shard) has ranges and does not answer: bring its quorum back, or see trireme shard remove \(shard) --accept-loss --dry-run"
                )
            }
        } catch { throw fail("shard list", error) }
    }

    private func show(_ answer: String) {
        let numbers = answer.split(separator: " ").compactMap { Int($0) }
        guard numbers.count % 3 == 2 else { return }
        func size(at place: Int) -> String {
            "\(Format.grouped(UInt64(clamping: numbers[place]))) key\(numbers[place] == 1 ? "" : "s") in \(Format.size(numbers[place + 1]))"
        }
        let largest = stride(from: 2, to: numbers.count, by: 3).map { "\(numbers[$0]) (\(size(at: $0 + 1)))" }
        Terminal.say(
            "    size: \(size(at: 0))" + (largest.isEmpty ? "" : "; largest ranges: \(largest.joined(separator: ", "))")
        )
    }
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
