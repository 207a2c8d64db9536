// `trireme member`: who belongs to a cluster, how far each is, and who orders.
import ArgumentParser
import Glibc
import Trireme
import TriremeAdmin
import TriremeCLISupport
import TriremeRuntime
import TriremeTerminal

struct Member: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract:
            "Show the members of a cluster, add, remove or replace one, or change roles and quorums.",
        discussion:
            "Asks a running replica through a socket in its data directory, as the user who runs it, or with --at through its admin address. "
            + "In a cluster with shards, each shard has its own members: name one with --shard.",
        subcommands: [
            MemberList.self, MemberFile.self, MemberAdd.self, MemberRemove.self, MemberSetRole.self, MemberQuorums.self,
            MemberReplace.self, MemberMove.self, MemberHandOver.self, MemberReadmit.self,
            MemberResync.self, MemberOkToStop.self, MemberStart.self,
        ])
}

struct MemberList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "Show each member, its role, how far it is, and which failures the quorums still survive.")

    @OptionGroup var replica: RunningReplica

    func run() throws {
        do {
            let replica = try replica.link()
            RunningReplica.awaitSettling()
            let survival = try replica.ask("survival")
            for line in Status.reportLines([try replica.page()]) { Terminal.say(line) }
            for line in try replica.ask("changes").split(separator: "\t") { Terminal.say(String(line)) }
            Terminal.say(survival)
        } catch {
            throw fail("member list", error)
        }
    }
}

struct MemberFile: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "file", abstract: "Print the cluster file with the members, roles and quorums in force.",
        discussion: """
            All other settings are those of the replica that is asked, except for pinnedCPUs and an embedded service's feeds. A host with shards prints the whole \
            file, and knows the changes of its own shards. --config collects those of several hosts.
            """)

    @OptionGroup var replica: RunningReplica
    @Option(
        help: ArgumentHelp(
            "Print this file with shards instead, with the shard that --shard names, or with all that have a later epoch.",
            valueName: "file"))
    var config: String?

    func run() throws {
        do {
            let configuration = try ClusterFile.parse(try replica.link().ask("file").utf8)
            Terminal.say(
                ClusterFileText.whole(try config.map { try merge(configuration, into: $0) } ?? configuration).text)
        } catch {
            throw fail("member file", error)
        }
    }

    private func merge(_ inForce: Configuration, into path: String) throws -> Configuration {
        var file = try ClusterFile.load(path)
        guard !file.shards.isEmpty, file.clusterID == inForce.clusterID else {
            throw CLIError(
                "\(path) has no shards, or is of another cluster: name this cluster's file, or leave --config out")
        }
        if inForce.removedShards.count > file.removedShards.count {
            // Only a directory removes shards, and it knows all that remain.
            (file.members, file.shards, file.removedShards) = (inForce.members, inForce.shards, inForce.removedShards)
        }
        for shard in inForce.shards {
            guard replica.shard.id.map({ $0 == shard.id }) ?? (shard.epoch > file.shard(shard.id)?.epoch ?? .max) else {
                continue
            }
            try file.update(shard: shard.id, from: inForce, model: file.members[0].id)
        }
        return file.withAbsolutePaths
    }
}

struct MemberReadmit: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "readmit",
        abstract: "Let a replica take part again whose disk has forgotten what it had promised or voted for.",
        discussion: """
            Replicas do so by themselves, once the members that vote are a quorum. One waits for this command if its disk has forgotten something twice \
            within a day, or if readmit is manual in the cluster file. Check its disk first.
            """)

    @OptionGroup var replica: RunningReplica

    func run() throws {
        do { Terminal.say(try replica.link().ask("readmit")) } catch { throw fail("member readmit", error) }
    }
}

struct MemberHandOver: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "hand-over",
        abstract: "Have another member order, as before the sequencer's machine is worked on.",
        discussion: "Ask any member. Without --to, that one takes over only if no other can.")

    @OptionGroup var replica: RunningReplica
    @Option(
        help: ArgumentHelp(
            "Who takes over (default: the member that is least behind).", valueName: MemberName.valueName))
    var to: MemberName?
    private static let timeout: Duration = .seconds(5)

    func run() throws {
        do {
            let replica = try replica.link()
            let chosen = try replica.ask("hand-over" + (to.map { " \(try $0.number(at: replica))" } ?? ""))
            let deadline = ContinuousClock.now + Self.timeout
            var askedAt = ContinuousClock.now
            while ContinuousClock.now < deadline {
                if let sequencer = try replica.page().report?.sequencer, sequencer == Int(chosen) {
                    return Terminal.say("replica \(sequencer) orders now")
                }
                // A member other than the sequencer sends one datagram, which may be lost.
                if ContinuousClock.now > askedAt + .seconds(1) {
                    _ = try? replica.ask("hand-over \(chosen)")
                    askedAt = .now
                }
                usleep(10_000)
            }
            throw CLIError(
                "replica \(chosen) did not take over: it may be too far behind, or hear too few members; try another one with --to"
            )
        } catch {
            throw fail("member hand-over", error)
        }
    }
}
