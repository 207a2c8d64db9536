// Runs an embedded host's replicas under its supervisor, from tasks.
import Glibc
import Synchronization
import TriremeCore
import TriremePlacement
import TriremeServer

final class LocalShards: HostRunner {
    let start: HostStart
    let base: HostBase
    private let starting: ShardStart.Starter
    private let present: Mutex<Configuration>
    var supervisor: ShardSupervisor { base.supervisor }

    init(_ start: HostStart, starting: @escaping ShardStart.Starter) async throws(TriremeError) {
        guard !start.format || !start.joins else {
            throw TriremeError(
                .invalidArgument, "format may found a cluster, and joins never does: set one of them"
            )
        }
        let (parts, base) = try await awayFromTasks {
            Result { () throws(TriremeError) in try Self.open(start) }
        }.mapError { $0.worded(start.wording) }.get()
        (self.start, self.starting, self.base) = (start, starting, base)
        present = Mutex(base.configuration)
        let errors = await withTaskGroup { group in
            for part in parts {
                group.addTask {
                    (
                        part.shard,
                        await self.run(
                            part, base.intent(for: part.shard) ?? .start(format: start.format, joins: start.joins))
                    )
                }
            }
            return await group.reduce(into: [Int: TriremeError]()) { $0[$1.0] = $1.1 }
        }.sorted { $0.key < $1.key }
        if let first = errors.first?.value, errors.count == parts.count || Task.isCancelled {
            await awayFromTasks { self.stop() }
            throw first
        }
        for (shard, error) in errors { report(error, of: shard) }
    }

    private static func open(_ start: HostStart) throws(TriremeError) -> ([HostPlan.Part], HostBase) {
        let file = start.configuration
        let present = try HostBase.configuration(from: file, host: start.id, dataDirectory: start.dataDirectory)
        let plan = try HostPlan(present, host: start.id, dataDirectory: start.dataDirectory, isStarting: true)
        let base = try HostBase(
            file, present, plan: plan, dataDirectory: start.dataDirectory, format: start.format, joins: start.joins,
            isDaemon: false
        ) {
            start.logger.warning("\($0)")
        }
        plan.reserve()
        return (plan.parts, base)
    }

    private func report(_ error: TriremeError, of shard: Int) {
        start.logger.critical("\(error)")
        Task { [start] in
            await awayFromTasks { start.log?.flush() }
            await start.onFailure?(shard, error)
        }
    }

    // MARK: What the directory asks for

    func adopt(_ configuration: Configuration) { present.withLock { $0 = configuration } }

    func start(_ part: HostPlan.Part, of configuration: Configuration, _ intent: ShardSupervisor.Intent) async {
        if let error = await run(part, intent), !supervisor.hasStopped { report(error, of: part.shard) }
    }
    func stop(shard: Int) async { await supervisor.replicas[shard]?.stop(within: .seconds(2)) }

    // MARK: Starts

    /// Lists the shards that are new to this host.
    private func plan() async throws(TriremeError) -> [HostPlan.Part] {
        let file = present.withLock { $0 }
        return try await awayFromTasks { [self] in
            Result { () throws(TriremeError) in
                let parts = try HostPlan.reserving(file, host: start.id, dataDirectory: start.dataDirectory).parts
                try supervisor.list(parts.filter { supervisor[$0.shard] == nil }, of: file)
                return parts
            }
        }.get()
    }

    func restart(_ shard: Int, joins: Bool) async throws(TriremeError) {
        // This host learns of a member that was just added through the directory.
        let end = ContinuousClock.now + .seconds(joins ? 3 : 0)
        while .now < end, !Task.isCancelled,
            present.withLock({ $0.shard(shard).map { $0.seat(of: start.id) == nil } }) == true
        {
            try? await Task.sleep(for: .milliseconds(50))
        }
        guard let part = try await plan().first(where: { $0.shard == shard }) else {
            let file = present.withLock { $0 }
            throw TriremeError(
                .invalidArgument,
                joins && file.shard(shard) != nil
                    ? "shard \(shard) has no member on host \(start.id): add one at a host of that shard, and then repeat this"
                    : file.absence(ofShard: shard, at: start.id))
        }
        if let error = await run(part, base.intent(for: shard) ?? .start(format: start.format && !joins, joins: joins))
        {
            throw error
        }
    }

    /// Starts the shards that a configuration has added. Those that the directory has given this host start by themselves.
    func startAdded(founding: Int?) async throws(TriremeError) {
        var failure: TriremeError?
        for part in try await plan()
        where base.intent(for: part.shard) == nil
            && (part.shard == founding ? supervisor.replicas[part.shard] == nil : supervisor[part.shard] == nil)
        {
            let error = await run(part, part.shard == founding ? .found : .start(format: false, joins: false))
            failure = failure ?? error
        }
        if let failure { throw failure }
    }

    private func run(_ part: HostPlan.Part, _ intent: ShardSupervisor.Intent) async -> TriremeError? {
        let incarnation: ShardSupervisor.Incarnation
        do { incarnation = try supervisor.begin(part, intent) } catch { return error }
        defer { incarnation.release() }
        await incarnation.stopFormer(within: .seconds(2))
        let noteFailure = incarnation.noteFailure
        let onFailure: @Sendable (TriremeError) async -> Void = { [handler = start.onFailure] error in
            let error = part.explain(error)
            if await awayFromTasks({ noteFailure(error) }) { await handler?(part.shard, error) }
        }
        do throws(TriremeError) {
            let mode = try await awayFromTasks { Result { () throws(TriremeError) in try incarnation.mode() } }.get()
            let replica = try await starting(
                ShardStart(
                    part: part, mode: mode, beforeVoting: incarnation.beforeVoting, lead: start.lead,
                    keeping: base.keepers, logger: part.logger(start.replicaLogger), wording: start.wording,
                    onFailure: onFailure))
            await awayFromTasks { incarnation.noteStarted() }
            do throws(TriremeError) { try incarnation.route(to: replica) } catch {
                await awayFromTasks { replica.stop() }
                throw error
            }
            incarnation.noteServing()
            return nil
        } catch {
            RunningShards[part.directory] = nil
            let explained: TriremeError = part.explain(error).worded(start.wording)
            _ = await awayFromTasks { noteFailure(explained) }
            return explained
        }
    }

    // MARK: The end

    func stop() {
        let (replicas, directory) = supervisor.retire()
        base.stop()
        supervisor.listeners?.stop()
        for replica in replicas { replica.stop() }
        start.log?.flush()
        extendLifetime(directory)
    }
    func waitForStarts() { while supervisor.shards.contains(where: \.isClaimed) { usleep(1_000) } }
    func stop(within timeout: Duration) async {
        let (replicas, directory) = supervisor.retire()
        await withDiscardingTaskGroup { group in
            for replica in replicas { group.addTask { await replica.stop(within: timeout) } }
        }
        await awayFromTasks { [self] in
            base.stop()
            waitForStarts()
            supervisor.listeners?.stop()
            start.log?.flush()
        }
        extendLifetime(directory)
    }
}
