// An operator's side of a change: its plan, its begin, and how far it is.
import Logging

extension Steward {
    /// - Parameter isDryRun: only says what would happen.
    package func begin(_ change: ClusterChange, isDryRun: Bool) async throws(TriremeError) -> ClusterChange.Plan {
        var directory = try await base.proposer.newest()
        if let obstacle = links.obstacleToSpreading, coordinator != nil {
            throw TriremeError(.invalidConfiguration, obstacle)
        }
        let concerned: Int? =
            switch change.kind {
            case .addShard: directory.layout.shards.last?.id
            case .removeShard(let id): directory.layout.shard(id)?.id
            default: nil
            }
        if hasShares { try Self.checkKeepsShares(change, in: directory.layout) }
        if let concerned { _ = try? await coordinator?.rounds.learnRanges(of: concerned, timeout: .seconds(2)) }
        var numbers = base.network.addresses.numbers
        if case .addHost(let name, _, _) = change.kind, HostName.isValid(name) {
            let isV6: Bool = base.network.addresses.places[base.id]?.address.isV6 == true
            numbers[name] = try await awayFromTasks {
                Result { () throws(TriremeError) in
                    try HostName.onlyAddress(name, "the new host is \"\(name)\"", prefersV6: isV6)
                }
            }.get()
        }
        let planner = ChangePlanner(
            model: base.id, silent: base.proposer.keeperChoice(in: directory).silent,
            owned: Dictionary(
                uniqueKeysWithValues: links.router.map.shards.map { ($0.id, KeyRanges(spans: $0.ranges).count) }),
            movesRanges: coordinator != nil, numbers: numbers.mapValues(\.description))
        let plan = try planner.plan(change, in: &directory)
        do { _ = try directory.applied(to: base.store.file, at: base.id) } catch {
            guard case .addShard = change.kind else { throw error }
            throw TriremeError(
                .invalidArgument, "name other hosts, or add the shard by a file, since \(error.message)", cause: error)
        }
        if case .giveUpShards(let ids) = change.kind {
            return try await giveUp(ids, plan, in: directory, isDryRun: isDryRun)
        }
        guard !isDryRun else { return plan }
        let decided = try await base.proposer.change { (directory) throws(TriremeError) in
            try planner.plan(change, in: &directory)
        }
        await catchUp()
        return decided
    }

    private static func checkKeepsShares(_ change: ClusterChange, in layout: Configuration) throws(TriremeError) {
        var leaving: [Int] = []
        switch change.kind {
        case .removeShard(let id): leaving = [id]
        case .giveUpShards(let ids): leaving = ids
        case .addShard:
            throw TriremeError(
                .invalidArgument,
                "a new shard of this service would get neither keys nor a site: add hosts instead, and drain others")
        // A site keeps its home shard when its last host has left.
        case .addHost(_, _, let site) where site.map(layout.homeSites.contains) != true:
            let sites = layout.homeSites.sorted().joined(separator: ", ")
            throw TriremeError(
                .invalidArgument,
                "each host of this service needs a site with a home shard: give --site the nearest one of \(sites.printable)"
            )
        default: break
        }
        guard let id = leaving.first(where: { layout.shard($0)?.ranges.isEmpty == false }) else { return }
        throw TriremeError(
            .invalidArgument,
            "shard \(id) holds a share of the commuting commands, which its removal would lose: drain its hosts instead, or restore the cluster if the shard is lost"
        )
    }

    private func giveUp(_ ids: [Int], _ plan: ClusterChange.Plan, in directory: Directory, isDryRun: Bool)
        async throws(TriremeError) -> ClusterChange.Plan
    {
        await catchUp()
        guard let lost = try await LostShards(ids, in: directory, base, coordinator?.rounds) else { return plan }
        if !isDryRun {
            for line in lost.consequences(isBrief: false) {
                logger.warning("directory: giving up \(Configuration.list("shard", ids)): \(line)")
            }
            try await ShardHolds(links).copy(to: lost.heir, besides: ids)
            do { try await lost.giveUp() } catch {
                throw TriremeError(
                    error.code,
                    "\(error.message). Repeat the command, which may no longer say all of this: \(lost.consequences(isBrief: true).joined(separator: " "))",
                    cause: error)
            }
            await catchUp()
        }
        return ClusterChange.Plan(id: plan.id, steps: lost.consequences(isBrief: true) + plan.steps)
    }

    /// Afterwards the host's configuration has the directory that it knows of.
    private func catchUp() async { _ = await awayFromTasks { [self] in try? adopt() } }

    /// What a change that has begun still waits for; `nil` once it is done.
    ///
    /// - Parameter id: from its plan.
    /// - Throws: where somebody has cancelled it.
    package func progress(of change: ClusterChange, id: Int) async throws(TriremeError) -> String? {
        guard let directory = base.store.directory else { return "this host has no directory yet" }
        guard var line = try await remainder(of: change, id: id, in: directory) else {
            await catchUp()
            return nil
        }
        if !base.proposer.hasQuorum(in: directory) { line += "; a majority of the directory's keepers does not answer" }
        return line
    }

