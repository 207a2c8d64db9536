// How a command names a member: by its number, or by its address. A number may be given out again.
import ArgumentParser
import Trireme
import TriremeTerminal

enum MemberName: ExpressibleByArgument {
    case number(Int)
    case address(String)

    static let valueName: String = "id|address"

    init?(argument: String) {
        guard Int(argument) != nil || IPv4.parse(argument) != nil || HostName.isValid(argument) else { return nil }
        self = Int(argument).map(Self.number) ?? .address(argument)
    }

    var address: String? { if case .address(let text) = self { text } else { nil } }

    /// `nil` where no member has the address.
    func find(at replica: any ReplicaLink) throws -> Int? {
        switch self {
        case .number(let id): id
        case .address(let text): Int(try replica.ask("number \(text)"))
        }
    }

    func number(at replica: any ReplicaLink) throws -> Int {
        guard let id = try find(at: replica) else {
            throw CLIError("no member is at \(address ?? ""): trireme member list shows the addresses")
        }
        return id
    }

    /// The replica's side of ``find(at:)``. May look up a name.
    static func member(at text: String, of host: ReplicaHost) throws -> Int? {
        let (address, report) = (try ReplicaHost.address(text), host.board.report)
        let ids = report.ids.filter { report.members[$0].address == address }
        guard ids.count < 2 else {
            throw CLIError("\(Configuration.list("member", ids)) share \(text): name one by its number")
        }
        if ids.isEmpty { try report.checkKnowsMembers() }
        return ids.first
    }
}
