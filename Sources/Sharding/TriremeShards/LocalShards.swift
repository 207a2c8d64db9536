// The replicas of one host: their starts, their failures, their listeners and their end.
import Glibc
import Synchronization
import TriremeServer

final class LocalShards: LocalReplicas {
    private struct Slot {
        var replica: Replica?
        /// The one that a restart is stopping.
        var former: Replica?
        var failure: TriremeError?
        /// Counts the shard's starts, so that the failure of an earlier replica is not taken for the present one's.
        var starts: Int = 0
        var isStarting: Bool = false
    }
    private struct State {
        var slots: [Int: Slot]
        var parts: [HostPlan.Part]
        /// It holds the directory's lock; `nil` once the host has stopped.
        var directory: HostDirectory?
    }

    let start: HostStart
    private let starting: ShardStart.Starter
    private let listeners: HostListeners?
    private let state: Mutex<State>

    init(_ start: HostStart, starting: @escaping ShardStart.Starter) async throws(TriremeError) {
        guard !start.format || !start.joins else {
            throw TriremeError(
                .invalidArgument, "format is for a host that has never run, and joins for one that has: set one of them"
            )
        }
        let warn: @Sendable (String) -> Void = { start.logger.warning("\($0)") }
        let (parts, directory) = try await awayFromTasks {
            Result { () throws(TriremeError) in try Self.open(start, warn) }
        }.get()
        (self.start, self.starting) = (start, starting)
        state = Mutex(
            State(
                slots: Dictionary(uniqueKeysWithValues: parts.map { ($0.shard, Slot()) }), parts: parts,
                directory: directory))
        let listens = start.configuration.member(start.id)?.clientPort != nil
        listeners = listens ? try HostListeners(start.configuration, host: start.id, warn: warn) : nil
        let errors = await withTaskGroup { group in
            for part in parts {
                group.addTask { (part.shard, await self.run(part, format: start.format, joins: start.joins)) }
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
    deinit { listeners?.stop() }

    private static func open(_ start: HostStart, _ warn: @escaping @Sendable (String) -> Void) throws(TriremeError)
        -> ([HostPlan.Part], HostDirectory)
    {
        let parts = try HostPlan(start.configuration, host: start.id, dataDirectory: start.dataDirectory).parts
        if start.format { try start.configuration.checkFounds(host: start.id) }
        let directory = try HostDirectory(
            at: start.dataDirectory, start.configuration, host: start.id,
            directories: Dictionary(uniqueKeysWithValues: parts.map { ($0.shard, $0.directory) }), format: start.format,
            warn: warn)
        return (parts, directory)
    }

    var replicas: [Int: Replica] {
        state.withLock { $0.slots.compactMapValues(\.replica) }.filter { !$0.value.hasEnded }
    }
    var failures: [Int: TriremeError] { state.withLock { $0.slots.compactMapValues(\.failure) } }

    /// The replica that takes a shard's commands here; `nil` where there is none.
    func replica(of shard: Int) throws(TriremeError) -> Replica? {
        let (replica, isStopped) = state.withLock { ($0.slots[shard]?.replica, $0.directory == nil) }
        guard !isStopped else { throw Self.stopped }
        return replica?.hasEnded == false && replica?.host.isWitness == false ? replica : nil
    }
    var hasStopped: Bool { state.withLock { $0.directory == nil } }
    func failure(of shard: Int) -> TriremeError? { state.withLock { $0.slots[shard]?.failure } }

    // MARK: Starts

    func restart(_ shard: Int, joins: Bool) async throws(TriremeError) {
        guard let part = state.withLock({ $0.parts.first { $0.shard == shard } }) else {
            throw TriremeError(.invalidArgument, start.configuration.absence(ofShard: shard, at: start.id))
        }
        if let error = await run(part, format: start.format && !joins, joins: joins) { throw error }
    }

    func reload(_ file: Configuration, founding: Int?) async throws(TriremeError) {
        let planned = try await awayFromTasks { [start] in
            Result { () throws(TriremeError) in
                try HostPlan(file, host: start.id, dataDirectory: start.dataDirectory).parts
            }
        }.get()
        try listeners?.adopt(file)
        let (directory, added) = state.withLock { state in
            let added = planned.filter { part in !state.parts.contains { $0.shard == part.shard } }
            state.parts += added
            return (state.directory, added)
        }
        guard let directory else { throw Self.stopped }
        for part in added { await awayFromTasks { directory.list(part.shard, at: part.directory, file) } }
        var failure: TriremeError?
        for part in planned
        where added.contains(where: { $0.shard == part.shard }) || part.shard == founding && replicas[part.shard] == nil
        {
            let error = await run(part, format: false, joins: false, founds: part.shard == founding)
            failure = failure ?? error
        }
        if let failure { throw failure }
    }

    private func run(_ part: HostPlan.Part, format: Bool, joins: Bool, founds: Bool = false) async -> TriremeError? {
        let shard = part.shard
        let (slot, directory) = state.withLock { state in
            let slot = state.slots[shard] ?? Slot()
            if !slot.isStarting {
                state.slots[shard] = Slot(former: slot.replica, starts: slot.starts + 1, isStarting: true)
            }
            return (slot, state.directory)
        }
        guard !slot.isStarting else {
            return TriremeError(.invalidArgument, "shard \(shard) is starting already: wait for that start")
        }
        defer { state.withLock { $0.slots[shard]?.isStarting = false } }
        guard let directory else { return Self.stopped }
        await slot.replica?.stop(within: .seconds(2))
        state.withLock { $0.slots[shard]?.former = nil }
        let onFailure: @Sendable (TriremeError) async -> Void = { [weak self, starts = slot.starts + 1] error in
            guard let handler = await self?.note(part.explain(error), of: shard, starts: starts) else { return }
            await handler(shard, part.explain(error))
        }
        do throws(TriremeError) {
            // A disk that hangs must not take a thread from the other shards' tasks.
            let mode = try await awayFromTasks {
                Result { () throws(TriremeError) in
                    try founds ? directory.mode(ofAdded: part) : directory.mode(of: part, format: format, joins: joins)
                }
            }.get()
            let replica = try await starting(
                ShardStart(
                    part: part, mode: mode, directory: directory, logger: part.logger(start.logger),
                    onFailure: onFailure))
            await awayFromTasks { directory.noteStarted(shard) }
            try await adopt(replica, as: shard)
            return nil
        } catch {
            _ = await note(part.explain(error), of: shard, starts: slot.starts + 1)
            return part.explain(error)
        }
    }

    private func adopt(_ replica: Replica, as shard: Int) async throws(TriremeError) {
        do throws(TriremeError) {
            try listeners?.serve(shard: shard, replica)
            let isTaken = state.withLock { state in
                if state.directory != nil { state.slots[shard]?.replica = replica }
                return state.directory != nil
            }
            guard isTaken else { throw Self.stopped }
        } catch {
            await awayFromTasks { replica.stop() }
            throw error
        }
    }

    /// Returns who wants to hear of it, unless the shard was started again meanwhile.
    private func note(_ failure: TriremeError, of shard: Int, starts: Int) async -> ShardHost.FailureHandler? {
        let directory: HostDirectory? = state.withLock { state in
            guard state.slots[shard]?.starts == starts else { return nil }
            state.slots[shard]?.failure = failure
            return state.directory
        }
        await awayFromTasks { directory?.noteFailure(failure.message, of: shard) }
        return directory == nil ? nil : start.onFailure
    }

    var servedMap: ShardMap? { listeners?.map }
    func reloadAccess() throws(TriremeError) { try listeners?.reloadAccess() }

    // MARK: The end

    private static var stopped: TriremeError { TriremeError(.stopped, "the host has stopped: start another one") }

    func stop() {
        let (replicas, directory) = retire()
        listeners?.stop()
        for replica in replicas { replica.stop() }
        extendLifetime(directory)
    }
    func stop(within timeout: Duration) async {
        let (replicas, directory) = retire()
        await withDiscardingTaskGroup { group in
            for replica in replicas { group.addTask { await replica.stop(within: timeout) } }
        }
        await awayFromTasks { [self] in
            while state.withLock({ $0.slots.values.contains(where: \.isStarting) }) { usleep(1_000) }
            listeners?.stop()
        }
        extendLifetime(directory)
    }
    private func retire() -> ([Replica], HostDirectory?) {
        state.withLock { ($0.slots.values.compactMap { $0.replica ?? $0.former }, $0.directory.take()) }
    }
}
