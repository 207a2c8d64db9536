// `trireme backup` and `trireme restore`: a cluster's state in a file, and a new cluster that begins with it.
import ArgumentParser
import CTrireme
import Glibc
import Trireme
import TriremeBench
import TriremeCore
import TriremeService
import TriremeStorage

struct BackupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Write one consistent state of a running cluster to a file.",
        discussion: """
            Asks a running replica for a snapshot of what it has executed, and copies it with its checksums. The cluster goes on \
            meanwhile. trireme restore founds a new cluster with the file.
            """)

    @Argument(help: ArgumentHelp("The file to make.", valueName: "file"))
    var file: String
    @OptionGroup var replica: RunningReplica

    func run() throws {
        do {
            let request = try replica.ask("snapshot")
            var progress = ByteProgress()
            while try replica.ask("snapshot-taken \(request)") != "yes" {
                progress.wait("waiting for the replica's snapshot")
                usleep(20_000)
            }
            let found = try Backup.writeNewest(of: replica.data, to: file) {
                progress.tell("copying the snapshot", $0, of: $1)
            }
            Terminal.say("\(file) has the state at slot \(found.slot), \(Format.grouped(found.lengthBytes)) bytes")
        } catch {
            throw fail("backup", error)
        }
    }
}

struct RestoreCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Make a member of a new cluster that begins with the state of a backup.",
        discussion: """
            Run it for every member of the new cluster, with the same backup, before any of them starts. Then start them with trireme \
            serve, without --format. The new cluster's file needs a clusterID of its own: a first run with the old file names one. \
            Members of the old cluster are strangers to it, and no member can found it empty.
            """)

    @Argument(help: ArgumentHelp("What trireme backup has written.", valueName: "file"))
    var file: String
    @Option(help: ArgumentHelp("The new cluster's JSON file.", valueName: "file"))
    var config: String
    @Option(help: ArgumentHelp("Which member to make.", valueName: "id"))
    var replica: Int
    @Option(help: ArgumentHelp("Its directory: absent or empty.", valueName: "dir"))
    var data: String

    func run() throws {
        do {
            var progress = ByteProgress()
            let configuration = try ClusterFile.load(config)
            let found = try ReplicaHost.restore(
                configuration, replica: replica, dataDirectory: data, from: file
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
    mutating func tell(_ what: StaticString, _ done: UInt64, of total: UInt64) {
        func mebibytes(_ bytes: UInt64) -> UInt64 { (bytes + (1 << 20) - 1) >> 20 }
        wait("\(what): \(mebibytes(done))\(total > 0 ? " of \(mebibytes(total))" : "") MiB")
    }
    mutating func wait(_ line: @autoclosure () -> String) {
        let now = trm_monotonic_nanoseconds()
        guard now - toldAt >= Self.interval else { return }
        toldAt = now
        Terminal.complain(line())
    }
}
