// Keeps a host as the directory describes it, and does that host's share of the running changes (PROTOCOL §22).
import Logging
import Synchronization
import TriremeRuntime
import TriremeText

/// It keeps nothing that a restart needs: each review derives the duties from the directory and the replicas.
package final class Steward: Sendable {
    private struct State {
        weak var runner: LocalShards?
        var running: [Duty: Task<Void, Never>] = [:]
        /// Duties that are done once in each process, or for each cluster file.
        var done: Set<Duty> = []
        /// By shard: how far its change is, or why it waits.
        var notes: [Int: String] = [:]
        /// How often in a row each has failed.
        var failures: [Duty: Int] = [:]
        /// By shard: since when its replica here fetches a snapshot.
        var fetchingSince: [Int: ContinuousClock.Instant] = [:]
    }
    private struct Adopted {
        var version: UInt64?
        var at: ContinuousClock.Instant = .now
    }

    let base: HostBase
    let links: HostLinks
    /// `nil` for a service whose ranges never move.
    let coordinator: Coordinator?
    /// Whether the service is a `CommutingService`.
    let hasShares: Bool
    let moves: RunningMoves
    let logger: Logger
    private let roster: Roster
    private let newShards: NewShards
    private let state: Mutex<State> = Mutex(State())
    private let adopted: Mutex<Adopted> = Mutex(Adopted())
    private let bell: (rings: AsyncStream<Void>, sink: AsyncStream<Void>.Continuation) = {
        let (rings, sink) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        return (rings, sink)
    }()
    private var local: ShardSupervisor { base.supervisor }

    init(
        _ base: HostBase, _ links: HostLinks, moves coordinator: Coordinator?, hasShares: Bool = false, logger: Logger
    ) {
        self.hasShares = hasShares
        (self.base, self.links, self.coordinator, self.logger) = (base, links, coordinator, logger)
        (roster, moves, newShards) = (Roster(base), RunningMoves(base), NewShards(links, hasFeeds: links.schema != nil))
    }
    deinit { bell.sink.finish() }

    /// Call it once the host's first shards have begun to start. It works until the host stops, or nobody refers to it.
    func start(_ runner: LocalShards) {
        state.withLock { $0.runner = runner }
        if let contradiction = base.store.directory?.contradiction(in: base.store.file) {
            logger.warning("directory: \(contradiction)")
        }
        base.store.whenChanged { [network = base.network, weak registers = base.registers, sink = bell.sink] in
            network.announce(version: $0.version)
            registers?.follow($0)
            sink.yield()
        }
        base.network.announce(version: base.store.directory?.version ?? 0)
        base.store.directory.map(base.registers.follow)
        base.network.answer(.progress) { [weak self] question, reply in
            reply(Array((self?.note(onShard: Int(String(decoding: question, as: UTF8.self)) ?? -1) ?? "").utf8))
        }
        Task.detached { [weak self, rings = bell.rings] in
            for await _ in rings where await self?.review() != true { break }
            for task in (self?.state.withLock { $0.running } ?? [:]).values { task.cancel() }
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
        base.store.directory?.isBusy == true || state.withLock { !$0.running.isEmpty && $0.failures.isEmpty }
    }
    /// Whether the cluster has removed this host, and its shards are deleted.
    package var hasLeft: Bool { base.store.directory?.hasRemoved(host: base.id) == true && local.shards.isEmpty }

    private func note(onShard shard: Int) -> String? {
        local[shard].flatMap {
            $0.isLeaving ? nil : $0.failure.map { "it does not run on host \(base.id): \($0.message)" }
        }
            ?? state.withLock { $0.notes[shard] } ?? fetchNote(onShard: shard)
    }
    private func fetchNote(onShard shard: Int) -> String? {
        guard let report = local.replicas[shard]?.host.board.report,
            let since = state.withLock({ $0.fetchingSince[shard] }), report.progressTotalBytes > 0
        else { return nil }
        return
            "host \(base.id) fetches a snapshot of \(Format.size(Int(report.progressTotalBytes))), \(Format.copied(Int(report.progressBytes), in: .now - since))"
    }

    // MARK: The configuration

    /// Takes a cluster file that the operator has changed, and returns what the host runs with.
    func reload(_ file: Configuration) async throws(TriremeError) -> Configuration {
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
            base.network.meet(present, file: file, departed: directory?.records.departed ?? [:])
            base.store.file = file
            newShards.note(present)
            try links.adopt(present)
            try state.withLock { $0.runner }?.adopt(present)
            return present
        }
    }

    // MARK: Duties

    /// Returns whether the host still runs.
    private func review() async -> Bool {
        guard links.isRunning else { return false }
        if let warning = base.keepers.review() { logger.warning("\(warning)") }
        let (directory, replicas) = (base.store.directory, local.replicas)
        let (version, at) = adopted.withLock { ($0.version, $0.at) }
        if version != directory?.version || base.network.addresses.hasNames && at + .seconds(10) < .now {
            await awayFromTasks { [self] in
                do { try adopt() } catch {
                    logger.error("directory: this host keeps the hosts and shards that it had (\(error))")
                }
            }
        }
        base.steering.follow(directory)
        for replica in replicas.values { replica.host.followHold() }
        let fetching = directory?.isBusy == true ? replicas.filter { $1.host.board.report.progressTotalBytes > 0 } : [:]
        if base.network.cipher.follow(replicas.values) { local.listeners?.dismissChangedCallers() }
        let duties =
            directory.map { roster.duties(in: $0, links.configuration, replicas) }
            ?? roster.founding(links.configuration)
        // A host of an earlier release leaves them out of each version that it writes.
        let lacksClientAddresses =
            directory?.layout.member(base.id)?.clientAddresses.isEmpty == true
            && base.configuration.member(base.id)?.clientAddresses.isEmpty == false
        state.withLock { state in
            state.fetchingSince = Dictionary(
                uniqueKeysWithValues: fetching.keys.map { ($0, state.fetchingSince[$0] ?? .now) })
            if lacksClientAddresses { state.done.remove(.enrol) }
            for (duty, task) in state.running where duty.isLong && !duties.contains(duty) { task.cancel() }
            state.notes = state.notes.filter { note in duties.contains { $0.shard == note.key } }
            state.failures = state.failures.filter { duties.contains($0.key) }
            for duty in duties where state.running[duty] == nil && !state.done.contains(duty) {
                state.running[duty] = Task { await self.attend(duty, in: directory, replicas[duty.shard ?? -1]) }
            }
        }
        return true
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
            state.withLock { $0.failures[duty] = nil }
        } catch {
            guard links.isRunning, !Task.isCancelled else { return }
            tell("waiting, as \(error.message)")
            let count = state.withLock { state in
                state.failures[duty, default: 0] += 1
                return state.failures[duty]
            }
            // Passing trouble is not worth a line, and lasting trouble is worth one every few minutes.
            if count.map({ $0 % 300 == 3 }) == true {
                logger.warning("directory: \(duty.shard.map { "shard \($0): " } ?? "")\(error.message)")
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
            var isCurrent: Bool = true
            if duty == .enrol {
                // A stale copy may still have this incarnation, where the newest version has another one.
                let keepers: [Int] = directory.records.keepers.map(\.host)
                let agreeing: [Int] = await proposer.fetch(from: keepers) + [id]
                isCurrent = 2 * keepers.count(where: agreeing.contains) > keepers.count
                try await awayFromTasks { [base] in
                    Result { () throws(TriremeError) in
                        try base.founding.storeLoss(by: base.store.directory ?? directory)
                    }
                }.get()
            }
            try await proposer.change { directory in
                if duty == .enrol, let own { directory.enrol(own, incarnation: incarnation) }
                if duty == .takeAdditions, directory.contradiction(in: file) == nil {
                    directory.takeAdditions(of: file)
                }
            }
            state.withLock { if isCurrent, incarnation == base.store.incarnation { $0.done.insert(duty) } }
        case .renew:
            guard await base.keepers.renew() else { break }
            state.withLock { _ = $0.done.remove(.enrol) }
            logger.warning("\(HostKeepers.oldCopyWarning)")
            bell.sink.yield()
        case .settleDoubt: await base.keepers.settleDoubt()
        case .recordHold(let shard):
            // Each attempt reads the hold again, since the operator may release it meanwhile.
            try await proposer.change { directory in
                if let version = replica?.host.hold.own { directory.hold(shard, at: version) }
            }
        case .markRemoval(let removed, let shard):
            if case .refused = try await coordinator?.rounds.send(RemovalMark(of: removed).step, to: shard) {
                throw TriremeError(
                    .unavailable, "shard \(shard) does not take the mark of the removed shard \(removed) yet")
            }
            state.withLock { _ = $0.done.insert(duty) }
        case .tidy: try await proposer.change(onlyTidies: true) { _ in }
        case .tendRegisters: try await RegisterDuty(base).perform(in: directory)
        case .start(let shard):
            let file = links.configuration
            let plan = try await awayFromTasks { [base] in
                Result { () throws(TriremeError) in
                    let part = try HostPlan.reserving(file, host: id, dataDirectory: base.dataDirectory).parts.first {
                        $0.shard == shard
                    }
                    try base.supervisor.list(part.map { [$0] } ?? [], of: file)
                    return part
                }
            }.get()
            if let plan, local[shard] == nil, let intent = base.intent(for: shard) {
                await runner?.start(plan, intent)
            }
        case .endFounding(let shard):
            try await proposer.change { $0.records.founders[shard]?.removeAll { $0.host == id } }
        case .discard(let shard):
            // Commands in flight need the shard's quorum, and its other hosts may learn of the removal a little later.
            // A shard that was given up may still believe that it owns keys, so it ends at once.
            if local.replicas[shard] != nil,
                directory.layout.removedShards.contains(where: { $0.id == shard && !$0.wasGivenUp })
            {
                try? await Task.sleep(for: .seconds(2))
            }
            await runner?.stop(shard: shard)
            try await awayFromTasks { [local] in Result { () throws(TriremeError) in try local.discard(shard) } }.get()
            logger.notice("directory: shard \(shard) has left this host, and its data here is deleted")
        case .tendMembers(let shard):
            guard let members = replica.flatMap({ ShardMembers(of: shard, $0, base) }) else { break }
            let fingerprint = members.fingerprint(at: directory.version)
            guard roster[recorded: shard] == fingerprint else {
                try await members.record()
                roster[recorded: shard] = fingerprint
                break
            }
            // A member that was added in vain goes first, since it may be dead.
            let own = directory.records.replacements.filter { $0.shard == shard }
            guard base.store.directory?.version == directory.version,
                let next = own.first(where: \.isCancelled) ?? own.first
            else { break }
            return try await members.advance(next, in: directory)
        case .remove(let shard, _):
            guard let replica, let removal = directory.records.removals[shard] else { break }
            // The removal that this one cancels or repeats may still be moving ranges.
            for (other, task) in state.withLock({ $0.running }) {
                if case .remove(shard, let since) = other, since < removal.since { await task.value }
            }
            return try await ShardRemoval(
                shard: shard, removal: removal, replica: replica, proposer: proposer, coordinator: coordinator,
                newShards: newShards
            )
            .advance(in: directory, tell: tell)
        case .move(let id):
            if let move = directory.records.moves.first(where: { $0.id == id }) { try await resume(move) }
        case .dropMove(let move):
            try await drop(move: move)
            roster.end(move: move, isListed: false)
        }
        return nil
    }

    // MARK: Moves

    /// Lists the move in the directory, so that it goes on if this host dies. Without the directory's quorum it runs unlisted.
    package func move(
        _ ranges: KeyRanges, to target: Int, pace: MovePace, by coordinator: Coordinator,
        progress: (@Sendable (MoveProgress) -> Void)?
    ) async throws(TriremeError) -> MoveProgress {
        guard links.router.atlas[target] != nil else { throw links.router.map.unknown(target) }
        var mover = Mover(coordinator, to: target, pace: pace)
        mover.isTargetListed = base.store.directory?.layout.shard(target) != nil
        try await newShards.admit(target, isListed: mover.isTargetListed)
        let move = Directory.Move(id: .random(in: .min ... .max), ranges: ranges, target: target, runner: base.id)
        let mayBeListed = mover.isTargetListed && base.store.directory.map(base.proposer.hasQuorum) == true
        roster.attend(move: move.id)
        defer {
            roster.end(move: move.id, isListed: mayBeListed)
            bell.sink.yield()
        }
        let listing: Void? =
            !mayBeListed
            ? nil
            : try? await base.proposer.change(timeout: .seconds(2)) { $0.add(move) }
        do {
            let done = try await moves.run(
                move, isListed: listing != nil, by: mover, coordinator.rounds,
                progress: progress)
            try await moves.checkIsDone(move, coordinator.rounds)
            return done
        } catch {
            // Otherwise another host would go on with it, if this one died now.
            guard Task.isCancelled, mayBeListed else { throw error }
            if case .failure(let failure as TriremeError) = await Task(operation: { try await drop(move: move.id) })
                .result
            {
                throw failure
            }
            throw error
        }
    }

    private func drop(move: UInt64) async throws(TriremeError) {
        try await base.proposer.change { $0.records.moves.removeAll { $0.id == move } }
    }

    private func resume(_ move: Directory.Move) async throws(TriremeError) {
        guard let coordinator else { return roster.end(move: move.id, isListed: true) }
        var mover = Mover(coordinator, to: move.target)
        mover.isTargetListed = true
        do {
            _ = try await moves.run(move, isListed: true, by: mover, coordinator.rounds, progress: nil)
        } catch {
            guard
                ![.outcomeUnknown, .unavailable, .notSubmitted, .overloaded, .conflict, .stopped].contains(error.code)
            else {
                throw error
            }
            logger.warning("ranges: the move of \(move.ranges.brief) to shard \(move.target) is given up (\(error))")
        }
        roster.end(move: move.id, isListed: true)
    }
}
