// `trireme member replace` and `trireme member move`: who the members are, and where they are reached.
import ArgumentParser
import Glibc
import Trireme
import TriremeCLISupport
import TriremeControl
import TriremeTerminal

struct MemberReplace: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "replace", abstract: "Give a member's place to another machine.",
        discussion: """
            Ask any other member. From then on all refuse the former machine's data directory, and they reach the new one at its address. Start \
            that one with an empty directory and --join.

            A machine that has lost its disk and keeps its address needs no such command: start it with --join.
            """)

    @Argument(help: ArgumentHelp("The member whose place it is.", valueName: MemberName.valueName))
    var member: MemberName
    @Option(
        help: ArgumentHelp(
            "IP address or host name of the new machine (default: that of the former one).", valueName: "address"))
    var address: String?
    @OptionGroup var change: ChangeOptions

    func run() throws {
        try change.run(.init("replace", nil, try change.word(address: address)), of: member) { replica, member in
            let done = "Member \(member) was replaced: all others refuse its former data directory from now on.\n\n"
            let file = try? ClusterFile.parse(replica.ask("file").utf8)
            if let file, let start = change.replica.startOfHost(member: member, in: file) {
                return Terminal.say(done + start)
            }
            guard file?.isOperable != true else {
                return Terminal.say(done + NewMachine.ofEmbedded("member", member, asking: change.replica.words))
            }
            Terminal.say(
                done + "Start the new machine, with "
                    + (address.map { "\"\($0)\" as its address in its copy of the cluster file, and " }
                        ?? "")
                    + "an empty directory:\n\n    trireme serve --config cluster.json --replica \(member) --data DIR --join"
                    + "\n\nIf the members have changed since that file was written, trireme member file prints the one in force."
            )
        }
    }
}

struct MemberMove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "move", abstract: "Tell all members the new address of one that keeps its data directory.",
        discussion: """
            Stop the member, carry its directory to the new machine, and start it there with its new address in its copy of the cluster file. \
            A member that was added keeps that copy in its directory, as cluster.json. Ask any other member.
            """)

    @Argument(help: ArgumentHelp("The member that moves.", valueName: MemberName.valueName))
    var member: MemberName
    @Option(help: ArgumentHelp("Its new IP address or host name.", valueName: "address"))
    var address: String
    @OptionGroup var change: ChangeOptions

    func run() throws {
        try change.run(.init("move", nil, try change.word(address: address)), of: member) { _, member in
            Terminal.say("All members reach member \(member) at \(address) from now on.")
        }
    }
}

/// What every change does: check, perhaps ask, change, and say for certain how it has ended.
struct ChangeOptions: ParsableArguments {
    private static let unknownCode: Int32 = 2

    @OptionGroup var replica: RunningReplica
    @Flag(help: "Say what would happen and what the cluster survives then, and change nothing.")
    var dryRun = false
    @Flag(
        help:
            "Do not ask, and do not refuse a healthy member, a shared address, or a cluster that survives less than it should."
    )
    var force = false

    /// Refuses what would not be one word of a request.
    func word(address: String?) throws -> String? {
        if let address, address.isEmpty || address == "-" || address.contains(where: \.isWhitespace) {
            throw fail(
                "member",
                CLIError(
                    "--address is \"\(address)\"; an IP address such as 10.0.0.9 or fd00::9, or a host name is needed"))
        }
        return address
    }

    func run(_ words: ChangeWords, of name: MemberName, tellDone: (any ReplicaLink, Int) throws -> Void) throws {
        try run(words, name) { replica, member in try member.map { try tellDone(replica, $0) } }
    }

    /// Whether the change holds because no member has the address any more.
    private func hasLeft(_ name: MemberName, _ words: ChangeWords, at replica: any ReplicaLink) throws -> Bool {
        guard try name.find(at: replica) == nil else { return false }
        guard words.isOfSeat, let next = words.value else { return words.verb == "remove" }
        return try MemberName.address(next).find(at: replica) != nil
    }

