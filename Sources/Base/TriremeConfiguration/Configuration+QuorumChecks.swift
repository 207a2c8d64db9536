// From the quorums that a configuration names to those that the core evaluates.
import TriremeBasics

extension Configuration.QuorumSystem {
    /// Members that the form itself speaks of; `nil` where that is open.
    package var namedMembers: Int? {
        switch self {
        case .sizes, .rules: nil
        case .grid(let rows, let columns):
            rows.multipliedReportingOverflow(by: columns).overflow ? nil : rows * columns
        case .groups(let groups, _): groups.reduce(0) { $0 + $1.count }
        case .weighted(let weights, _, _, _): weights.count
        }
    }

    /// Checks them exactly, for the members 0, 1, 2 ….
    /// - Throws: one sentence; with the sets that do not meet, where that is the reason.
    package func quorums(members: Int, allowSingleCopy: Bool) throws(QuorumError) -> Quorums {
        try plan(members: members, ids: Array(0..<min(max(members, 0), Limits.members)))
            .quorums(members: members, allowSingleCopy: allowSingleCopy)
    }

    /// Checks them exactly, for the voters and witnesses with these rising ids. One copy is allowed.
    package func checked(among ids: [Int]) throws(QuorumError) -> (plan: QuorumPlan, quorums: Quorums) {
        let plan = try plan(members: ids.count, ids: ids)
        do {
            return (plan, try plan.quorums(members: ids.count, allowSingleCopy: true).placed(on: MemberSet(ids)))
        } catch {
            guard !error.sets.isEmpty, ids != Array(ids.indices) else { throw error }
            throw QuorumError("\(error) (these sets number the members \(Configuration.words(ids)) from 0)")
        }
    }

    /// The reverse of ``checked(among:)``. Grids and groups come back as rules.
    package init(_ plan: QuorumPlan, among ids: [Int]) {
        func named(_ rule: QuorumRule) -> Configuration.QuorumRule {
            switch rule {
            case .atLeast(let least, let ranks): .atLeast(least, of: ranks.seats(among: MemberSet(ids)).members)
            case .weight(let least, let weights): .weight(least, of: weights)
            case .some(let least, let rules): .some(least, of: rules.map(named))
            }
        }
        switch plan {
        case .sizes(let phase1, let classic, let fast): self.init(phase1: phase1, classic: classic, fast: fast)
        case .rules(let phase1, let classic, let fast):
            self = .rules(phase1: phase1.map(named), classic: named(classic), fast: fast.map(named))
        }
    }

    private func plan(members: Int, ids: [Int]) throws(QuorumError) -> QuorumPlan {
        if let namedMembers, namedMembers != members {
            throw QuorumError(
                "quorums: \(self) has \(namedMembers) members, and the cluster has \(members): change one of them")
        }
        switch self {
        case .sizes(let sizes): return .sizes(phase1: sizes.phase1, classic: sizes.classic, fast: sizes.fast)
        case .grid(let rows, let columns): return try .grid(rows: rows, columns: columns)
        case .groups(let groups, let ofEach):
            // Groups that are given by count and size are filled with the members in the order of their ids.
            let names = groups.flatMap { $0 } == Array(ids.indices) ? Array(ids.indices) : ids
            var sets: [MemberSet] = []
            for group in groups { sets.append(try Self.ranks(group, names)) }
            return try .groups(sets, ofEach: ofEach)
        case .weighted(let weights, let phase1, let classic, let fast):
            return .rules(
                phase1: .weight(phase1, of: weights), classic: .weight(classic, of: weights),
                fast: fast.map { .weight($0, of: weights) })
        case .rules(let phase1, let classic, let fast):
            return .rules(
                phase1: try Self.rule(phase1, ids), classic: try Self.rule(classic, ids, 1),
                fast: try Self.rule(fast, ids))
        }
    }

    private static func rule(_ rule: Configuration.QuorumRule?, _ ids: [Int]) throws(QuorumError) -> QuorumRule? {
        guard let rule else { return nil }
        return try Self.rule(rule, ids, 1)
    }

    private static func rule(_ rule: Configuration.QuorumRule, _ ids: [Int], _ depth: Int) throws(QuorumError)
        -> QuorumRule
    {
        guard depth <= Limits.quorumRuleDepth else {
            throw QuorumError("quorums: rules are nested more than \(Limits.quorumRuleDepth) deep: say it with fewer")
        }
        switch rule {
        case .atLeast(let least, let of): return .atLeast(least, of: try ranks(of, ids))
        case .weight(let least, let weights): return .weight(least, of: weights)
        case .some(let least, let rules):
            var parts: [QuorumRule] = []
            for part in rules { parts.append(try Self.rule(part, ids, depth + 1)) }
            return .some(least, of: parts)
        }
    }

    /// The places that the members of `list` have among `ids`.
    private static func ranks(_ list: [Int], _ ids: [Int]) throws(QuorumError) -> MemberSet {
        var set = MemberSet()
        for member in list {
            guard let rank = ids.firstIndex(of: member).map({ ReplicaID($0) }) else {
                throw QuorumError(
                    "quorums: \(list) names member \(member); the members are \(Configuration.words(ids))")
            }
            guard !set.contains(rank) else {
                throw QuorumError("quorums: \(list) names member \(member) twice: take one out")
            }
            set.insert(rank)
        }
        return set
    }
}
