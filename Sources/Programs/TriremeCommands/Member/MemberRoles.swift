// `trireme member add`, `remove`, `role` and `quorums`: a cluster grows and shrinks while it runs (docs/operating/members.md).
import ArgumentParser
import Trireme
import TriremeCLISupport
import TriremeTerminal

struct MemberAdd: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Add a member to the running cluster.",
        discussion: """
            Ask any member. It prints the command that starts the new machine. That one begins as a learner, catches up, and \
            then gets its role by itself.

            A voter stores, votes and serves clients. A learner never votes. A witness has no state machine and no clients.
            """)

    @Option(help: ArgumentHelp("IP address or host name of the new machine.", valueName: "address"))
    var address: String
    @Option(help: "What the member does once it has caught up.")
    var role: MemberRole = .voter
    @Option(help: ArgumentHelp("Its number, 0 to 14 (default: the lowest vacant one).", valueName: "id"))
    var id: Int?
    @OptionGroup var change: ChangeOptions

    func run() throws {
        try change.run(.init("add", id, try change.word(address: address), more: role.rawValue)) { replica, id in
            guard let id, let page = try? replica.page().report,
                !page.members.dropFirst(id).prefix(1).contains(where: \.isHeard)
            else { return }
            guard let file = try? ClusterFile.parse(try replica.ask("file").utf8) else {
                return Terminal.say("\nMember \(id) was added. Repeat this command to see how to start it.")
            }
            Terminal.say("\n" + (change.replica.startOfHost(member: id, in: file) ?? start(id, file, asked: page.me)))
        }
    }

    private func start(_ id: Int, _ file: Configuration, asked: Int) -> String {
        NewMachine(id: id, address: address, in: file, asked: asked)
            .instructions(noun: "member", asking: change.replica.words, user: change.replica.remote.credentials.user)
    }
}

struct MemberRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Remove a member for good.",
        discussion: """
            Ask any member. The member may be down, the sequencer, or the one that is asked. Its replica ends once it hears of \
            that. Name the next quorums where the present ones are not majorities.

            In a script, name the member by its address: the next new member gets its number.
            """)

    @Argument(help: ArgumentHelp("The member to remove.", valueName: MemberName.valueName))
    var member: MemberName
    @OptionGroup var quorums: NextQuorums
    @OptionGroup var change: ChangeOptions

    func run() throws {
        try change.run(.init("remove", nil, member.address, more: try quorums.json()), of: member) { _, member in
            Terminal.say("Member \(member) was removed. Its data directory is of no more use.")
        }
    }
}

struct MemberSetRole: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "role", abstract: "Make a voter of a learner, or a learner of a voter.",
        discussion: """
            Ask any member. A learner has to be close behind. A witness stays one until it is removed. Name the next quorums \
            where the present ones are not majorities.
            """)

    @Argument(help: ArgumentHelp("The member.", valueName: MemberName.valueName))
    var member: MemberName
    @Argument(help: "Its new role.")
    var role: MemberRole
    @OptionGroup var quorums: NextQuorums
    @OptionGroup var change: ChangeOptions

    func run() throws {
        try change.run(.init("role", nil, role.rawValue, more: try quorums.json()), of: member) { _, member in
            Terminal.say("Member \(member) is a \(role.rawValue) from now on.")
        }
    }
}

struct MemberQuorums: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "quorums", abstract: "Change the quorums of the running cluster.",
        discussion: """
            Ask any member. Grids and groups are filled with the voters and witnesses in the order of their numbers.

            Examples:
              trireme member quorums 4,2,4 --data DIR
              trireme member quorums --grid 2x3 --data DIR
              trireme member quorums --rules '{"groups": [[0, 3], [1, 4], [2, 7]]}' --data DIR
            """)

    @Argument(help: ArgumentHelp("Sizes of the quorums.", valueName: "Q1,Q2,QF"))
    var sizes: String?
    @OptionGroup var quorums: NextQuorums
    @OptionGroup var change: ChangeOptions

    func validate() throws {
        guard (sizes == nil) != (try quorums.json() == nil) else {
            throw ValidationError("name the quorums in one way: three sizes such as 2,2,3, --grid, --groups or --rules")
        }
    }

    func run() throws {
        let json = try sizes.map { try QuorumOptions.sizes($0, named: "the argument").json.line } ?? quorums.json()
        try change.run(.init("quorums", nil, nil, more: json)) { _, _ in Terminal.say("These quorums are in force.") }
    }
}

/// The quorums after a change.
struct NextQuorums: ParsableArguments {
    @OptionGroup var form: QuorumOptions
    @Option(help: ArgumentHelp("Any quorums, as a cluster file has them. They name members by id.", valueName: "json"))
    var rules: String?

    func validate() throws {
        guard let rules else { return }
        guard form.isEmpty else {
            throw ValidationError("--rules says what --quorums, --grid and --groups say: give one")
        }
        guard rules.first(where: { !$0.isWhitespace }).map("{[".contains) == true else {
            throw ValidationError(
                "--rules is not JSON; what a cluster file has as quorums is needed, such as {\"grid\": [2, 3]}")
        }
    }

    func json() throws -> String? { try rules ?? form.system()?.json.line }
}
