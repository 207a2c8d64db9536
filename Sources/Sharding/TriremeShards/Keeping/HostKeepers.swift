// A host's two keepers, of the directory and of the registers, as the rest of the host uses them. Any thread.
import Synchronization
import TriremeRuntime

package final class HostKeepers: HostKeeping {
    static let oldCopyWarning: String =
        "directory: a replica has found this host's data to be an old copy. So the host distrusts its votes on the directory and the registers too, until the other keepers have replaced them"
    private static let copyWarning: String =
        "directory: this host's data was copied or moved, and an old copy must not vote on the directory or the registers. So it waits until all other keepers run. If one is lost, or has lost its data, run trireme host recover at this host"
    /// Where the others seem enough, they may be copies too.
    private static let copyWarningDelay: Duration = .seconds(10)

    private let founding: FoundingWatch
    private let store: DirectoryStore
    private let proposer: DirectoryProposer
    private let registers: RegisterNode
    private let network: HostNetwork
    private let oldCopy: OldCopyWatch
    private let startedAt: ContinuousClock.Instant = .now
    private let hasToldOfCopy: Atomic<Bool> = Atomic(false)
    private let hasToldOfFullDisk: Atomic<Bool> = Atomic(false)

    init(
        _ store: DirectoryStore, _ proposer: DirectoryProposer, _ registers: RegisterNode, _ network: HostNetwork,
        _ oldCopy: OldCopyWatch, _ founding: FoundingWatch
    ) {
        (self.store, self.proposer, self.registers) = (store, proposer, registers)
        (self.network, self.oldCopy, self.founding) = (network, oldCopy, founding)
    }

    package func permit(toFound shard: Int) -> FoundingPermit { founding.permit(toFound: shard) }

    // MARK: The verdict

    /// It sends nothing, so it may be a few seconds behind ``refusalToStop(host:)``.
    package var report: KeeperReport? {
        guard let records = store.directory?.records else { return nil }
        let me: Keeper = registers.me
        let (running, full) = (Set(runningOthers(in: records) + [me]), registers.fullDisks.hosts)
        let mayVote: Bool = oldCopy.review() && registers.doubt.withLock { $0.mayVote }
        return KeeperVerdict(
            records, directoryVoters: running, registerVoters: running.filter { !full.contains($0.host) }
        )
        .report(at: me, mayVote: mayVote, fullDisks: full)
    }

    private func runningOthers(in records: Directory.Records) -> [Keeper] {
        records.hosts.compactMap { id, host in
            id == registers.me.host || network.health(of: id) == .dead
                ? nil : host.incarnation.map { Keeper(host: id, number: $0) }
        }
    }

    /// Asks the other keepers whether they vote.
    func refusalToStop(host: Int) async -> String? {
        guard let answers = await proposer.callRoll(besides: host) else { return nil }
        var (records, registerVoters) = (answers.records, Set<Keeper>())
        if let known = records.registers {
            guard let roll = try? await registers.callRoll(of: known, besides: host) else {
                return "this host is ending: ask another one"
            }
            (records.registers, registerVoters) = roll
        }
        return KeeperVerdict(records, directoryVoters: answers.voters, registerVoters: registerVoters)
            .refusalToStop(host: host)
    }

    package func refusalToStop(member: Int, ofShard shard: Int) async -> String? {
        guard store.directory != nil, let newest = try? await proposer.newest(),
            let seat = newest.layout.shard(shard)?.members.first(where: { $0.id == member })
        else { return nil }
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

    /// Whether ``settleDoubt()`` is due.
    var isInDoubt: Bool { registers.doubt.withLock { $0.isOpen } }

    /// Has the other keepers spread the registers among themselves, so that an old file of this host does no harm ◆.
    func settleDoubt() async {
        let me: Keeper = registers.me
        // This host's copy of the directory is as old as its votes, so it may name too few keepers.
        await proposer.fetch(from: store.directory?.layout.members.prefix(16).map(\.id) ?? [])
        guard let roll = await proposer.callRoll(besides: me.host) else { return }
        let (records, allRun) = (roll.records, roll.hasAllKeepers(besides: me.host))
        let isCopied: Bool = registers.doubt.withLock {
            $0.note(allKeepersRun: allRun)
            return $0.isCopied
        }
        if isCopied { guard allRun, await store.repairCopy(by: roll) else { return } }
        if let keepers = records.registers, !keepers.isGathering, keepers.quorum.contains(me) {
            guard await spread(keepers, isCopied: isCopied, majority(in: records)) else { return }
        } else if !KeeperQuorum(majoritiesOf: [records.keepers]).isMet(by: roll.voters.union([me])) {
            return
        }
        registers.doubt.withLock { $0.close() }
        registers.store.claimFile()
    }

    /// Returns whether the other keepers have every value. While they are too few, this host at least takes what they have.
    private func spread(_ keepers: RegisterKeepers, isCopied: Bool, _ majority: RestartDoubt.Majority) async -> Bool {
        // The others may be copies too, so a copy first tries all of them. The registers may still have a keeper that is lost.
        if isCopied, (try? await registers.spread(keepers, asksOwnKeeper: true, needsAll: true)) != nil { return true }
        // An only keeper has nobody to ask.
        guard keepers.quorum.isMet(by: (keepers.present + keepers.next).filter { $0 != registers.me }) else {
            return !isCopied
        }
        let needsOwn: Bool = majority == .onlyWithThisHost
        guard majority != .none, !needsOwn || !registers.doubt.withLock({ $0.hasCaughtUp || $0.isCopied })
        else { return false }
        // The report tells of keepers that do not vote, and the next review tries again.
        guard (try? await registers.spread(keepers, asksOwnKeeper: needsOwn)) != nil else { return false }
        registers.doubt.withLock { $0.hasCaughtUp = true }
        return !needsOwn
    }

    private func majority(in records: Directory.Records) -> RestartDoubt.Majority {
        guard let keepers = records.registers else { return .none }
        let others: [Keeper] = runningOthers(in: records)
        if keepers.quorum.isMet(by: others) { return .withoutThisHost }
        return keepers.isGathering || keepers.quorum.isMet(by: others + [registers.me]) ? .onlyWithThisHost : .none
    }

    /// Call it a few times a second. Returns a line for the log.
    func review() -> String? {
        store.flush()
        registers.store.retry()
        _ = oldCopy.review()
        oldCopy.dropMark { store.isStored }
        guard let records = store.directory?.records else { return nil }
        if isInDoubt, case let majority = majority(in: records) {
            registers.doubt.withLock { doubt in
                // A gathering asks all hosts, and takes the newest votes.
                if records.registers?.isGathering == true { doubt.hasCaughtUp = true }
                doubt.note(majority, at: .now)
            }
            if majority == .onlyWithThisHost || .now - startedAt > Self.copyWarningDelay,
                registers.doubt.withLock({ $0.isCopied }),
                !hasToldOfCopy.exchange(true, ordering: .relaxed)
            {
                return Self.copyWarning
            }
        }
        let isFull: Bool = !registers.store.canWrite && records.registers?.quorum.contains(registers.me) == true
        if isFull { registers.announceFullDisk(to: Array(records.hosts.keys)) }
        let isNews: Bool = hasToldOfFullDisk.exchange(isFull, ordering: .relaxed) != isFull
        return isNews && isFull ? "registers: \(FullDisks.advice(for: [registers.me.host]))" : nil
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
