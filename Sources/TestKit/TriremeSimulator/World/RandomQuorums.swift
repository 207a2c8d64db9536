// Random safe quorum systems of every form: one seed in five of the standard mix has one, for 3 to 9 members, and one in three of the
// mixed mix, for 3, 4, 5 or 7, some with a QF that a rule says, too.
import TriremeCore

package enum RandomQuorums {
    /// What forms there are to draw.
    package enum Form: Int, CaseIterable, Sendable { case counting, grid, groups, weighted, sets, nested }
    package typealias Drawn = (form: Form, quorums: Quorums)

    /// The system of a seed of the standard mix; `nil` for those that have one of the usual sizes.
    static func standard(seed: UInt64) -> Drawn? {
        var random = CoreRandom(seed: seed &* 0xD6E8_FEB8 &+ 0x9_0113)
        guard random.below(5) == 0 else { return nil }
        let form = random.pick(Form.allCases)
        let shapes = [(2, 2), (2, 3), (3, 2), (2, 4), (4, 2), (3, 3), (1, 3), (3, 1)]
        return (
            form,
            made(form) { () throws(QuorumError) in
                try form == .grid ? grid(random.pick(shapes)) : any(form, members: random.between(3, 9), &random)
            }
        )
    }

    /// The system of a seed of the mixed mix; `nil` for those that have what the other mixes draw. The generator is such that the seeds
    /// that `everyFormIsDrawnInTheMixedMix` names have none: the corpus keeps them for the stories that they are.
    package static func mixed(seed: UInt64) -> Drawn? {
        var random = CoreRandom(seed: seed &* 0x9E6C_63D1 &+ 77)
        guard random.below(3) == 0 else { return nil }
        let form = random.pick(Form.allCases)
        return (
            form,
            made(form) { () throws(QuorumError) in
                let quorums =
                    try form == .grid
                    ? grid(random.pick([(2, 2), (2, 2), (2, 3), (3, 2)]))
                    : any(form, members: random.pick([3, 4, 5, 7]), &random)
                return random.below(4) == 0 ? quorums : withFastRule(quorums, &random)
            }
        )
    }

    private static func made(_ form: Form, _ quorums: () throws(QuorumError) -> Quorums) -> Quorums {
        do { return try quorums() } catch {
            preconditionFailure("a random \(form) system that is made to be safe is refused: \(error)")
        }
    }

    private static func grid(_ shape: (rows: Int, columns: Int)) throws(QuorumError) -> Quorums {
        try .grid(rows: shape.rows, columns: shape.columns, allowSingleCopy: true)
    }

    /// The same with `QF` for which a rule must hold besides, and of which then fewer members may be enough.
    private static func withFastRule(_ quorums: Quorums, _ random: inout CoreRandom) -> Quorums {
        let rule = rule(random.pick([.groups, .weighted, .sets, .nested]), quorums.members, &random)
        for size in 1...quorums.fast {
            let fast = QuorumFamily(members: quorums.members) { $0.count >= size && rule.holds($0) }
            let ruled = try? Quorums(
                phase1: quorums.phase1Family, classic: quorums.classicFamily, fast: fast, allowSingleCopy: true)
            if let ruled { return ruled }
        }
        preconditionFailure("a QF that is safe by its size is refused")
    }

    /// Some `Q2`; the `Q1` are all that meet them, or fewer.
    private static func any(_ form: Form, members n: Int, _ random: inout CoreRandom) throws(QuorumError) -> Quorums {
        let classic = QuorumFamily(members: n, rule(form, n, &random))
        var phase1 = classic.meeting
        if random.below(3) == 0 {
            let least = phase1.leastSize + Int(random.below(2))
            let all = phase1
            phase1 = QuorumFamily(members: n) { all.contains($0) && $0.count >= min(n, least) }
        }
        let fast = QuorumFamily(members: n, size: Quorums.smallestFast(members: n, phase1: phase1.leastSize))
        return try Quorums(phase1: phase1, classic: classic, fast: fast, allowSingleCopy: true)
    }

    private static func rule(_ form: Form, _ n: Int, _ random: inout CoreRandom) -> QuorumRule {
        switch form {
        case .counting, .grid: return .atLeast(1 + Int(random.below(UInt64(n))), of: .first(n))
        case .weighted:
            var weights = (0..<n).map { _ in Int(random.below(5)) }
            weights[Int(random.below(UInt64(n)))] += 1
            return .weight(1 + Int(random.below(UInt64(weights.reduce(0, +)))), of: weights)
        case .sets:
            return .sets((0...random.below(4)).map { _ in someSet(of: .first(n), &random) })
        case .groups, .nested:
            let groups = parts(n, &random)
            let rules = groups.map { group in
                form == .nested && random.below(3) == 0
                    ? QuorumRule.some(1 + Int(random.below(2)), of: [.sets([group]), .atLeast(1, of: group)])
                    : .atLeast(1 + Int(random.below(UInt64(group.count))), of: group)
            }
            return .some(1 + Int(random.below(UInt64(rules.count))), of: rules)
        }
    }

    /// The members in two or three groups.
    private static func parts(_ n: Int, _ random: inout CoreRandom) -> [MemberSet] {
        let count = 2 + Int(random.below(2))
        var groups = [MemberSet](repeating: MemberSet(), count: count)
        for member in 0..<n {
            let group = member < count ? member : Int(random.below(UInt64(count)))
            groups[group].insert(ReplicaID(member))
        }
        return groups
    }
    private static func someSet(of all: MemberSet, _ random: inout CoreRandom) -> MemberSet {
        var set = all.intersection(MemberSet(bits: UInt16(random.below(1 << 16))))
        if set.isEmpty { set.insert(ReplicaID(all.members[Int(random.below(UInt64(all.count)))])) }
        return set
    }
}
