// `trireme log`: what lies in a replica's log, and whether it is whole. Looks only; docs/internals/disk-format.md has every byte.
import ArgumentParser
import TriremeCLISupport
import TriremeStorage

struct LogCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "log",
        abstract: "Look into a replica's log: records, figures, damage.",
        discussion: """
            DIR is a replica's data directory (serve --data; DIR/0, DIR/1, … of a local cluster). Nothing is written and no \
            lock is kept, so a replica may run there: what comes after the durable mark may then be in flight, and the output \
            says so. Whose log it is and how it is laid out is read from its superblock.
            """,
        subcommands: [LogInspect.self, LogVerify.self, LogStat.self])
}

struct LogTarget: ParsableArguments {
    @Argument(help: ArgumentHelp("A replica's data directory, or with --shard a host's.", valueName: "dir"))
    var named: String
    @OptionGroup var shard: ShardOption
    @Option(
        help: ArgumentHelp(
            "The raw device with the log, if its name has changed since the replica's last start.", valueName: "path"))
    var logDevice: String?
    @Flag(help: "Print JSON.")
    var json = false

    /// The replica's.
    var directory: String { (try? ShardOption.directory(named, shard: shard.id).path) ?? named }

    /// Opens the directory and looks; ends with code 2 where it cannot be read.
    func look<Result>(
        _ subcommand: String, _ body: (inout LogInspection<ReadOnlyDirectory>) throws -> Result
    ) throws -> Result {
        do { _ = try ShardOption.directory(named, shard: shard.id) } catch {
            throw fail("log \(subcommand)", error, code: 2)
        }
        do {
            return try opened(body)
        } catch let error as StorageError {
            throw fail("log \(subcommand)", error, code: 2)
        }
    }
    private func opened<Result>(_ body: (inout LogInspection<ReadOnlyDirectory>) throws -> Result) throws -> Result {
        var inspection = try LogInspection.open(directory: directory) { _ in logDevice }
        guard logDevice == nil || inspection.device.layout != nil else {
            throw StorageError(
                .settings, "data directory \(directory): its log is in the directory: leave --log-device out")
        }
        return try body(&inspection)
    }
}
