// A host's two keepers, of the directory and of the registers, as the rest of the host uses them. Any thread.
import TriremeRuntime

package final class HostKeepers: HostKeeping {
    static let oldCopyWarning: String =
        "directory: a replica has found this host's data to be an old copy. So the host distrusts its votes on the directory and the registers too, until the other keepers have replaced them"

    private let store: DirectoryStore
    private let proposer: DirectoryProposer
    private let registers: RegisterNode
    private let network: HostNetwork
    private let oldCopy: OldCopyWatch

    init(
        _ store: DirectoryStore, _ proposer: DirectoryProposer, _ registers: RegisterNode, _ network: HostNetwork,
        _ oldCopy: OldCopyWatch
    ) {
        (self.store, self.proposer, self.registers) = (store, proposer, registers)
        (self.network, self.oldCopy) = (network, oldCopy)
    }

    // MARK: The verdict

    /// It sends nothing, so it may be a few seconds behind ``refusalToStop(host:)``.
    package var report: KeeperReport? {
        guard let records = store.directory?.records else { return nil }
        let me: Keeper = registers.me
        let others: [Keeper] = records.hosts.compactMap { id, host in
            id == me.host || network.health(of: id) == .dead
                ? nil : host.incarnation.map { Keeper(host: id, number: $0) }
        }
        let canWrite: Bool = registers.store.canWrite
        return KeeperVerdict(
            records, directoryVoters: Set(others + [me]), registerVoters: Set(others + (canWrite ? [me] : []))
        ).report(at: me, mayVote: oldCopy.review(), canWrite: canWrite)
    }

    /// Asks the other keepers whether they vote.
    func refusalToStop(host: Int) async -> String? {
        guard let (newest, directoryVoters) = await proposer.callRoll(besides: host) else { return nil }
        var (records, registerVoters) = (newest, Set<Keeper>())
        if let known = records.registers {
            guard let roll = try? await registers.callRoll(of: known, besides: host) else {
                return "this host is ending: ask another one"
            }
            (records.registers, registerVoters) = roll
        }
        return KeeperVerdict(records, directoryVoters: directoryVoters, registerVoters: registerVoters)
            .refusalToStop(host: host)
    }

    package func refusalToStop(member: Int, ofShard shard: Int) async -> String? {
        guard let seat = store.directory?.layout.shard(shard)?.members.first(where: { $0.id == member }) else {
            return nil
        }
        return await refusalToStop(host: seat.host)
    }

    // MARK: Held versions

    package func heldVersion(ofShard shard: Int) -> UInt16? { store.directory?.heldVersions[shard] }

    package func record(heldVersion version: @Sendable () -> UInt16?, ofShard shard: Int) async throws(TriremeError) {
        guard store.directory != nil else { return }
        // A change that changes nothing in a stale copy would ask nobody.
        _ = try await proposer.newest()
        try await proposer.change { $0.hold(shard, at: version()) }
    }

    // MARK: An old copy

    package func watch(_ board: ReportBoard?, ofShard shard: Int) { oldCopy.watch(board, ofShard: shard) }

    package func noteOldCopy() { oldCopy.noteOldCopy() }

    /// Whether ``renew()`` is due.
    var isOldCopy: Bool { oldCopy.isOldCopy }

    /// Call it a few times a second.
    func review() {
        store.flush()
        registers.store.retry()
        _ = oldCopy.review()
        oldCopy.dropMark { store.isStored }
    }

    /// Makes this host another incarnation, whose votes count once the other keepers have given it theirs ◆. Returns whether it has.
    func renew() async -> Bool {
        guard oldCopy.isOldCopy else { return false }
        await store.renew()
        await registers.store.become(registers.me)
        oldCopy.noteRepair()
        return true
    }
}
