// `trireme backup` and `trireme restore`: a cluster's state in a file, and a new cluster that begins with it.
import ArgumentParser
import CTrireme
import Glibc
import Trireme
import TriremeCLISupport
import TriremeCore
import TriremeRuntime
import TriremeService
import TriremeStorage
import TriremeTerminal

struct BackupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Write one consistent state of a running cluster to a file.",
        usage:
            "trireme backup <file> (--data <dir> | --at <host:port> --user <name>) [--allow-stale] [--key <file>]\ntrireme backup verify <file> [--key <file>]",
        discussion: """
            Asks a running replica for a snapshot, and copies it with its checksums. It holds every command that was acknowledged before. The \
            cluster goes on meanwhile. trireme restore founds a new cluster with the file, and trireme backup verify checks it.
            """)

    @Argument(help: ArgumentHelp("The file to make, or to verify; - is standard output or input.", valueName: "file"))
    var words: [String]
    @Option(help: ArgumentHelp("The data directory of a running replica.", valueName: "dir"))
    var data: String?
    @Flag(help: "Take what this replica has, even if it is cut off or behind.")
    var allowStale = false
    @Option(help: ArgumentHelp("Encrypt the backup with this key file, or verify an encrypted one.", valueName: "file"))
    var key: String?
    @OptionGroup(title: RemoteOptions.title) var remote: RemoteOptions

    private var verifies: Bool { words.count == 2 && words[0] == "verify" }

    func validate() throws {
        let replicas = [data, remote.at].count { $0 != nil }
        guard verifies ? replicas == 0 && !allowStale : words.count == 1 && replicas == 1 else {
            throw ValidationError("name one file and --data or --at, or verify and one file")
        }
    }

    func run() throws {
        do {
            if verifies { try verify() } else { try write() }
        } catch {
            throw fail(verifies ? "backup verify" : "backup", error)
        }
    }

    private func verify() throws {
        var progress = ByteProgress()
        let place = try BackupPlace(reading: words[1]).encrypted(withKeyFile: key)
        let found = try Backup.check(place) { progress.tell("reading", $0, of: $1) }
        Terminal.say("\(place) is whole")
        let rows = [
            ("cluster", found.owner.cluster), ("slot", "\(found.slot)"),
            ("time", utcText(microseconds: found.timestamp)), ("digest", found.digest.map(Format.hex) ?? "none"),
            ("partitions", "\(found.partitions)"), ("bytes", Format.grouped(found.lengthBytes)),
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
        let place = try target.encrypted(withKeyFile: key)
        var progress = ByteProgress()
        let replica = try remote.link(otherwise: data)
        func wait(_ question: String, _ what: String) throws {
            while try replica.ask(question) != "yes" {
                progress.wait(what)
                usleep(20_000)
            }
        }
        if !allowStale, let barrier = try beginBarrier(replica) {
            try wait("barrier-passed \(barrier)", "waiting for a quorum, and for the replica to catch up")
        }
        let request = try replica.ask("snapshot")
        try wait("snapshot-taken \(request)", "waiting for the replica's snapshot")
        // A file with a name of its own is removed before this process ends.
        let signals = isStream ? nil : SignalWatch()
        func goesOn(_ done: UInt64, _ total: UInt64) -> Bool {
            progress.tell("copying the snapshot", done, of: total)
            return signals.map { $0.wait(milliseconds: 0) == SignalWatch.Event.none } ?? true
        }
        let image = request.hasPrefix("image ") ? request.dropFirst(6) : nil
        let found = try replica.copySnapshot(image: image, to: place, progress: goesOn)
        let tell = isStream ? Terminal.complain : Terminal.say
        tell("\(place) has the state at slot \(found.slot), \(Format.grouped(found.lengthBytes)) bytes")
    }

    /// `nil` where the replica runs an earlier release, which has no barrier. It has to be ready instead.
    private func beginBarrier(_ replica: any ReplicaLink) throws -> String? {
        do { return try replica.ask("barrier") } catch {
            guard "\(error)".hasSuffix("is not understood by this program") else { throw error }
            guard let report = try replica.page().report, report.readiness != .ready else { return nil }
            throw CLIError("the replica is not ready: \(report.reason); ask another one, or add --allow-stale")
        }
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
            Run it for every member of the new cluster, with the same backup, before any of them starts. Then start them with trireme \
            serve, without --format. The new cluster's file needs a clusterID of its own: a first run with the old file names one. \
            Members of the old cluster are unknown senders to it, and no member can found it empty.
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

    func run() throws {
        do {
            var progress = ByteProgress()
            let configuration = try ClusterFile.load(config)
            let found = try ReplicaHost.restore(
                configuration, replica: replica, dataDirectory: data,
                from: try BackupPlace(reading: file).encrypted(withKeyFile: key)
            ) { progress.tell("writing the state", $0, of: $1) }
            Terminal.say(
                "\(data) begins with the state at slot \(found.slot), \(Format.grouped(found.lengthBytes)) bytes")
            let cluster = configuration.clusterID
            guard
                !LogIdentity(clusterLow: cluster.low, clusterHigh: cluster.high, replica: ReplicaID(replica))
                    .beginsWithBackup
            else { return }
            Terminal.complain(
                "trireme restore: this clusterID does not keep members from starting empty, as \(found.drawClusterID()) would: restore every "
                    + "member before any of them starts, and give none of them --format")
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
        guard now - toldAt >= Self.interval else { return }
        toldAt = now
        Terminal.complain(line())
    }
}
