// `--shard`: which shard of a host's directory, or of a cluster file, a command means.
import ArgumentParser
import Glibc
import Trireme
import TriremeAdmin
import TriremeControl
import TriremeShards
import TriremeTerminal

struct ShardOption: ParsableArguments {
    @Option(
        name: .customLong("shard"), help: ArgumentHelp("Which shard, in a cluster that has shards.", valueName: "n"))
    var id: Int?

    func validate() throws {
        guard let id, !Configuration.Shard.ids.contains(id) else { return }
        throw ValidationError("--shard is \(id); shards have the numbers 0 to \(Configuration.Shard.ids.upperBound)")
    }

    /// A replica's directory: the path itself, or that of a shard of the host whose directory it is.
    static func directory(_ path: String, shard: Int?) throws -> (path: String, failure: String?) {
        guard let record = try HostDirectory.record(at: path) else {
            // A host that is restored and has not started has no record yet.
            let found = ShardDisks.directories(in: path)
            if let match = found.first(where: { $0.shard == shard }) { return (match.path, nil) }
            guard found.isEmpty else { throw CLIError(MissingShard.refusal(among: found.map(\.shard), at: path)) }
            guard shard != nil else { return (path, nil) }
            throw CLIError("\(path) is not the directory of a host with shards: name that one, or leave --shard out")
        }
        let shards = record.entries.map(\.shard)
        guard let shard else { throw CLIError(MissingShard.refusal(among: shards, at: path)) }
        guard let entry = record[shard] else {
            throw CLIError(
                "\(path) has \(Configuration.list("shard", shards)), and not shard \(shard): ask a host that has it")
        }
        return (HostDirectory.directory(of: entry, in: path), entry.failure)
    }

    /// The configuration of one order: the file's own, or that of the shard.
    func configuration(in file: Configuration, named name: String) throws -> Configuration {
        if let id { return try file.ofShard(id) }
        guard file.shards.isEmpty else {
            throw CLIError(MissingShard.refusal(among: file.shards.map(\.id), at: name))
        }
        return file
    }
}
