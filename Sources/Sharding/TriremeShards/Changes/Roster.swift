// Derives a host's duties from the directory and from its replicas. Any thread.
import Synchronization

/// What it remembers only saves work, so a restart loses nothing.
final class Roster: Sendable {
    private struct State {
        /// By shard: the fingerprint of its members when the directory had them.
        var recorded: [Int: [UInt64]] = [:]
        /// The shards that the directory has wanted off this host.
        var leaving: Set<Int> = []
        var joinsInVain: Set<Int>?
        /// This process's moves that have a caller, and those that have ended.
        var attended: Set<UInt64> = []
        var ended: Set<UInt64> = []
    }
    private let base: HostBase
    private let state: Mutex<State> = Mutex(State())

    init(_ base: HostBase) { self.base = base }

    subscript(recorded shard: Int) -> [UInt64]? {
        get { state.withLock { $0.recorded[shard] } }
        set { state.withLock { $0.recorded[shard] = newValue } }
    }
    func attend(move: UInt64) { state.withLock { _ = $0.attended.insert(move) } }
    /// - Parameter isListed: the directory may still have the move.
    func end(move: UInt64, isListed: Bool) {
        state.withLock { state in
            state.attended.remove(move)
            if isListed { state.ended.insert(move) } else { state.ended.remove(move) }
        }
    }

    /// The first host with a shard founds the directory, once all others answer.
    func founding(_ file: Configuration) -> [Duty] {
        let hosts = Set(file.shards.flatMap(\.members).map(\.host))
        return hosts.min() == base.id && hosts.allSatisfy({ base.network.health(of: $0) != .dead })
            ? [.foundDirectory] : []
    }

    /// - Parameter file: what the host runs with.
    func duties(in directory: Directory, _ file: Configuration, _ replicas: [Int: Replica]) -> [Duty] {
        let (id, records, local) = (base.id, directory.records, base.supervisor)
        let leaving = state.withLock { state in
            // A cancellation, or its end, may come too late for the shard.
            let own = records.replacements.filter { $0.leaving == id || $0.arriving == id }
            state.leaving = state.leaving.filter { shard in
                local[shard] != nil && file.shard(shard)?.seat(of: id) == nil || own.contains { $0.shard == shard }
            }.union(own.filter { $0.leaving == id || $0.isCancelled }.map(\.shard))
            return state.leaving
        }
        let isDrained = directory.hasRemoved(host: id) || records.hosts[id]?.stage ?? .active != .active
        // Its file may be older than the directory, and so have made it join shards that it has left.
        let joinsInVain = state.withLock { state in
            if state.joinsInVain == nil, let own = base.rejoinedShards {
                state.joinsInVain = Set(local.recordedShards).subtracting(own)
            }
            state.joinsInVain = state.joinsInVain?.filter { local[$0] != nil && file.shard($0)?.seat(of: id) == nil }
            return state.joinsInVain ?? []
        }
        local.expectEnd(
            of: isDrained
                ? Set(local.recordedShards) : leaving.union(joinsInVain).union(directory.layout.removedShards.map(\.id))
        )
        // ◆ Data goes only where the directory says so. A directory that merely lacks a shard deletes nothing.
        var duties: [Duty] = local.recordedShards.filter { shard in
            guard !directory.hasRemoved(host: id), !directory.layout.removedShards.contains(where: { $0.id == shard })
            else { return true }
            guard let known = directory.layout.shard(shard), known.seat(of: id) == nil,
                file.shard(shard)?.seat(of: id) == nil
            else { return false }
            let returns =
                replicas[shard] == nil && records.replacements.contains { $0.shard == shard && $0.arriving == id }
            return isDrained || leaving.contains(shard) || returns || joinsInVain.contains(shard)
        }.map { .discard(shard: $0) }
        guard !directory.hasRemoved(host: id) else { return duties }
        duties += [.takeAdditions] + (records.hosts[id] == nil ? [] : [.enrol])
        if base.keepers.isOldCopy { duties.append(.renew) }
        if base.keepers.isInDoubt { duties.append(.settleDoubt) }
        for shard in directory.shards(of: id) {
            guard let own = replicas[shard]?.host.hold.own, own < directory.heldVersions[shard] ?? .max else {
                continue
            }
            duties.append(.recordHold(shard: shard))
        }
        if RegisterDuty(base).isDue(in: directory) { duties.append(.tendRegisters) }
        for shard in directory.shards(of: id) {
            if local[shard] == nil, file.shard(shard)?.seat(of: id) != nil, base.intent(for: shard) != nil {
                duties.append(.start(shard: shard))
            }
            // A founder that loses its disk has to be able to found until all have.
            if local[shard]?.isServing == true, local.replicas[shard]?.host.board.report.hasHistory == true,
                records.founders[shard]?.contains(where: { $0.host == id }) == true
            {
                duties.append(.endFounding(shard: shard))
            }
        }
        var tidied = directory
        tidied.tidy(base.proposer.keeperChoice(in: directory))
        if tidied.records != records,
            records.keepers.first(where: { base.network.health(of: $0.host) != .dead })?.host == id,
            base.proposer.hasQuorum(in: directory)
        {
            duties.append(.tidy)
        }
        let members = replicas.compactMap { shard, replica in ShardMembers(of: shard, replica, base).map { (shard, $0) }
        }
        return duties + shardDuties(in: directory, members)
            + moveDuties(in: directory, inChargeOf: members.filter(\.1.isInCharge).map(\.0))
    }

    private func shardDuties(in directory: Directory, _ all: [(Int, ShardMembers)]) -> [Duty] {
        all.flatMap { shard, members -> [Duty] in
            let isRecorded = state.withLock { $0.recorded[shard] } == members.fingerprint(at: directory.version)
            let replaces = members.isInCharge && directory.records.replacements.contains { $0.shard == shard }
            let removal = members.isInCharge ? directory.records.removals[shard] : nil
            let marks: [Duty] = directory.layout.removedShards.filter { members.isInCharge && $0.needsMarks }.map {
                .markRemoval(of: $0.id, in: shard)
            }
            return (!isRecorded || replaces ? [.tendMembers(shard: shard)] : [])
                + (removal.map { [.remove(shard: shard, since: $0.since)] } ?? []) + marks
        }
    }

    private func moveDuties(in directory: Directory, inChargeOf shards: [Int]) -> [Duty] {
        directory.records.moves.compactMap { move in
            let (isAttended, hasEnded) = state.withLock { ($0.attended.contains(move.id), $0.ended.contains(move.id)) }
            guard !hasEnded else { return .dropMove(id: move.id) }
            let isOrphan = directory.records.hosts[move.runner] == nil || base.network.health(of: move.runner) == .dead
            let isOwn = move.runner == base.id ? !isAttended : isOrphan && shards.contains(move.target)
            return isOwn ? .move(id: move.id) : nil
        }
    }
}
