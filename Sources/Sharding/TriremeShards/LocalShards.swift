// Runs an embedded host's replicas under its supervisor, from tasks.
import Glibc
import Synchronization
import TriremeServer

final class LocalShards: Sendable {
    let start: HostStart
    let supervisor: ShardSupervisor
    private let starting: ShardStart.Starter
    private let parts: Mutex<[HostPlan.Part]>

    init(_ start: HostStart, starting: @escaping ShardStart.Starter) async throws(TriremeError) {
        guard !start.format || !start.joins else {
            throw TriremeError(
                .invalidArgument, "format is for a host that has never run, and joins for one that has: set one of them"
            )
        }
        let (parts, supervisor) = try await awayFromTasks {
            Result { () throws(TriremeError) in try Self.open(start) }
        }.get()
        (self.start, self.starting, self.supervisor) = (start, starting, supervisor)
        self.parts = Mutex(parts)
        let errors = await withTaskGroup { group in
            for part in parts {
                group.addTask { (part.shard, await self.run(part, .start(format: start.format, joins: start.joins))) }
            }
            return await group.reduce(into: [Int: TriremeError]()) { $0[$1.0] = $1.1 }
        }.sorted { $0.key < $1.key }
        if let first = errors.first?.value, errors.count == parts.count || Task.isCancelled {
            await awayFromTasks { self.stop() }
            throw first
        }
        for (shard, error) in errors {
            start.logger.critical("\(error)")
            Task { await start.onFailure?(shard, error) }
        }
    }

    private static func open(_ start: HostStart) throws(TriremeError) -> ([HostPlan.Part], ShardSupervisor) {
        let file = start.configuration
        let warn: @Sendable (String) -> Void = { start.logger.warning("\($0)") }
        let plan = try HostPlan(file, host: start.id, dataDirectory: start.dataDirectory)
        if start.format { try file.checkFounds(host: start.id) }
        let directory = try HostDirectory(at: start.dataDirectory, file, plan: plan, format: start.format, warn: warn)
        let listeners =
            file.member(start.id)?.clientPort == nil ? nil : try HostListeners(file, host: start.id, warn: warn)
        return (plan.parts, ShardSupervisor(directory, listeners: listeners, callersAreRemote: false))
    }

    // MARK: Starts

    func restart(_ shard: Int, joins: Bool) async throws(TriremeError) {
        guard let part = parts.withLock({ $0.first { $0.shard == shard } }) else {
            throw TriremeError(.invalidArgument, start.configuration.absence(ofShard: shard, at: start.id))
        }
        if let error = await run(part, .start(format: start.format && !joins, joins: joins)) { throw error }
    }

    func reload(_ file: Configuration, founding: Int?) async throws(TriremeError) {
        let (planned, added) = try await awayFromTasks { [self] in
            Result { () throws(TriremeError) in
                let planned = try HostPlan(file, host: start.id, dataDirectory: start.dataDirectory).parts
                try supervisor.listeners?.adopt(file)
                let added = parts.withLock { parts in
                    let added = planned.filter { part in !parts.contains { $0.shard == part.shard } }
                    parts += added
                    return added
                }
                try supervisor.list(added, of: file)
                return (planned, added.map(\.shard))
            }
        }.get()
        var failure: TriremeError?
        for part in planned
        where added.contains(part.shard) || part.shard == founding && supervisor.replicas[part.shard] == nil {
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
                    part: part, mode: mode, beforeVoting: incarnation.beforeVoting, logger: part.logger(start.logger),
                    onFailure: onFailure))
            await awayFromTasks { incarnation.noteStarted() }
            do throws(TriremeError) { try incarnation.route(to: replica) } catch {
                await awayFromTasks { replica.stop() }
                throw error
            }
            incarnation.noteServing()
            return nil
        } catch {
            _ = await awayFromTasks { noteFailure(part.explain(error)) }
            return part.explain(error)
        }
    }

    // MARK: The end

    func stop() {
        let (replicas, directory) = supervisor.retire()
        supervisor.listeners?.stop()
        for replica in replicas { replica.stop() }
        extendLifetime(directory)
    }
    func stop(within timeout: Duration) async {
        let (replicas, directory) = supervisor.retire()
        await withDiscardingTaskGroup { group in
            for replica in replicas { group.addTask { await replica.stop(within: timeout) } }
        }
        await awayFromTasks { [supervisor] in
            while supervisor.shards.contains(where: \.isClaimed) { usleep(1_000) }
            supervisor.listeners?.stop()
        }
        extendLifetime(directory)
    }
}
