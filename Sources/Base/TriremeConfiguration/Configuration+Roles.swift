// The roles of members, and what the cluster file says once members or quorums have changed (docs/operating/members.md).
import TriremeBasics

/// What a member does in its cluster.
public enum MemberRole: String, Sendable, CaseIterable {
    /// It stores, votes, executes and serves clients.
    case voter
    /// It stores, executes and serves clients, and never votes.
    case learner
    /// It stores and votes. It has no state machine and no clients.
    case witness

    /// `nil` for a vacant number.
    package init?(_ role: SeatRole) {
        switch role {
        case .vacant: return nil
        case .learner: self = .learner
        case .witness: self = .witness
        case .voter: self = .voter
        }
    }
    package var seatRole: SeatRole {
        switch self {
        case .voter: .voter
        case .learner: .learner
        case .witness: .witness
        }
    }
}

extension Configuration {
    /// How a cluster began. Every member has to know it, since the layout of messages and logs follows from it.
    public struct Founding: Sendable, Equatable {
        /// How many members founded the cluster.
        public var members: Int
        /// The quorums that the founders began with; `nil`: the defaults.
        public var quorums: QuorumSystem?

        /// Takes the values from the configuration that founded the cluster.
        public init(members: Int, quorums: QuorumSystem? = nil) {
            self.members = members
            self.quorums = quorums
        }
    }

    /// The member with this id. Once members have changed, ids may have gaps, and are no indices of ``members``.
    public func member(_ id: Int) -> Member? { members.first { $0.id == id } }

    package var founding: Founding { founded ?? Founding(members: members.count, quorums: quorums) }
    /// The ids of voters and witnesses.
    package var acceptors: [Int] { members.filter { $0.role != .learner }.map(\.id) }
    /// The quorums of ``acceptors``, as written or by default.
    package var listedQuorums: QuorumSystem {
        quorums
            ?? (founded == nil
                ? .sizes(Self.defaultQuorums(members: members.count))
                : QuorumSystem(.majorities(of: acceptors.count), among: acceptors))
    }

    /// Only then does the cluster choose the quorums after a change of its voters.
    package var hasMajorities: Bool { (try? listedQuorums.checked(among: acceptors).quorums.areMajorities) == true }

    /// The ids in words: "0 to 2", or "1, 3, 4".
    package var memberIDs: String { Self.words(members.map(\.id)) }
    package static func words(_ ids: [Int]) -> String {
        ids == Array(ids.indices) ? "0 to \(ids.count - 1)" : ids.map(String.init).joined(separator: ", ")
    }

    /// Refuses the configuration of a changed cluster where a new cluster is to begin.
    package func checkFounds() throws(TriremeError) {
        if let changed = shards.first(where: { $0.founded != nil }) { try ofShard(changed.id).checkFounds() }
        guard founded != nil else { return }
        throw TriremeError(
            .invalidConfiguration,
            "founded is set, so this describes a cluster that has run, and cannot found one: start a new member of it with \(.join); "
                + "for a new cluster, take out founded, epoch and all roles, and number the members from 0")
    }

    func validateRoles() throws(TriremeError) {
        func invalid(_ message: Sentence) -> TriremeError { TriremeError(.invalidConfiguration, message) }
        let source: Sentence = "\(.memberFilePrints) the right values"
        guard let founded else {
            if let member = members.first(where: { $0.role != .voter }) {
                throw invalid(
                    "members: member \(member.id) has role \"\(member.role.rawValue)\", and only voters found a cluster: take that member "
                        + "out, add it to the running cluster with \(.memberAdd), and start it with \(.join)")
            }
            guard epoch == 1 else { throw invalid("epoch is \(epoch), and founded is missing: \(source)") }
            return
        }
        guard (2...Int(UInt32.max)).contains(epoch) else {
            throw invalid("epoch is \(epoch) or missing; with founded it is 2 or more: \(source)")
        }
        guard (1...Limits.members).contains(founded.members) else {
            throw invalid("founded.members is \(founded.members); it must be in 1 ... \(Limits.members): \(source)")
        }
        guard members.contains(where: { $0.role == .voter }) else {
            throw invalid("members: none has the role \"voter\", and a cluster has one at least: \(source)")
        }
        if let witness = members.first(where: { $0.role == .witness }), durability == .memory {
            throw invalid("members: member \(witness.id) is a witness, which needs durability \"disk\": \(source)")
        }
    }
}
