// What an operator may ask for in a random walk: other members, roles or quorums (PROTOCOL §10, roles).
import TriremeCore

/// In a path it reads `remove1` or `quorums2`.
struct RoleChange: Equatable, CustomStringConvertible {
    enum Kind: String, CaseIterable {
        case addVoter, addLearner, addWitness, remove, promote, demote, quorums
    }
    /// Quorums for any number of acceptors.
    enum Form: Int, CaseIterable {
        case majorities, largeQ1, largeQ2, weights, grid
        /// They do not meet, so nobody may propose them.
        case unsafe

        func plan(_ n: Int) -> QuorumPlan? {
            func sizes(phase1: Int, classic: Int? = nil) -> QuorumPlan {
                .sizes(
                    phase1: phase1, classic: classic ?? n - phase1 + 1,
                    fast: Quorums.smallestFast(members: n, phase1: phase1))
            }
            let weights = Array(repeating: 1, count: n - 1) + [2]
            return switch self {
            case .majorities: .majorities(of: n)
            case .largeQ1: sizes(phase1: max(n - 1, n / 2 + 1))
            case .largeQ2: sizes(phase1: max(1, n / 2))
            case .weights: .rules(phase1: nil, classic: .weight((n + 1) / 2 + 1, of: weights), fast: nil)
            case .grid: try? .grid(rows: 2, columns: n / 2)
            case .unsafe: sizes(phase1: max(1, n / 2), classic: max(1, n / 2))
            }
        }
        func code(_ n: Int) -> QuorumCode? { plan(n).flatMap { try? QuorumCode($0) } }
    }

    let kind: Kind
    /// A member, or a ``Form``.
    let number: Int

    static let all: [RoleChange] = Kind.allCases.flatMap { kind in
        (0..<(kind == .quorums ? Form.allCases.count : Bounds.mostNumbers(founders: Bounds.mostMembers))).map {
            RoleChange(kind: kind, number: $0)
        }
    }
    var description: String { "\(kind)\(number)" }

    /// Whether it has something to do where these are the members. The core has to refuse the others.
    func fits(_ shape: Shape) -> Bool {
        let role = shape.role(of: ReplicaID(number))
        return switch kind {
        case .addVoter, .addLearner, .addWitness: role == .vacant
        case .remove: role != .vacant
        case .promote: role == .learner
        case .demote: role == .voter
        case .quorums: true
        }
    }

    /// The request to a replica that has these members and quorums. Where those are no majorities, it names majorities.
    func request(in shape: Shape, quorums: Quorums) -> ShapeChange? {
        let member = ReplicaID(number)
        func assign(_ role: SeatRole) -> ShapeChange {
            let growth = (role == .voter || role == .witness ? 1 : 0) - (shape.acceptors.contains(member) ? 1 : 0)
            let named =
                growth == 0 || quorums.areMajorities ? nil : Form.majorities.code(max(1, quorums.members + growth))
            return .assign(role, to: member, quorums: named, in: shape)
        }
        return switch kind {
        case .addVoter: .add(member, as: .voter, at: 0, to: shape)
        case .addLearner: .add(member, as: .learner, at: 0, to: shape)
        case .addWitness: .add(member, as: .witness, at: 0, to: shape)
        case .remove: assign(.vacant)
        case .promote: assign(shape.stateless.contains(member) ? .witness : .voter)
        case .demote: assign(.learner)
        case .quorums: Form(rawValue: number)?.code(quorums.members).map { .quorums($0, of: shape) }
        }
    }
}

/// What the cluster file tells a machine that joins under a number that was vacant.
struct JoinFile {
    let listed: ListedMembers
    let isWitness: Bool
}
