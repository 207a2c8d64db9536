// `trireme backup` and `trireme restore`: a cluster's state in a file, and a new cluster that begins with it.
import ArgumentParser
import CTrireme
import Glibc
import Trireme
import TriremeAdmin
import TriremeCLISupport
import TriremeControl
import TriremeCore
import TriremeRuntime
import TriremeShards
import TriremeStorage
import TriremeTerminal

struct BackupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Write one consistent state of a running cluster to a file.",
        usage:
            "trireme backup <file> (--data <dir> | --at <host:port> --user <name>) [--shard <n>] [--allow-stale] [--key <file>] [--pool <dir>]\n"
            + "trireme backup verify <file> [--data <dir>] [--key <file>] [--pool <dir>]\ntrireme backup collect <dir> --config <file> --accept-skew [--key <file>]",
        discussion: """
            Asks a running replica for a snapshot, and copies it with its checksums. It holds every command that was acknowledged before. The \
            cluster goes on meanwhile. trireme restore founds a new cluster with the file, and trireme backup verify checks it: \
            its checksums, and with --data also that the typed service which runs there can load it.

            Of a cluster with shards it makes a directory with all of them, as they were at one moment: writes wait briefly for that. Shards on \
            other hosts come through their admin addresses, with --user. With --shard it makes the file of one shard. trireme backup collect \
            makes a directory of such files, named shard-0, shard-1, …, which are of different moments.
            """)

    @Argument(help: ArgumentHelp("The file to make, or to verify; - is standard output or input.", valueName: "file"))
    var words: [String]
    @Option(help: ArgumentHelp("The data directory of a running replica.", valueName: "dir"))
    var data: String?
    @Flag(help: "Take what this replica has, even if it is cut off or behind.")
    var allowStale = false
    @Option(help: ArgumentHelp("Encrypt the backup with this key file, or verify an encrypted one.", valueName: "file"))
    var key: String?
    @Option(
        help: ArgumentHelp(
            "For a state with files: a folder that several backups share. Only new files are added to it.",
            valueName: "dir"))
    var pool: String?
    @OptionGroup var shard: ShardOption
    @Flag(help: "Write only the registers of a cluster with shards, for collect.")
    var registers: Bool = false
    @Option(help: ArgumentHelp("For collect: the file of the cluster that the backups are from.", valueName: "file"))
    var config: String?
    @OptionGroup var loss: AcceptedLossOptions
    @OptionGroup(title: RemoteOptions.title) var remote: RemoteOptions

    /// "verify" or "collect".
    private var verb: String? { words.count == 2 && ["verify", "collect"].contains(words[0]) ? words[0] : nil }

    func validate() throws {
        guard verb != "verify" || pool == nil || data == nil else {
            throw ValidationError(
                "a replica cannot load a state with files: verify a backup with a pool without --data")
        }
        let replicas = [data, remote.at].count { $0 != nil }
        guard verb != "verify" || remote.at == nil && (data == nil || words[1] != "-") else {
            throw ValidationError(
                "a replica loads only a file of its own host: name that file, and the replica with --data")
        }
        guard
            verb != nil
                ? (verb == "verify" || replicas == 0) && !allowStale && shard.id == nil
                : words.count == 1 && replicas == 1
        else {
            throw ValidationError("name one file and --data or --at, or verify and one file")
        }
        guard !registers || verb == nil && shard.id == nil && words[0] != "-" else {
            throw ValidationError("--registers writes one file for the whole cluster: name that file, and no shard")
        }
        guard (verb == "collect") == (config != nil) else {
            throw ValidationError("collect and --config belong together: give both, or neither")
        }
        // A host's directory leads to the shards of other hosts.
        if shard.id != nil || data.flatMap({ try? HostDirectory.record(at: $0) }) == nil {
            try remote.checkHasAddress()
        }
    }

    func run() throws {
        do {
            if let config {
                try collect(try ClusterFile.load(config))
            } else if verb == nil {
                try write()
            } else if BackupSet.isDirectory(words[1]) {
                let set = try BackupSet(in: words[1])
                try set.verify(in: words[1], key: key, pool: pool)
                let fault = try prove(set)
                try load(set.shards.map { "\(words[1])/shard-\($0.shard)" })
                describe(set, fault: fault)
                Terminal.say("registers: \(try set.readRegisters(in: words[1], key: key)?.values.count ?? 0)")
            } else if words[1].split(separator: "/").last == "registers",
                let found = try RegisterBackup(path: words[1], keyFile: key).read()
            {
                Terminal.say(
                    "\(words[1]) is whole: it has \(found.contents.values.count) registers of the cluster \(found.contents.cluster.printable)"
                )
            } else {
                try verify()
            }
        } catch {
            throw fail("backup" + (verb.map { " " + $0 } ?? ""), error)
        }
    }

    private func collect(_ cluster: Configuration) throws {
        guard !cluster.shards.isEmpty else {
            throw CLIError("the cluster file has no shards, so one file is its whole backup: restore that")
        }
        let registers = try RegisterBackup(in: words[1], keyFile: key).read()
        let copies = try cluster.shards.reduce(into: [Int: BackupDescription]()) {
            $0[$1.id] = try BackupSet.check(shard: $1.id, in: words[1], key: key, pool: pool)
        }
        let set = try BackupSet(of: cluster, copies: copies, registers: registers?.checksum)
        _ = try set.readRegisters(in: words[1], key: key)
        let fault = try prove(set)
        if let warning = set.skewWarning, try !loss.accepted.skew {
            throw CLIError(
                "\(warning): back up all shards in one run; or add --accept-skew if nobody wrote meanwhile, or if you accept that"
            )
        }
        try set.write(to: words[1])
        describe(set, fault: fault)
        Terminal.say(
            "registers: "
                + (registers.map { "\($0.contents.values.count)" }
                    ?? "none; if the cluster uses any, add their file from trireme backup --registers, and collect again without set.json")
        )
    }

    /// Returns the fault that the operator has accepted.
    private func prove(_ set: BackupSet) throws -> String? {
        let proof = try SetProof(set, in: words[1], key: key, isCollected: verb == "collect")
        try proof.check(accepting: loss.accepted)
        return proof.fault
    }

    private func describe(_ set: BackupSet, fault: String?) {
        Terminal.say(
            "\(words[1]) \(fault == nil ? "is whole: it " : "")has all \(set.shards.count) shards of the cluster \(set.clusterID)"
        )
        let rows = set.shards.map { ["\($0.shard)", "\($0.slot)", utcText(microseconds: $0.timestamp)] }
        Format.table([["shard", "slot", "time"]] + rows).forEach(Terminal.say)
        Terminal.say(set.skewWarning ?? "the files are of one moment")
    }

    /// Has the program that runs in `data` restore the files into its memory.
    private func load(_ files: [String]) throws {
        guard let data else {
            if isatty(STDERR_FILENO) != 0 {
                Terminal.complain(
                    "This checks only the checksums. Add --data to let a running typed service load the backup.")
            }
            return
        }
        let shard = try HostStatus(directory: data)?.own.first { $0.state == .ready }?.shard
        let replica = try LocalReplica(data: data, shard: shard)
        var progress = ByteProgress()
        for file in files {
            let paths = [file, key].compactMap { $0.map(ReplicaControl.word(ofPath:)) }
            let ticket = try replica.ask("load-backup " + paths.joined(separator: " "))
            while try replica.ask("backup-loaded \(ticket)") != "yes" {
                progress.wait("loading \(file)")
                usleep(20_000)
            }
            Terminal.say("the service in \(data) has loaded \(file), with the digest that it was written with")
        }
    }

    private func verify() throws {
        var progress = ByteProgress()
        let place = try BackupPlace(reading: words[1]).encrypted(withKeyFile: key).pooled(in: pool)
        let found = try Backup.check(place) { progress.tell("reading", $0, of: $1) }
        try load([words[1]])
        Terminal.say("\(place) is whole")
        let rows = [
            ("cluster", found.owner.cluster), ("slot", "\(found.slot)"),
            ("time", utcText(microseconds: found.timestamp)), ("digest", found.digest?.hex() ?? "none"),
            ("partitions", "\(found.partitions)"), ("bytes", Format.grouped(found.totalBytes)),
        ]
        for (name, value) in rows { Terminal.say(name + String(repeating: " ", count: 12 - name.count) + value) }
    }

    private func write() throws {
        let isStream = words[0] == "-"
        guard !isStream || isatty(STDOUT_FILENO) == 0 else {
            throw CLIError("standard output is a terminal: send it to a file or a pipe")
        }
        if !isStream { try Backup.checkNew(words[0]) }
        let target: BackupPlace = isStream ? .stream(STDOUT_FILENO, name: "standard output") : .file(words[0])
        let place = try target.encrypted(withKeyFile: key).pooled(in: pool)
        let replica = try remote.link(otherwise: data, shard: shard.id)
        if registers {
            let contents = try RegisterCopier(host: replica, allowsStale: allowStale).contents()
            guard let contents else {
                return Terminal.say("the cluster has never used registers, so nothing was written")
            }
            try RegisterBackup(path: words[0], keyFile: key).write(contents)
            return Terminal.say("registers: \(contents.values.count)")
        }
        let copier = SnapshotCopier(allowsStale: allowStale)
        let found: BackupDescription
        do { found = try copier.copy(from: replica, to: place) } catch {
            guard shard.id == nil, error.isCaused(by: .shardNotNamed) else { throw error }
            return try SetBackup(
                copier: copier, key: key, pool: pool, credentials: remote.credentials, host: replica,
                address: remote.at,
                loss: loss.accepted
            ).write(
                to: words[0])
        }
        let tell = isStream ? Terminal.complain : Terminal.say
        tell("\(place) has the state at slot \(found.slot), \(Format.grouped(found.totalBytes)) bytes")
    }
}

