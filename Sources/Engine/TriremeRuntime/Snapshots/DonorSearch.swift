// Chooses the member that is asked for a snapshot next (PROTOCOL §8, which donor). Pure: time is a value, in nanoseconds.
import TriremeCore

struct DonorSearch {
    /// The wait for an offer, beyond the round trip. It doubles, and a late offer still counts.
    static var askNanoseconds: UInt64 { 20_000_000 }

    /// The place of the member that gets the first question of this round.
    private var firstAsked: Int = 0
    private var attempts: UInt64 = 0
    /// Members that offered a snapshot and then failed to deliver it. The others are asked first.
    private var shunned: MemberSet = MemberSet()
    private var lastFailed: ReplicaID = ReplicaID(0)

    /// Another round of questions begins.
    mutating func begin(_ core: inout ReplicaCore) {
        (attempts, firstAsked) = (0, Int(core.randomWait(UInt64(core.membership.others.count))))
    }

    mutating func shun(_ donor: ReplicaID) {
        shunned.insert(donor)
        lastFailed = donor
    }

    /// Returns the member to ask, and how long to wait for its offer.
    mutating func next(among others: MemberSet, _ core: borrowing ReplicaCore) -> (member: ReplicaID, wait: UInt64) {
        precondition(!others.isEmpty, "nobody can be asked for a snapshot")
        // All others were asked twice, and have none or are silent: a member that failed is better than nobody.
        if attempts >= 2 * UInt64(others.count) || others.isSubset(of: shunned) {
            shunned = attempts == 0 && others.count > 1 ? MemberSet(only: lastFailed) : MemberSet()
        }
        let members = others.subtracting(shunned).members
        if attempts == 0,
            let best = Lag.bestDonor(
                among: Lag.membersAhead(core).intersection(MemberSet(members)).subtracting(core.membership.stateless),
                core)
        {
            firstAsked = members.firstIndex(of: best.index) ?? firstAsked
        }
        let member = ReplicaID(members[(firstAsked + Int(attempts)) % members.count])
        defer { attempts += 1 }
        return (member, core.timeouts.roundTrip(to: member) + Self.askNanoseconds << min(attempts, 3))
    }
}
