// The forms of quorums that have names.

extension QuorumPlan {
    /// Members in rows, filled one after the other: a row is a `Q1`, a column a `Q2`; every row meets every column.
    public static func grid(rows: Int, columns: Int) throws(QuorumError) -> QuorumPlan {
        try Quorums.checkShape("a grid of \(rows) × \(columns)", rows, columns)
        let inRows = (0..<rows).map { row in MemberSet((0..<columns).map { row * columns + $0 }) }
        let inColumns = (0..<columns).map { column in MemberSet((0..<rows).map { $0 * columns + column }) }
        return .rules(phase1: .sets(inRows), classic: .sets(inColumns), fast: nil)
    }

    /// `ofEach` members of every group are a `Q2`; of any one group, as many as leave fewer than that are a `Q1`: with
    /// `ofEach` = 1 a whole group.
    public static func groups(_ groups: [MemberSet], ofEach: Int = 1) throws(QuorumError) -> QuorumPlan {
        let n = groups.reduce(0) { $0 + $1.count }
        guard n <= Limits.members, MemberSet(groups.flatMap(\.members)) == .first(n) else {
            throw QuorumError(
                "quorums: the groups \(groups.map(\.description).joined(separator: " ")) must hold each of up to "
                    + "\(Limits.members) members, from 0 on, once")
        }
        let smallest = groups.map(\.count).min() ?? 0
        guard (1...max(1, smallest)).contains(ofEach), smallest > 0 else {
            throw QuorumError(
                "quorums: \(ofEach) of each group, of which the smallest has \(smallest); 1 to \(max(1, smallest)) are "
                    + "possible, and no group may be empty")
        }
        return .rules(
            phase1: .some(1, of: groups.map { .atLeast($0.count - ofEach + 1, of: $0) }),
            classic: .some(groups.count, of: groups.map { .atLeast(ofEach, of: $0) }), fast: nil)
    }
}

extension Quorums {
    /// See ``QuorumPlan/grid(rows:columns:)``.
    public static func grid(rows: Int, columns: Int, allowSingleCopy: Bool = false) throws(QuorumError) -> Quorums {
        try QuorumPlan.grid(rows: rows, columns: columns)
            .quorums(members: rows * columns, allowSingleCopy: allowSingleCopy)
    }

    /// See ``QuorumPlan/groups(_:ofEach:)``.
    public static func groups(_ groups: [MemberSet], ofEach: Int = 1, allowSingleCopy: Bool = false)
        throws(QuorumError) -> Quorums
    {
        try QuorumPlan.groups(groups, ofEach: ofEach)
            .quorums(members: groups.reduce(0) { $0 + $1.count }, allowSingleCopy: allowSingleCopy)
    }

    /// So many groups of one size, filled one after the other.
    public static func groups(of size: Int, count: Int) throws(QuorumError) -> [MemberSet] {
        try checkShape("\(count) groups of \(size)", count, size)
        return (0..<count).map { group in MemberSet(group * size..<(group + 1) * size) }
    }

    fileprivate static func checkShape(_ what: String, _ a: Int, _ b: Int) throws(QuorumError) {
        guard a > 0, b > 0, a <= Limits.members, b <= Limits.members, a * b <= Limits.members else {
            throw QuorumError(
                "quorums: \(what); both are at least 1, and together there are at most \(Limits.members) members")
        }
    }
}