extension BackupPlace {
    fileprivate init(reading word: String) throws {
        guard word != "-" || isatty(STDIN_FILENO) == 0 else {
            throw CLIError("standard input is a terminal: send the backup through a pipe, or name its file")
        }
        self = word == "-" ? .stream(STDIN_FILENO, name: "standard input") : .file(word)
    }
}

struct RestoreCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Make a member of a new cluster that begins with the state of a backup.",
        discussion: """
            Run it for every member of the new cluster, with the same backup. Then start all of them with trireme \
            serve. The new cluster's file needs a clusterID of its own: a first run with the old file names one. \
            Members of the old cluster are unknown senders to it, and no member can found it empty.

            For a cluster with shards, name the backup's directory, and a host with --replica. The new cluster needs the same shards and ranges.
            """)

    @Argument(help: ArgumentHelp("What trireme backup has written; - is standard input.", valueName: "file"))
    var file: String
    @Option(help: ArgumentHelp("The new cluster's JSON file.", valueName: "file"))
    var config: String
    @Option(help: ArgumentHelp("Which member to make.", valueName: "id"))
    var replica: Int
    @Option(help: ArgumentHelp("Its directory: absent or empty.", valueName: "dir"))
    var data: String
    @Option(help: ArgumentHelp("The key file of an encrypted backup.", valueName: "file"))
    var key: String?
    @Option(help: ArgumentHelp("The folder of a backup that was written with --pool.", valueName: "dir"))
    var pool: String?
    @OptionGroup var shard: ShardOption
    @OptionGroup var loss: AcceptedLossOptions

    func run() throws {
        do {
            var progress = ByteProgress()
            let configuration = try ClusterFile.load(config)
            guard configuration.shards.isEmpty else {
                return try SetRestore(configuration, host: replica, data: data).restore(
                    from: file, only: shard.id, key: key, pool: pool, accepting: loss.accepted)
            }
            guard shard.id == nil, !BackupSet.isDirectory(file) else {
                throw CLIError(
                    "\(config) has no shards, so it takes one backup file and no --shard: name that file, or list the backup's shards"
                )
            }
            let found = try ReplicaHost.restore(
                configuration, replica: replica, dataDirectory: data,
                from: try BackupPlace(reading: file).encrypted(withKeyFile: key).pooled(in: pool)
            ) { progress.tell("writing the state", $0, of: $1) }
            Terminal.say(
                "\(data) begins with the state at slot \(found.slot), \(Format.grouped(found.totalBytes)) bytes")
            let cluster = configuration.clusterID
            guard
                !LogIdentity(clusterLow: cluster.low, clusterHigh: cluster.high, replica: ReplicaID(replica))
                    .beginsWithBackup
            else { return }
            Terminal.complain(
                "trireme restore: this clusterID does not keep members from starting empty, as \(found.drawClusterID()) would: restore every "
                    + "member before any of them starts")
        } catch {
            throw fail("restore", error)
        }
    }
}

/// A line on standard error every few seconds, for whoever waits.
struct ByteProgress {
    private static let interval: UInt64 = 3_000_000_000
    private var toldAt = trm_monotonic_nanoseconds()

    /// - Parameter total: 0 where it is not known.
    /// - Returns: that the work goes on.
    @discardableResult mutating func tell(_ what: StaticString, _ done: UInt64, of total: UInt64) -> Bool {
        func mebibytes(_ bytes: UInt64) -> UInt64 { (bytes + (1 << 20) - 1) >> 20 }
        wait("\(what): \(mebibytes(done))\(total > 0 ? " of \(mebibytes(total))" : "") MiB")
        return true
    }
    mutating func wait(_ line: @autoclosure () -> String) {
        let now = trm_monotonic_nanoseconds()
        guard now >= toldAt + Self.interval else { return }
        toldAt = now
        Terminal.complain(line())
    }
}