    func remainder(of change: ClusterChange, id: Int, in directory: Directory) async throws(TriremeError)
        -> String?
    {
        let records = directory.records
        switch change.kind {
        case .addHost:
            return records.hosts[id].flatMap { $0.incarnation == nil ? "waiting for host \(id) to start" : nil }
        case .addShard:
            guard let founders = records.founders[id]?.map(\.host) else { return nil }
            return await notes(onShard: id, at: founders)
                ?? "shard \(id): starting on \(Configuration.list("host", founders))"
        case .removeShard, .keepShard:
            let isRemoval = change.kind == .removeShard(id)
            guard directory.layout.shard(id) != nil else {
                return isRemoval ? nil : try cancelled("shard \(id) is removed")
            }
            guard let removal = records.removals[id] else {
                return isRemoval ? try cancelled("shard \(id) stays") : nil
            }
            guard removal.isCancelled != isRemoval else {
                return try cancelled("shard \(id) \(isRemoval ? "stays" : "is being removed")")
            }
            return await notes(onMembersOf: id, in: directory) ?? "shard \(id): its hosts are at work"
        case .drainHost(_, let leaves):
            guard let host = records.hosts[id] else { return nil }
            guard host.stage != .active else { return try cancelled("host \(id) stays") }
            let left = Set(directory.shards(of: id) + records.replacements.filter { $0.losing == id }.map(\.shard))
                .sorted()
            guard let first = left.first else {
                // ◆ The operator may switch a drained host off.
                if records.registers?.needs(host: id) == true {
                    let isStuck: Bool = !base.registers.isReady || records.registers?.isGathering == true
                    return "host \(id) hands its registers over"
                        + (isStuck ? "; if their keepers are lost for good, run trireme host recover" : "")
                }
                return leaves ? "host \(id) hands its part in the directory over" : nil
            }
            let isPlanned =
                records.removals[first] != nil
                || records.replacements.contains { $0.shard == first && $0.losing == id }
            let note =
                isPlanned
                ? await notes(onMembersOf: first, in: directory) : "shard \(first) has come since: repeat the command"
            return "host \(id) still has \(Configuration.list("shard", left))" + (note.map { "; " + $0 } ?? "")
        case .keepHost:
            guard records.hosts[id]?.stage == .active else { return try cancelled("host \(id) is drained") }
            guard let work = records.replacements.first(where: { $0.leaving == id }) else { return nil }
            return "shard \(work.shard) drops its new replica on host \(work.arriving)"
                + (await notes(onMembersOf: work.shard, in: directory).map { "; " + $0 } ?? "")
        case .giveUpShards: return nil
        case .cancelMove(let name):
            let answers = await moves.survey(stopping: name)
            if let runner = answers.first(where: { $1.reports.contains { $0.move.name == name } }) {
                return "host \(runner.key) finishes or abandons the ranges in flight"
            }
            if let silent = records.hosts.first(where: {
                $1.incarnation != nil && answers[$0] == nil && base.network.health(of: $0) == .suspect
            }) {
                return "host \(silent.key) does not answer, and may still run the move"
            }
            // Its host may have died after the votes. A second cancellation no longer knows the target.
            guard let rounds = coordinator?.rounds else { return nil }
            for shard in directory.layout.shards.map(\.id) where id < 0 || shard == id {
                let report = try? await rounds.learnRanges(of: shard, timeout: .seconds(2))
                if report == nil, shard == id { return Self.waitsForQuorum(id) }
                guard let undecided = report?.undecided, !undecided.isEmpty else { continue }
                return "shard \(shard) has voted for the hand-over of \(undecided.brief), and waits for the other shard"
            }
            return nil
        }
    }

    private static func waitsForQuorum(_ shard: Int) -> String {
        "shard \(shard): waiting for it to have a quorum and a sequencer; if it is lost for good, see trireme shard remove \(shard) --accept-loss --dry-run"
    }

    private func notes(onMembersOf shard: Int, in directory: Directory) async -> String? {
        let hosts = directory.layout.shard(shard)?.members.map(\.host) ?? []
        let isShort = 2 * hosts.count { base.network.health(of: $0) != .dead } <= hosts.count
        return await notes(onShard: shard, at: hosts) ?? (isShort ? Self.waitsForQuorum(shard) : nil)
    }

    private func cancelled(_ result: String) throws(TriremeError) -> String? {
        throw TriremeError(.conflict, "somebody has asked for the opposite, so \(result): see trireme host list")
    }

    private func notes(onShard shard: Int, at hosts: [Int]) async -> String? {
        let answers = await base.network.ask(all: hosts, .progress, Array("\(shard)".utf8), timeout: .milliseconds(500))
        let all = Set(answers.values.filter { !$0.isEmpty }.map { String(decoding: $0, as: UTF8.self).printable })
        return all.isEmpty ? nil : "shard \(shard): " + all.sorted().joined(separator: "; ")
    }

    /// Makes this host the directory's only keeper, which then chooses others. Returns the version that it has gone on from.
    package func recover() async throws(TriremeError) -> Int {
        do { return try await base.proposer.recover().changeCount - 1 } catch {
            let known = base.store.directory?.changeCount ?? 0
            guard error.code == .invalidArgument, try await RegisterDuty(base).recoverAlone() else { throw error }
            return known
        }
    }

    /// `nil` while the cluster has no directory.
    package var status: ClusterStatus? { base.store.directory.map { ClusterStatus($0, health: base.network.health) } }
    /// As the keepers have it. It says why where the cluster has no directory.
    package func newestStatus() async throws(TriremeError) -> ClusterStatus {
        ClusterStatus(try await base.proposer.newest(), health: base.network.health)
    }
}
