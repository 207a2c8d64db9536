// `recover`: when too few members are left, the state of one of them becomes a file, with which a new cluster begins.
import ArgumentParser
import Glibc
import Trireme
import TriremeCLISupport
import TriremeRuntime
import TriremeShards
import TriremeTerminal

package struct RecoverCommand<Service: ServedService>: ParsableCommand {
    package static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "recover",
            abstract: "Save what one member still holds, when too few are left to decide anything.",
            discussion: """
                Reads the data directory of a member that does not run, and changes nothing there. It says how far that state reaches, and \
                what is lost with the other members. With --accept-loss it then writes the state to a file, and prints the commands \
                that begin a new cluster with it.

                Bring members back instead, as long as their disks are whole: nothing is lost then.
                """)
    }

    @Argument(help: ArgumentHelp("The file to make, with --accept-loss.", valueName: "file"))
    var file: String?
    @Option(help: ArgumentHelp("The data directory of a member that does not run.", valueName: "dir"))
    var from: String
    @Option(
        help: ArgumentHelp(
            "The old cluster's JSON file (default: cluster.json in the directory, or beside it).",
            valueName: "file"))
    var config: String?
    @Flag(help: "Write the file, though commands may be lost whose clients have seen them acknowledged.")
    var acceptLoss = false
    @Option(help: ArgumentHelp("Leave out this slot and all later ones.", valueName: "slot"))
    var beforeSlot: UInt64?
    @OptionGroup var shard: ShardOption

    package init() {}

    package func validate() throws {
        guard !acceptLoss || file != nil else {
            throw ValidationError("--accept-loss writes a file: name one that does not exist yet")
        }
    }

    package func run() throws {
        do {
            let config =
                config ?? (ServedMember.isKept(in: from) ? ServedMember.keptFile(in: from) : "\(parent)cluster.json")
            guard self.config != nil || access(config, F_OK) == 0 else {
                throw CLIError("there is no \(config): name the old cluster's file with --config")
            }
            let configuration = try shard.configuration(in: ClusterFile.load(config), named: config)
            // --from may name the shard's own directory, too.
            let isHost = try HostDirectory.record(at: from) != nil
            let directory = isHost ? try ShardOption.directory(from, shard: shard.id).path : from
            try Service.check(ClusterFile.load(config), source: config, directory: directory, isWitness: false)
            var progress = ByteProgress()
            let found = try ReplicaHost.recover(
                configuration, dataDirectory: directory, machine: Service.makeMachine(configuration), to: file ?? "",
                beforeSlot: beforeSlot,
                progress: { progress.tell($0, $1, of: $2) },
                acceptsLoss: {
                    tell($0)
                    return acceptLoss
                })
            guard let found, let file else {
                Terminal.say(
                    "Nothing was written. To begin a new cluster with this state, add --accept-loss and the name of a new file."
                )
                // Whoever named a file counts on it.
                if file != nil { throw ExitCode(1) }
                return
            }
            Terminal.say("\(file) has the state at slot \(found.slot), \(Format.grouped(found.lengthBytes)) bytes.")
            if Service.port == .resp {
                Terminal.say(
                    "That is a state of the key-value service. A service that embeds Trireme has to call Replica.recover or trireme_recover instead."
                )
            }
            if let shard = shard.id { return tellCommands(shard: shard, config, file) }
            try tellCommands(configuration, config, file, clusterID: found.drawClusterID())
        } catch let code as ExitCode {
            throw code
        } catch {
            throw fail("recover", error)
        }
    }

    /// Where the directory lies: empty, or with a slash at its end.
    private var parent: Substring {
        from.lastIndex { $0 != "/" }.flatMap { from[...$0].lastIndex(of: "/") }.map { from[...$0] } ?? ""
    }

    private func tell(_ state: SurvivingState) {
        Terminal.say(
            "\(from) has the state of member \(state.member) up to slot \(state.slot). Its last command was ordered at "
                + "\(utcText(microseconds: state.timestamp)).")
        if state.votedSlots > 0 {
            Terminal.say(
                "That includes the last \(Self.slots(state.votedSlots)), for which this member has voted without learning the decision, "
                    + "since clients may have been answered.")
        }
        Terminal.say(
            "May be lost: commands that only the other members have, even if their clients have seen them acknowledged."
        )
        if state.slotsLeftOut > 0 {
            Terminal.say("Left out, as --before-slot says: everything after slot \(state.slot).")
        }
        if state.slotsBehindGap > 0 {
            Terminal.say(
                "Lost: \(Self.slots(state.slotsBehindGap)) after slot \(state.slot), since something is missing here before them."
            )
        }
        if state.hasDiverged {
            Terminal.say(
                "This member's state differed from other members': if another member is left, take its directory instead."
            )
        }
        if state.isDamaged {
            Terminal.say(
                "This directory is damaged (trireme log verify says where): if another member is left, look at its state, too."
            )
        }
    }
    private static func slots(_ count: UInt64) -> String { count == 1 ? "slot" : "\(count) slots" }

    private func tellCommands(shard: Int, _ config: String, _ file: String) {
        Terminal.say(
            """

            A new cluster needs all shards. Stop the clients, and collect one file for each shard in a new directory:

                mkdir set && mv \(file.shellWord) \(BackupSet.file(ofShard: shard, in: "set"))
                trireme backup set/shard-N --shard N --data DIR    # for every other shard, on one of its hosts
                trireme backup collect set --config \(config.shellWord) --accept-skew

            Then run trireme restore with that directory for every host of the new cluster.
            """)
    }

    /// To be typed as they are, on one machine; on several, each where its member shall live.
    private func tellCommands(_ old: Configuration, _ config: String, _ file: String, clusterID: String)
        throws
    {
        func directory(_ id: Int) -> String { "\(parent)new-\(id)".shellWord }
        Terminal.say(
            "\nTo begin a new cluster with it, write its file. This is the old one with another clusterID; change the members as you need, since it may list some that have left:\n"
        )
        var required: Configuration = old
        _ = try RequiredAccess(in: from, &required, written: old, source: config)
        required.clusterID = ClusterID(clusterID) ?? required.clusterID
        // The new file may be in another folder than the old one.
        let configuration: Configuration = (required.founded == nil ? required : Self.founding(like: required))
            .withAbsolutePaths
        Terminal.say("    printf '%s\\n' \(ClusterFileText.whole(configuration).line.shellWord) >new.json")
        if old.members.contains(where: { $0.role != .voter }) {
            Terminal.say(
                "\nOnly voters found a cluster, so this file makes each learner a voter and leaves out each witness. "
                    + "If the cluster still had those roles at its end, bring them back with trireme member role and trireme member add."
            )
        }
        if old.founded != nil, old.quorums != nil {
            Terminal.say(
                "\nThe members have changed, so this file has majorities in place of the old quorums. Add others if you need them."
            )
        }
        Terminal.say("\nCopy both files to the members' hosts, and make every member before any of them starts:\n")
        for member in configuration.members {
            Terminal.say(
                "    trireme restore \(file.shellWord) --config new.json --replica \(member.id) --data \(directory(member.id))"
            )
        }
        Terminal.say("\nThen start all of them:\n")
        for member in configuration.members {
            Terminal.say(
                "    \(Terminal.programName) serve --config new.json --replica \(member.id) --data \(directory(member.id))"
            )
        }
    }
    /// Only voters found a cluster, and their numbers have no gaps.
    private static func founding(like changed: Configuration) -> Configuration {
        var founding = changed
        (founding.founded, founding.epoch, founding.quorums) = (nil, 1, nil)
        founding.members = changed.members.filter { $0.role != .witness }
        for id in founding.members.indices { (founding.members[id].id, founding.members[id].role) = (id, .voter) }
        // The cluster does not record the ports of a member that was added.
        let path = Service.port.path
        let needsPorts: Bool = Service.port == .resp || founding.members.contains { $0[keyPath: path] != nil }
        for id in founding.members.indices where needsPorts && founding.members[id][keyPath: path] == nil {
            let taken = founding.members.filter { $0.address == founding.members[id].address }.compactMap {
                $0[keyPath: path]
            }
            let first = founding.members.compactMap { $0[keyPath: path] }.first ?? UInt16(Service.port.usual)
            founding.members[id][keyPath: path] = (first...UInt16.max).first { !taken.contains($0) }
        }
        if founding.members.count < 3 { founding.allowSingleCopy = true }
        // These may have been meant for members that have left.
        if (try? founding.validate()) == nil { (founding.announcedMembers, founding.sequencer) = (0, .anywhere) }
        return founding
    }
}
