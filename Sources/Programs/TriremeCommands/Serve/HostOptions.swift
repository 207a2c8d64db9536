// The options of `trireme serve` that only a host with shards has.
import ArgumentParser
import TriremeShards
import TriremeTerminal

struct HostOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Prepare the directory of this shard, which trireme shard add has added and which has never run.",
            valueName: "shard"))
    var found: Int?

    @Option(
        help: ArgumentHelp("An administrator, as whom this host reaches the shards of other hosts.", valueName: "name"))
    var hostUser: String?

    @Option(help: ArgumentHelp("A file whose only line is that user's secret.", valueName: "file"))
    var hostSecretFile: String?

    func validate() throws {
        guard (hostUser == nil) != (hostSecretFile == nil) else { return }
        throw ValidationError("--host-user and --host-secret-file belong together: give both")
    }

    func check(_ member: ServedMember) throws {
        guard !member.configuration.shards.isEmpty || found == nil && hostUser == nil else {
            throw CLIError(
                "--found and --host-user are for a host with shards, and \(member.source) has none: leave them out")
        }
        if let found { try member.configuration.checkMayFound(added: found, at: member.id) }
    }

    func user() throws -> ShardHost.User? {
        guard let hostUser, let hostSecretFile else { return nil }
        var user = ShardHost.User(name: hostUser, secret: try RemoteCredentials.secret(in: hostSecretFile))
        user.renewedSecret = { try? RemoteCredentials.secret(in: hostSecretFile) }
        return user
    }
}
