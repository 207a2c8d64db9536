// Finishes the transactions that a dead coordinator has left in one shard, and lets the shard forget old ones. One task for each local shard.
import Logging
import Synchronization
import TriremeWire

/// Every replica's host has one. The sequencer's acts first, and the others only if that one cannot. Any number may act at once.
final class Finisher<Service: ShardedService>: Sendable {
    private struct Watched {
        /// By this host's clock, since an idle shard's time does not move.
        var since: ContinuousClock.Instant
        var isFinishing: Bool = false
    }
    private struct State {
        var watched: [TransactionHeader.ID: Watched] = [:]
        var isSweeping: Bool = false
        var warnedAt: ContinuousClock.Instant?
    }
    private static var pause: Duration { .milliseconds(250) }
    private static var timeout: Duration { .seconds(5) }

    private let shard: Int
    private let commands: Wire<Service.Command>
    private let inquiry: [UInt8]
    private let logger: Logger
    private let state: Mutex<State> = Mutex(State())

    /// One for each shard of this host.
    ///
    /// - Throws: where the host could not reach some shard, and so could not finish a transaction with it.
    static func signals(for start: HostStart) throws(TriremeError) -> [Int: TransactionSignal] {
        let file = start.configuration
        try file.validate()
        // A vote or a backlog that no reply can carry would keep its keys locked for ever.
        guard file.maximumReplyBytes >= 1 << 20 else {
            throw TriremeError(
                .invalidConfiguration,
                "maximumReplyBytes is \(file.maximumReplyBytes), and transactions need \(1 << 20) at least: raise it")
        }
        let own = file.shards.filter { $0.seat(of: start.id) != nil }
        for shard in file.shards where !own.isEmpty && [nil, .witness].contains(shard.seat(of: start.id)?.role) {
            let lacksPort = shard.members.allSatisfy { file.member($0.host)?.clientPort == nil }
            guard lacksPort || file.usersFile != nil && start.user == nil else { continue }
            throw TriremeError(
                .invalidConfiguration,
                "host \(start.id) does not have shard \(shard.id), and has to reach it to finish transactions: "
                    + (lacksPort ? "give that shard's hosts a clientPort" : "pass a user that may write"))
        }
        return Dictionary(uniqueKeysWithValues: own.map { ($0.id, TransactionSignal()) })
    }

    /// It runs until the host stops, or nobody refers to it.
    static func start(
        shard: Int, signal: TransactionSignal, of host: ShardHost, _ coder: ServiceCoder<Service>, logger: Logger
    ) {
        let finisher = Finisher(shard: shard, coder, logger: logger)
        Task.detached { [weak router = host.router, weak local = host.local] in
            while await finisher.review(signal, local, router) { try? await Task.sleep(for: pause) }
        }
    }

    private init(shard: Int, _ coder: ServiceCoder<Service>, logger: Logger) {
        var logger = logger
        logger[metadataKey: "shard"] = "\(shard)"
        (self.shard, self.logger) = (shard, logger)
        (commands, inquiry) = (coder.wires.command, TransactionCoding.inquiry(beside: coder.wires.query))
    }

    /// Returns whether the host still runs.
    private func review(_ signal: TransactionSignal, _ local: LocalShards?, _ router: ShardRouter?) async -> Bool {
        guard let local, let router else { return false }
        let replica: Replica?
        do { replica = try local.replica(of: shard) } catch { return false }
        guard signal.hasRecords, let replica, let backlog = await backlog(of: shard, .local, router) else {
            return true
        }
        let isFirst = replica.status.role == .sequencer
        for header in overdue(in: backlog, after: .seconds(isFirst ? 1 : 3)) { Task { await finish(header, router) } }
        if let now = replica.agreedTime, let dueAt = backlog.dueAt, now > dueAt,
            isFirst || now - dueAt > TransactionHeader.lifeMicroseconds,
            !state.withLock({ exchange(&$0.isSweeping, with: true) })
        {
            Task {
                await sweep(backlog, before: now, router)
                state.withLock { $0.isSweeping = false }
            }
        }
        return true
    }

    private func overdue(in backlog: TransactionBacklog, after age: Duration) -> [TransactionHeader] {
        state.withLock { state in
            let (former, now) = (exchange(&state.watched, with: [:]), ContinuousClock.now)
            return backlog.prepared.filter { header in
                var watched = former[header.id] ?? Watched(since: now)
                let isDue = !watched.isFinishing && watched.since + age <= now
                watched.isFinishing = watched.isFinishing || isDue
                state.watched[header.id] = watched
                return isDue
            }
        }
    }

    private func finish(_ header: TransactionHeader, _ router: ShardRouter) async {
        let begin = ContinuousClock.now
        let failure = await TransactionRounds(router, commands: commands).finish(header, timeout: Self.timeout)
        state.withLock { if $0.watched[header.id] != nil { $0.watched[header.id] = Watched(since: begin) } }
        guard let failure else { return }
        warn("keys stay locked until \(Configuration.list("shard", header.members.map(\.shard))) all answer", failure)
    }

    private func sweep(_ backlog: TransactionBacklog, before time: UInt64, _ router: ShardRouter) async {
        let sweep = await withTaskGroup(of: (Int, TransactionBacklog?).self) { group in
            for partner in backlog.partners {
                group.addTask { (partner, await self.backlog(of: partner, .linearizable, router)) }
            }
            return await group.reduce(into: TransactionSweep(of: backlog, before: time)) { sweep, answer in
                answer.1.map { sweep.note($0, of: answer.0, for: shard) }
            }
        }
        _ = try? await TransactionRounds(router, commands: commands).send(
            .forget(sweep), to: shard, timeout: Self.timeout)
    }
    private func backlog(of shard: Int, _ strength: ReadStrength, _ router: ShardRouter) async -> TransactionBacklog? {
        do {
            let answer = try await router.link(to: shard).read(inquiry, strength, timeout: Self.timeout)
            return try? TransactionCoding.backlogs.decode(answer.reply)
        } catch {
            warn("their records are kept until shard \(shard) answers", error)
            return nil
        }
    }

    private func warn(_ consequence: String, _ failure: TriremeError) {
        guard failure.code != .stopped else { return }
        let isDue = state.withLock { state in
            guard state.warnedAt.map({ $0 + .seconds(30) <= .now }) ?? true else { return false }
            state.warnedAt = .now
            return true
        }
        if isDue { logger.warning("transactions: \(consequence) (\(failure))") }
    }
}
