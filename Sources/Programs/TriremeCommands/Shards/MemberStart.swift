// `trireme member start`: a running host starts one shard, and its others go on.
import ArgumentParser
import Glibc
import Trireme
import TriremeCLISupport
import TriremeShards
import TriremeTerminal

struct MemberStart: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "start", abstract: "Have a running host start a shard that has ended, or that is new to it.",
        discussion: "The host reads its cluster file again for this shard. Its other shards go on.")

    @OptionGroup var replica: RunningReplica
    @Flag(help: "Prepare the shard's directory if it is absent or empty: the host is new to it, or has lost a disk.")
    var join = false

    func validate() throws {
        if replica.shard.id == nil { throw ValidationError("name the shard to start with --shard") }
    }

    func run() throws {
        do {
            let (host, shard) = (try replica.remote.link(otherwise: replica.data), replica.shard.id ?? 0)
            _ = try host.hostStatus()
            _ = try host.ask("start \(shard) \(join ? "join" : "-")")
            try host.awaitStart(ofShard: shard)
        } catch {
            throw fail("member start", error)
        }
    }
}

extension ReplicaLink {
    /// Waits until a host's shard has started, and says how it fares.
    func awaitStart(ofShard shard: Int) throws {
        var progress = ByteProgress()
        while let status = try hostStatus().shards.first(where: { $0.shard == shard }) {
            guard status.state != .ended, status.state != .elsewhere else { throw CLIError(status.line) }
            guard status.state == .starting else { return Terminal.say(status.line.printable) }
            progress.wait(status.line.printable)
            usleep(100_000)
        }
    }
}

extension RunningReplica {
    /// How the host of a shard's new member is started. `nil` in a cluster without shards.
    func startOfHost(member: Int, in file: Configuration) -> String? {
        let named = file.shards.first { data?.split(separator: "/").last == ShardDisks.name($0.id)[...] }
        guard let shard = shard.id.flatMap(file.shard) ?? named,
            let host = shard.members.first(where: { $0.id == member })?.host
        else { return nil }
        guard !file.isOperable else {
            return "Member \(member) of shard \(shard.id) is host \(host). If that runs already, run there:\n\n"
                + "    trireme member start --shard \(shard.id) --data DIR --join\n\nOtherwise, start it. "
                + NewMachine.ofEmbedded("host", host, asking: words)
        }
        return """
            Member \(member) of shard \(shard.id) is host \(host). Write the cluster file, and check that host's ports and disks in it:

                trireme member file \(words) >cluster.json

            Copy it to that host, with the files that it names. The shard needs an absent or empty directory there. Start the host:

                trireme serve --config cluster.json --replica \(host) --data DIR --join

            If the host runs already, run there:

                trireme member start --shard \(shard.id) --data DIR --join
            """
    }
}
