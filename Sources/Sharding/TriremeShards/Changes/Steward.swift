// Keeps a host as the directory describes it, and does that host's share of the running changes (PROTOCOL §22).
import Logging
import Synchronization

/// Whoever runs a host's replicas.
package protocol HostRunner: AnyObject, Sendable {
    /// Takes the hosts and shards in force. Calls come one at a time.
    func adopt(_ configuration: Configuration) throws(TriremeError)
    /// The supervisor learns how the start ends.
    func start(_ part: HostPlan.Part, of configuration: Configuration, _ intent: ShardSupervisor.Intent) async
    /// Returns once the shard's replica has closed its files.
    func stop(shard: Int) async
}

/// It keeps nothing that a restart needs: each review derives the duties from the directory and the replicas.
package final class Steward: Sendable {
    private struct State {
        weak var runner: (any HostRunner)?
        var running: [Duty: Task<Void, Never>] = [:]
        /// Duties that are done once in each process, or for each cluster file.
        var done: Set<Duty> = []
        /// By shard: the fingerprint of its members when the directory had them.
        var recorded: [Int: [UInt64]] = [:]
        /// By shard: how far its change is, or why it waits.
        var notes: [Int: String] = [:]
        var warnings: [Duty: String] = [:]
        /// The shards that the directory has wanted off this host.
        var leaving: Set<Int> = []
        /// This process's moves that have a caller, and those that have ended.
        var attended: Set<UInt64> = []
        var ended: Set<UInt64> = []
    }
    private struct Adopted {
        var version: UInt64?
        var at: ContinuousClock.Instant = .now
    }

    let base: HostBase
    let links: HostLinks
    /// `nil` for a service whose ranges never move.
    let coordinator: Coordinator?
    private let logger: Logger
    private let state: Mutex<State> = Mutex(State())
    private let adopted: Mutex<Adopted> = Mutex(Adopted())
    private let bell: (rings: AsyncStream<Void>, sink: AsyncStream<Void>.Continuation) = {
        let (rings, sink) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        return (rings, sink)
    }()
    private var local: ShardSupervisor { base.supervisor }

    package init(_ base: HostBase, _ links: HostLinks, moves coordinator: Coordinator?, logger: Logger) {
        (self.base, self.links, self.coordinator, self.logger) = (base, links, coordinator, logger)
    }
    deinit { bell.sink.finish() }

    /// Call it once the host's first shards have begun to start. It works until the host stops, or nobody refers to it.
    package func start(_ runner: some HostRunner) {
        state.withLock { $0.runner = runner }
        if let contradiction = base.store.directory?.contradiction(in: base.store.file) {
            logger.warning("directory: \(contradiction)")
        }
        base.store.whenChanged { [network = base.network, sink = bell.sink] in
            network.announce(version: $0.version)
            sink.yield()
        }
        base.network.announce(version: base.store.directory?.version ?? 0)
        base.network.answer(.progress) { [weak self] question, reply in
            reply(Array((self?.note(onShard: Int(String(decoding: question, as: UTF8.self)) ?? -1) ?? "").utf8))
        }
        Task.detached { [weak self, rings = bell.rings] in
            for await _ in rings where await self?.review() != true { break }
            self?.state.withLock { $0.running }.values.forEach { $0.cancel() }
        }
        Task.detached { [weak self, sink = bell.sink] in
            while let isBusy = self?.isBusy, self?.links.isRunning == true {
                sink.yield()
                try? await Task.sleep(for: .milliseconds(isBusy ? 100 : 500))
            }
            sink.finish()
        }
    }

    private var isBusy: Bool {
        base.store.directory?.isBusy == true || state.withLock { !$0.running.isEmpty && $0.warnings.isEmpty }
    }
    /// Whether the cluster has removed this host, and its shards are deleted.
    package var hasLeft: Bool { base.store.directory?.hasRemoved(host: base.id) == true && local.shards.isEmpty }

    private func note(onShard shard: Int) -> String? {
        local[shard].flatMap {
            $0.isLeaving ? nil : $0.failure.map { "it does not run on host \(base.id): \($0.message)" }
        }
            ?? state.withLock { $0.notes[shard] }
    }

    // MARK: The configuration

    /// Takes a cluster file that the operator has changed, and returns what the host runs with.
    package func reload(_ file: Configuration) async throws(TriremeError) -> Configuration {
        if let directory = base.store.directory, file.clusterID == directory.layout.clusterID {
            try file.validate()
            try await base.proposer.change { (directory) throws(TriremeError) in
                if let contradiction = directory.contradiction(in: file) {
                    throw TriremeError(.invalidConfiguration, contradiction)
                }
                directory.takeAdditions(of: file)
            }
        } else {
            try file.checkFollows(links.configuration)
        }
        return try await awayFromTasks { Result { () throws(TriremeError) in try self.adopt(file) } }.get()
    }

    /// It may look names up.
    @discardableResult func adopt(_ next: Configuration? = nil) throws(TriremeError) -> Configuration {
        try adopted.withLock { (adopted) throws(TriremeError) in
            let (directory, file) = (base.store.directory, next ?? base.store.file)
            adopted = Adopted(version: directory?.version)
            guard directory?.hasRemoved(host: base.id) != true else { return links.configuration }
            let present =
                try directory?.applied(
                    to: file, at: base.id, started: Set(local.recordedShards.filter(local.hasStarted))) ?? file
            let departed = directory?.records.departed.map { Configuration.Member(id: $0, address: $1) } ?? []
            base.network.meet(
                present, guests: departed + file.members.filter { $0.id >= directory?.records.nextHost ?? .max })
            base.store.file = file
            try links.adopt(present)
            try state.withLock { $0.runner }?.adopt(present)
            return present
        }
    }

    // MARK: Duties

    /// Returns whether the host still runs.
    private func review() async -> Bool {
        guard links.isRunning else { return false }
        base.store.flush()
        let (directory, replicas) = (base.store.directory, local.replicas)
        let (version, at) = adopted.withLock { ($0.version, $0.at) }
        if version != directory?.version || base.network.addresses.hasNames && at + .seconds(10) < .now {
            await awayFromTasks { [self] in
                do { try adopt() } catch {
                    logger.error("directory: this host keeps the hosts and shards that it had (\(error))")
                }
            }
        }
        base.network.cipher.follow(replicas.values)
        let duties = directory.map { self.duties(in: $0, replicas) } ?? foundingDuties
        state.withLock { state in
            for (duty, task) in state.running where duty.isLong && !duties.contains(duty) { task.cancel() }
            state.notes = state.notes.filter { note in duties.contains { $0.shard == note.key } }
            state.warnings = state.warnings.filter { duties.contains($0.key) }
            for duty in duties where state.running[duty] == nil && !state.done.contains(duty) {
                state.running[duty] = Task { await self.attend(duty, in: directory, replicas[duty.shard ?? -1]) }
            }
        }
        return true
    }

    /// The first host with a shard founds the directory, once all others answer.
    private var foundingDuties: [Duty] {
        let hosts = Set(links.configuration.shards.flatMap(\.members).map(\.host))
        return hosts.min() == base.id && hosts.allSatisfy({ base.network.health(of: $0) != .dead })
            ? [.foundDirectory] : []
    }

    private func duties(in directory: Directory, _ replicas: [Int: Replica]) -> [Duty] {
        let (id, records, file) = (base.id, directory.records, links.configuration)
        let leaving = state.withLock { state in
            state.leaving = state.leaving.filter { local[$0] != nil && file.shard($0)?.seat(of: id) == nil }
                .union(records.replacements.filter { $0.leaving == id }.map(\.shard))
            return state.leaving
        }
        let isDrained = directory.hasRemoved(host: id) || records.hosts[id]?.stage ?? .active != .active
        local.expectEnd(
            of: isDrained ? Set(local.recordedShards) : leaving.union(directory.layout.removedShards.map(\.id)))
        // ◆ Data goes only where the directory says so. A directory that merely lacks a shard deletes nothing.
        var duties: [Duty] = local.recordedShards.filter { shard in
            guard !directory.hasRemoved(host: id), !directory.layout.removedShards.contains(where: { $0.id == shard })
            else { return true }
            guard let known = directory.layout.shard(shard), known.seat(of: id) == nil,
                file.shard(shard)?.seat(of: id) == nil
            else { return false }
            let returns =
                replicas[shard] == nil && records.replacements.contains { $0.shard == shard && $0.arriving == id }
            return isDrained || leaving.contains(shard) || returns
        }.map { .discard(shard: $0) }
        guard !directory.hasRemoved(host: id) else { return duties }
        duties += [.takeAdditions] + (records.hosts[id] == nil ? [] : [.enrol])
        for shard in directory.shards(of: id) {
            if local[shard] == nil, file.shard(shard)?.seat(of: id) != nil, base.intent(for: shard) != nil {
                duties.append(.start(shard: shard))
            }
            if local[shard]?.isServing == true, records.founders[shard]?.contains(where: { $0.host == id }) == true {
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
            return (!isRecorded || replaces ? [.tendMembers(shard: shard)] : [])
                + (removal.map { [.remove(shard: shard, since: $0.since)] } ?? [])
        }
    }

    private func moveDuties(in directory: Directory, inChargeOf shards: [Int]) -> [Duty] {
        let (attended, ended) = state.withLock { ($0.attended, $0.ended) }
        return directory.records.moves.compactMap { move in
            guard !ended.contains(move.id) else { return .dropMove(id: move.id) }
            let isOrphan = directory.records.hosts[move.runner] == nil || base.network.health(of: move.runner) == .dead
            let isOwn = move.runner == base.id ? !attended.contains(move.id) : isOrphan && shards.contains(move.target)
            return isOwn ? .move(id: move.id, move.ranges, to: move.target) : nil
        }
    }

    private func attend(_ duty: Duty, in directory: Directory?, _ replica: Replica?) async {
        defer { state.withLock { $0.running[duty] = nil } }
        let tell: @Sendable (String?) -> Void = { [self] note in
            if let shard = duty.shard { state.withLock { $0.notes[shard] = note } }
        }
        do {
            guard let directory else { return try await found() }
            if let note = try await perform(duty, in: directory, replica, tell: tell) {
                tell(note)
                if duty.isLong { try? await Task.sleep(for: .milliseconds(400)) }
            }
        } catch {
            guard links.isRunning, !Task.isCancelled else { return }
            tell("waiting, as \(error.message)")
            // Passing trouble is not worth a line, and lasting trouble is worth one.
            let former = state.withLock { $0.warnings[duty] }
            if former == error.message {
                logger.warning("directory: \(duty.shard.map { "shard \($0): " } ?? "")\(error.message)")
            }
            state.withLock {
                $0.warnings[duty] = former?.hasPrefix(error.message) == true ? error.message + "." : error.message
            }
            try? await Task.sleep(for: .seconds(1))
        }
    }

    private func found() async throws(TriremeError) {
        _ = try await base.proposer.found()
        logger.info(
            "directory: the cluster now keeps its hosts and shards itself, and the cluster files only have their settings"
        )
    }

    /// Returns what a change waits for.
    private func perform(
        _ duty: Duty, in directory: Directory, _ replica: Replica?, tell: @escaping @Sendable (String?) -> Void
    )
        async throws(TriremeError) -> String?
    {
        let (proposer, id, runner) = (base.proposer, base.id, state.withLock { $0.runner })
        switch duty {
        case .foundDirectory: break
        case .enrol, .takeAdditions:
            let (file, own, incarnation) = (base.store.file, base.configuration.member(id), base.store.incarnation)
            try await proposer.change { directory in
                if duty == .enrol, let own { directory.enrol(own, incarnation: incarnation) }
                if duty == .takeAdditions, directory.contradiction(in: file) == nil {
                    directory.takeAdditions(of: file)
                }
            }
            state.withLock { _ = $0.done.insert(duty) }
        case .tidy: try await proposer.change { _ in }
        case .start(let shard):
            let file = links.configuration
            let plan = try await awayFromTasks { [base] in
                Result { () throws(TriremeError) in
                    let part = try HostPlan(file, host: id, dataDirectory: base.dataDirectory).parts.first {
                        $0.shard == shard
                    }
                    try base.supervisor.list(part.map { [$0] } ?? [], of: file)
                    return part
                }
            }.get()
            if let plan, local[shard] == nil, let intent = base.intent(for: shard) {
                await runner?.start(plan, of: file, intent)
            }
        case .endFounding(let shard):
            try await proposer.change { $0.records.founders[shard]?.removeAll { $0.host == id } }
        case .discard(let shard):
            await runner?.stop(shard: shard)
            try await awayFromTasks { [local] in Result { () throws(TriremeError) in try local.discard(shard) } }.get()
            logger.notice("directory: shard \(shard) has left this host, and its data here is deleted")
        case .tendMembers(let shard):
            guard let members = replica.flatMap({ ShardMembers(of: shard, $0, base) }) else { break }
            let fingerprint = members.fingerprint(at: directory.version)
            guard state.withLock({ $0.recorded[shard] }) == fingerprint else {
                try await members.record()
                state.withLock { $0.recorded[shard] = fingerprint }
                break
            }
            // A member that was added in vain goes last.
            let own = directory.records.replacements.filter { $0.shard == shard }
            guard base.store.directory?.version == directory.version,
                let next = own.first(where: { $0.arriving != nil }) ?? own.first
            else { break }
            return try await members.advance(next, in: directory)
        case .remove(let shard, _):
            guard let replica, let removal = directory.records.removals[shard] else { break }
            return try await ShardRemoval(
                shard: shard, removal: removal, replica: replica, proposer: proposer, coordinator: coordinator
            )
            .advance(in: directory, tell: tell)
        case .move(let move, let ranges, let target): try await resume(move, of: ranges, to: target)
        case .dropMove(let move):
            try await proposer.change { $0.records.moves.removeAll { $0.id == move } }
            state.withLock { _ = $0.ended.remove(move) }
        }
        return nil
    }

    // MARK: Moves

    /// Lists the move in the directory, so that it goes on if this host dies. Without the directory's quorum it runs unlisted.
    package func move(
        _ ranges: KeyRanges, to target: Int, by coordinator: Coordinator, progress: (@Sendable (MoveProgress) -> Void)?
    ) async throws(TriremeError) -> MoveProgress {
        let move = Directory.Move(id: .random(in: .min ... .max), ranges: ranges, target: target, runner: base.id)
        let isListed = base.store.directory.map(base.proposer.hasQuorum) == true
        state.withLock { _ = $0.attended.insert(move.id) }
        defer {
            state.withLock { state in
                state.attended.remove(move.id)
                if isListed { state.ended.insert(move.id) }
            }
            bell.sink.yield()
        }
        if isListed { try? await base.proposer.change(timeout: .milliseconds(500)) { $0.add(move) } }
        return try await Mover(coordinator, to: target).move(ranges, progress: progress)
    }

    private func resume(_ move: UInt64, of ranges: KeyRanges, to target: Int) async throws(TriremeError) {
        do { _ = try await coordinator.map { Mover($0, to: target) }?.move(ranges, progress: nil) } catch {
            guard ![.outcomeUnknown, .unavailable, .notSubmitted, .conflict, .stopped].contains(error.code) else {
                throw error
            }
            logger.warning("ranges: the move of \(ranges.brief) to shard \(target) is given up (\(error))")
        }
        state.withLock { _ = $0.ended.insert(move) }
    }
}
