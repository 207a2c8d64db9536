// What an election survives where rounds name who decides in them (PROTOCOL §14).
import TriremeCore

package struct AnnouncedElecting {
    /// Members that a round names.
    package let named: Int
    package let tolerance: QuorumAnalysis.Tolerance
    private let members: Int
    /// By bitmap of those who live: the part of all sets that may have been named with which these can elect nobody.
    private let lack: [Double]

    /// Of the rounds before, the last one alone still matters, as it is once its sequencer has reigned for a while.
    /// Cost: 2ⁿ times the number of sets that may be named; one is enough where any so many members are alike.
    package init(_ quorums: Quorums, named: Int) {
        let n = quorums.members
        let all = (0..<1 << n).map { MemberSet(bits: UInt16($0)) }
        let sets =
            quorums.areCounting
            ? [MemberSet.first(max(named, quorums.classic))] : all.filter { Self.mayBeNamed($0, named, quorums) }
        let lack = all.map { living -> Double in
            guard quorums.isClassic(living) else { return 1 }
            if quorums.isPhase1(living) { return 0 }
            guard living.count * 2 > n else { return 1 }
            let missed = sets.count { quorums.isClassic($0.intersection(living.complement(n))) }
            return Double(missed) / Double(sets.count)
        }
        self.named = named
        self.lack = lack
        members = n
        let most = all.filter { lack[Int($0.bits)] > 0 }.map(\.count).max() ?? -1
        let least = all.filter { lack[Int($0.bits)] < 1 }.map(\.count).min() ?? n
        tolerance = .init(worst: n - most - 1, best: n - least)
    }

    /// A sequencer names so many, and goes on until a `Q2` is among them.
    private static func mayBeNamed(_ set: MemberSet, _ named: Int, _ quorums: Quorums) -> Bool {
        guard set.count >= named, quorums.isClassic(set) else { return false }
        return set.count == named
            || set.members.contains { member in
                var less = set
                less.remove(ReplicaID(member))
                return !quorums.isClassic(less)
            }
    }

    package func unavailability(failureRate: Double) -> Double {
        QuorumAnalysis.unavailability(members: members, failureRate: failureRate) { lack[Int($0.bits)] }
    }
}
