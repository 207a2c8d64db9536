// Why a run may end without all that is asked of it. Each reason is something that the world did, and none is what a replica believes.
import TriremeCore

package enum Excuse: String, CaseIterable, Sendable {
    case unreadableDisk = "a damaged disk gave no start"
    case unrememberedLoss = "a disk forgot what nobody remembers"
    case tooFewDisks = "no quorum of disks was left"
    case oldKey = "a removed machine lacked the key"
}

extension Quorums {
    /// Whether the others can elect and decide without these, and these alone decide nothing.
    func mayLose(_ lost: MemberSet) -> Bool {
        let kept = seats.subtracting(lost)
        return isPhase1(kept) && isClassic(kept) && !isClassic(lost)
    }

    /// Whether the disks of all other acceptors tell what one lost disk may have helped to decide. They do not where two fast quorums share
    /// only that disk.
    func mayRestore(_ lost: MemberSet) -> Bool {
        let (one, kept) = (lost.intersection(seats), seats.subtracting(lost))
        guard one.count == 1, !isPhase1(one), !isClassic(one), !isFast(one) else { return false }
        return !(0...kept.bits).lazy.map(MemberSet.init(bits:)).contains {
            $0.isSubset(of: kept) && isFast($0.union(one)) && isFast(seats.subtracting($0))
        }
    }
}