    /// - Parameter tellDone: gets the replica, and the member that was changed.
    func run(_ words: ChangeWords, _ name: MemberName? = nil, tellDone: (any ReplicaLink, Int?) throws -> Void) throws {
        var words = words
        words.force = force
        do {
            let replica = try replica.link()
            RunningReplica.awaitSettling()
            if let name {
                guard try !hasLeft(name, words, at: replica) else {
                    return Terminal.say(
                        "No member is at \(name.address ?? "")\(words.isOfSeat ? ", and one is at \(words.value ?? "")" : ""), so nothing has to change."
                    )
                }
                words.member = try name.number(at: replica)
            }
            var plan = try replica.ask("plan \(words)").split(separator: " ", maxSplits: 1).map(String.init)
            guard plan.count == 2 else { throw CLIError("the replica's answer makes no sense: check its release") }
            guard plan[0] != "unknown" else { throw Unknown(description: plan[1]) }
            let verdict = MemberChangePlan.Verdict(rawValue: plan[0])
            if !words.isOfSeat {
                plan =
                    plan[1].split(separator: " ", maxSplits: 1, omittingEmptySubsequences: false).map(String.init) + [
                        ""
                    ]
                // A new member gets the number that was shown.
                words.member = Int(plan[0])
            }
            guard verdict != .holds, !dryRun else {
                Terminal.say(plan[1])
                if words.verb == "add", !dryRun { try tellDone(replica, words.member) }
                return
            }
            if verdict == .asks, isatty(STDIN_FILENO) == 1 {
                Terminal.write("\(plan[1])\nGo on? [y/N] ", to: STDERR_FILENO)
                let answer = Interruption.line(from: STDIN_FILENO)?.lowercased()
                guard ["y", "yes"].contains(answer) else { throw CLIError("nothing was changed") }
            } else if !words.isOfSeat {
                Terminal.say(plan[1])
            }
            let signals = SignalWatch()
            let ticket: String
            do { ticket = try replica.ask("change \(words)") } catch let error as RemoteReplica.NoAnswer {
                throw error.mayHaveArrived ? Unknown(after: error) : error
            }
            if ticket != "holds" { try wait(for: ticket, at: replica, signals) }
            try tellDone(replica, words.member)
        } catch {
            throw fail("member \(words.verb)", error, code: error is Unknown ? Self.unknownCode : 1)
        }
    }

    private struct Unknown: Error, CustomStringConvertible {
        let description: String

        init(description: String) { self.description = description }
        init(after error: any Error) {
            description =
                "\(error); the change may still take effect: repeat it with --dry-run, which says whether it holds"
        }
    }

    /// Ctrl-C withdraws the change.
    private func wait(for ticket: String, at replica: any ReplicaLink, _ signals: SignalWatch) throws {
        while true {
            let question = signals.wait(milliseconds: 20) == .none ? "changed" : "withdraw"
            let answer: String
            do { answer = try replica.ask("\(question) \(ticket)") } catch {
                if question == "changed", (error as? RemoteReplica.NoAnswer)?.isInterruption == true { continue }
                throw Unknown(after: error)
            }
            let words = answer.split(separator: " ", maxSplits: 1).map(String.init)
            switch words[0] {
            case "yes": return
            case "failed": throw CLIError(words[1])
            case "unknown": throw Unknown(description: words[1])
            default: continue
            }
        }
    }
}

struct MemberOkToStop: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ok-to-stop",
        abstract: "Say by the exit code whether the others elect and decide without a member: 0 if they do.",
        discussion: "At a host with shards and without --shard, the number is that of a host, and all its shards count."
    )

    @Argument(help: ArgumentHelp("The member that is to be stopped.", valueName: MemberName.valueName))
    var member: MemberName
    @OptionGroup var replica: RunningReplica

    func run() throws {
        do {
            let replica = try replica.link()
            RunningReplica.awaitSettling()
            let member = try member.number(at: replica)
            _ = try replica.ask("ok-to-stop \(member)")
            Terminal.say("The others go on without member \(member).")
        } catch {
            throw fail("member ok-to-stop", error)
        }
    }
}
