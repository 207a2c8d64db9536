// Which seats are taken, in which roles, and what a quorum of them is (PROTOCOL §10, roles).

/// The roles and quorums of one epoch.
public struct Shape: Equatable, Sendable {
    /// Voters and witnesses. Quorums contain nobody else ◆.
    public internal(set) var acceptors: MemberSet
    public internal(set) var learners: MemberSet = MemberSet()
    /// Members without a state: witnesses, and learners that become witnesses or were some.
    public internal(set) var stateless: MemberSet = MemberSet()
    /// Learners that the sequencer promotes once they are close behind.
    public internal(set) var joining: MemberSet = MemberSet()
    /// Learners whose seats the sequencer vacates next.
    public internal(set) var leaving: MemberSet = MemberSet()
    public internal(set) var quorums: QuorumCode = .founding

    /// As a cluster begins.
    public init(founders: Int) { acceptors = .first(founders) }

    public var members: MemberSet { acceptors.union(learners) }

    public func role(of member: ReplicaID) -> SeatRole {
        guard acceptors.contains(member) else { return learners.contains(member) ? .learner : .vacant }
        return stateless.contains(member) ? .witness : .voter
    }

    /// Checks the quorums exactly, as a start does ◆. Cost: that of loading them.
    public func checkedQuorums(founding: Quorums) throws(QuorumError) -> Quorums {
        if quorums == .founding, acceptors.count == founding.members { return founding.placed(on: acceptors) }
        guard let plan = quorums.plan else { throw QuorumError("quorums: none are named for the members \(acceptors)") }
        return try plan.quorums(members: acceptors.count, allowSingleCopy: true).placed(on: acceptors)
    }
}

// The sets in the order in which entries and messages store them.
extension Shape {
    static var setCount: Int { 5 }

    subscript(set place: Int) -> MemberSet {
        get { self[keyPath: Self.path(place)] }
        set { self[keyPath: Self.path(place)] = newValue }
    }
    private static func path(_ place: Int) -> WritableKeyPath<Shape, MemberSet> {
        switch place {
        case 0: \.acceptors
        case 1: \.learners
        case 2: \.stateless
        case 3: \.joining
        default: \.leaving
        }
    }

    /// Whether the sets fit each other. Every change keeps it so.
    var isSound: Bool {
        !acceptors.isEmpty && members.width <= Limits.members && acceptors.intersection(learners).isEmpty
            && stateless.isSubset(of: members) && joining.union(leaving).isSubset(of: learners)
    }
}

extension Shape: CustomStringConvertible {
    public var description: String {
        let sets = [
            ("voters", acceptors.subtracting(stateless)), ("witnesses", acceptors.intersection(stateless)),
            ("learners", learners), ("joining", joining), ("leaving", leaving),
        ]
        let sizes: String =
            switch quorums.plan {
            case .sizes(let phase1, let classic, let fast): "quorums (\(phase1), \(classic), \(fast))"
            case .rules: "quorums by rules"
            case nil: "the founding quorums"
            }
        return (sets.filter { !$0.1.isEmpty }.map { "\($0) \($1)" } + [sizes]).joined(separator: ", ")
    }
}

/// Remembers checked quorums: their tables take long to make, and are never freed.
struct QuorumCache {
    private let founding: Quorums
    private var known: [(code: QuorumCode, acceptors: MemberSet, quorums: Quorums?)] = []

    init(founding: Quorums) { self.founding = founding }

    /// `nil` where they are not safe.
    mutating func quorums(of shape: Shape) -> Quorums? {
        if let found = known.last(where: { $0.acceptors == shape.acceptors && $0.code == shape.quorums }) {
            return found.quorums
        }
        let quorums = try? shape.checkedQuorums(founding: founding)
        known.append((shape.quorums, shape.acceptors, quorums))
        return quorums
    }
}
