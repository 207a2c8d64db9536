// Connects the keeper of the feeds' files to the members and to snapshots (PROTOCOL §17). The reactor's thread.
import TriremeCore
import TriremeTransport

struct FeedDesk {
    let keeper: (any FeedKeeper)?
    private var isReplacing: Bool = false
    /// After a resync: the members that it has named, and the last slot before it. Others have to compare equal first ◆.
    private var trusted: (members: MemberSet, slot: UInt64)?

    init(_ keeper: (any FeedKeeper)?) { self.keeper = keeper }

    /// Call it before the fetcher's turn. A crash must not leave a wrong state's entries beside the new snapshot ◆.
    mutating func note(isFetching: Bool, states: StateWatch, core: borrowing ReplicaCore) {
        let wasReplacing = isReplacing
        isReplacing =
            isFetching && (core.snapshot.isRejected && states.resync.donors != nil || states.refusesAsOutvoted)
        guard isReplacing, !wasReplacing else { return }
        trusted = states.resync.donors.map { ($0, core.executor.slot) }
        keeper?.distrustEntries()
    }

    func turn<Wire: Network & ~Copyable>(
        now: UInt64, comparison: StateComparison, core: inout ReplicaCore, network: inout Wire
    ) {
        guard let keeper, core.versions.level >= Versions.feedFileLevel else { return }
        defer { core.note(.copiesFeeds(keeper.isCopying)) }
        guard keeper.hasWork, !isReplacing else { return }
        var (all, heard) = (MemberSet(), MemberSet())
        for member in core.membership.others.subtracting(core.membership.stateless) where mayGive(member, comparison) {
            all.insert(member)
            let heardAt = core.heardAt(member)
            if heardAt > 0, now - min(now, heardAt) < ReplicaReport.Member.silenceNanoseconds { heard.insert(member) }
        }
        keeper.turn(now: now, donors: FeedDonors(me: core.configuration.me, all: all, heard: heard)) {
            kind, member, body in
            body.withUnsafeBytes { network.send(kind, $0, to: member) }
        }
    }

    /// A member with another state may have other entries ◆.
    private func mayGive(_ member: ReplicaID, _ comparison: StateComparison) -> Bool {
        guard !comparison[member.index].differs, !comparison.isOutvoted(member.index) else { return false }
        return trusted.map { $0.members.contains(member) || comparison[member.index].lastEqualSlot > $0.slot } ?? true
    }
}
