// How a command names a member: by its number, or by its address. A number may be given out again.
import ArgumentParser
import Trireme
import TriremeTerminal

enum MemberName: ExpressibleByArgument {
    case number(Int)
    case address(String)

    static let valueName: String = "id|address"

    init?(argument: String) {
        guard Int(argument) != nil || IPAddress(argument) != nil || HostName.isValid(argument) else { return nil }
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
}
