// Founds, starts, restarts and stops the replicas of one host under its supervisor, in the library and in `trireme serve`.
import Glibc
import Synchronization
import TriremeCore
import TriremePlacement
import TriremeServer

final class LocalShards: Sendable {
    /// Where the replicas' state machines come from.
    enum Source: Sendable {
        case service(ShardStart.Starter)
        case front(any HostFront)
    }
    private struct State {
        var present: Configuration
        /// `nil` before the first start, and once the host has stopped.
        var source: Source?
        var isEnding: Bool = false
        /// The shards that have left this host, until their replicas have ended.
        var dismissed: Set<Int> = []
        /// One restart of a shard runs at a time, since a second one would stop the replica that the first has started.
        var restarting: Set<Int> = []
    }

    let start: HostStart
    let base: HostBase
    private let state: Mutex<State>
    var supervisor: ShardSupervisor { base.supervisor }
    var isEnding: Bool { state.withLock { $0.isEnding } }
    private var present: Configuration { state.withLock { $0.present } }
    private var front: (any HostFront)? {
        guard case .front(let front) = state.withLock({ $0.source }) else { return nil }
        return front
    }

    /// Opens the host's directory and ports, and starts no shard. Uses the disk.
    init(_ start: HostStart, _ present: Configuration, plan: HostPlan) throws(TriremeError) {
        base = try HostBase(start, present, plan: plan)
        self.start = start
        state = Mutex(State(present: present))
    }

    /// Starts the host's first shards side by side. It stops them all and throws if none starts.
    func begin(_ parts: [HostPlan.Part], from source: Source, founding: Int? = nil) async throws(TriremeError) {
        state.withLock { $0.source = source }
        let errors = await withTaskGroup { group in
            for part in parts {
                let asked: ShardSupervisor.Intent =
                    part.shard == founding ? .found : .start(format: start.format, joins: start.joins)
                group.addTask { [self] in (part.shard, await run(part, base.intent(for: part.shard) ?? asked)) }
            }
            return await group.reduce(into: [Int: TriremeError]()) { $0[$1.0] = $1.1 }
        }.sorted { $0.key < $1.key }
        if let first = errors.first?.value, errors.count == parts.count || Task.isCancelled {
            await awayFromTasks { self.stop() }
            throw first
        }
        for (shard, error) in errors { report(error, of: shard) }
    }

    private func report(_ error: TriremeError, of shard: Int) {
        start.logger.critical("\(error)")
        Task { [start] in
            await awayFromTasks { start.log?.flush() }
            await start.onFailure?(shard, error)
        }
    }

    // MARK: What the directory asks for

    /// Takes the hosts and shards in force. Calls come one at a time.
    func adopt(_ configuration: Configuration) throws(TriremeError) {
        try front?.adopt(configuration)
        state.withLock { $0.present = configuration }
    }

    func start(_ part: HostPlan.Part, _ intent: ShardSupervisor.Intent) async {
        guard let error = await run(part, intent), !isEnding, !supervisor.hasStopped else { return }
        report(error, of: part.shard)
    }

    /// Returns once the shard's replica has closed its files.
    func stop(shard: Int) async {
        guard let front else { return await supervisor.replicas[shard]?.stop(within: .seconds(2)) ?? () }
        // In a task of its own, since a cancelled one would not sleep.
        await Task {
            while supervisor[shard]?.isClaimed == true {
                // In each pass: another caller may have ended its own wait, and started the shard again.
                state.withLock { _ = $0.dismissed.insert(shard) }
                try? await Task.sleep(for: .milliseconds(20))
            }
        }.value
        state.withLock { _ = $0.dismissed.remove(shard) }
        front.drop(shard: shard)
    }

    // MARK: What the operator asks for

    private func plan() async throws(TriremeError) -> [HostPlan.Part] {
        try await awayFromTasks { [start, present] in
            Result { () throws(TriremeError) in
                try HostPlan.reserving(present, host: start.id, dataDirectory: start.dataDirectory).parts
            }
        }.get()
    }
    /// Records a shard that this host may have got while it runs, and starts it.
    private func listAndRun(_ part: HostPlan.Part, _ intent: ShardSupervisor.Intent) async throws(TriremeError) {
        try await awayFromTasks { [supervisor, present] in
            Result { () throws(TriremeError) in try supervisor.list([part], of: present) }
        }.get()
        // A removed host keeps its last plan. The steward discards whatever was just listed.
        guard base.store.directory?.hasRemoved(host: base.id) != true else {
            throw TriremeError(
                .stopped,
                "shard \(part.shard) was not started, since host \(base.id) has left the cluster: use another host")
        }
        if let error = await run(part, intent) { throw error }
    }

    /// Stops the shard's replica if it runs, and returns once the new one does.
    func restart(_ shard: Int, joins: Bool) async throws(TriremeError) {
        // Without a front, the start itself stops the former replica, and waits.
        guard front != nil else { return try await start(shard, joins: joins) }
        let ended = TriremeError(
            .stopped,
            "the restart of shard \(shard) has not finished: the call was cancelled, or the shard leaves this host")
        while !state.withLock({ $0.restarting.insert(shard).inserted }) {
            do { try await Task.sleep(for: .milliseconds(10)) } catch { throw ended }
        }
        defer { state.withLock { _ = $0.restarting.remove(shard) } }
        _ = try await part(of: shard, joins: joins)
        // A cancellation counts only before the stop, since nobody else would start the shard again.
        guard !Task.isCancelled else { throw ended }
        // One that has failed keeps its claim for a moment.
        if supervisor[shard]?.isStarting == false { await stop(shard: shard) }
        // With a new plan, since the directory may have taken the shard away meanwhile.
        try await start(shard, joins: joins)
        while let status = supervisor[shard], status.isClaimed, !status.isServing, !Task.isCancelled {
            try? await Task.sleep(for: .milliseconds(10))
        }
        guard supervisor[shard]?.isServing == true else { throw supervisor[shard]?.failure ?? ended }
    }
    /// Starts a shard that does not run. Behind a front it returns at once.
    func start(_ shard: Int, joins: Bool) async throws(TriremeError) {
        let part: HostPlan.Part = try await part(of: shard, joins: joins)
        try await listAndRun(part, base.intent(for: part.shard) ?? .start(format: start.format && !joins, joins: joins))
    }

    private func part(of shard: Int, joins: Bool) async throws(TriremeError) -> HostPlan.Part {
        // This host learns of a member that was just added through the directory.
        let end = ContinuousClock.now + .seconds(joins ? 3 : 0)
        while .now < end, !Task.isCancelled, present.shard(shard).map({ $0.seat(of: start.id) == nil }) == true {
            try? await Task.sleep(for: .milliseconds(50))
        }
        guard let part = try await plan().first(where: { $0.shard == shard }) else {
            let file: Configuration = present
            throw TriremeError(
                .invalidArgument,
                joins && file.shard(shard) != nil
                    ? "shard \(shard) has no member on host \(start.id): add one at a host of that shard, and then repeat this"
                    : file.absence(ofShard: shard, at: start.id))
        }
        return part
    }

    /// Founds a shard that a configuration has added. Those that the directory has given this host start by themselves.
    ///
    /// - Parameter startsOthers: whether the other added shards start too, as ones that exist already.
    /// - Returns: the shards that have not started here.
    func startAdded(founding: Int?, startsOthers: Bool) async throws(TriremeError) -> [Int] {
        let parts: [HostPlan.Part] = try await plan()
        var failure: TriremeError?
        for part in parts where base.intent(for: part.shard) == nil {
            let isFounded: Bool = part.shard == founding
            guard isFounded ? !runs(part.shard) : startsOthers && supervisor[part.shard] == nil else { continue }
            do { try await listAndRun(part, isFounded ? .found : .start(format: false, joins: false)) } catch {
                failure = failure ?? error
            }
        }
        if let failure { throw failure }
        return parts.map(\.shard).filter { supervisor[$0] == nil }
    }

    /// Behind a front, a shard is claimed for as long as it runs. Otherwise only while it starts, and a second start is refused then.
    private func runs(_ shard: Int) -> Bool {
        front == nil ? supervisor.replicas[shard] != nil : supervisor[shard]?.isClaimed == true
    }

    // MARK: One start

    /// With a front it returns at once, and the front hears how the start ends.
    private func run(_ part: HostPlan.Part, _ intent: ShardSupervisor.Intent) async -> TriremeError? {
        let incarnation: ShardSupervisor.Incarnation
        do { incarnation = try supervisor.begin(part, intent) } catch { return error }
        // After the claim: either the host's end sees that, or this start sees the end.
        switch state.withLock({ $0.isEnding ? nil : $0.source }) {
        case .service(let starting):
            defer { incarnation.release() }
            return await run(incarnation, by: starting)
        case .front(let host):
            let front: any ShardFront = host.attach(to: incarnation, of: present)
            Task.detached { [self] in
                await run(incarnation, behind: front)
                incarnation.release()
            }
            return nil
        case nil:
            incarnation.release()
            return supervisor.stopped
        }
    }

    private func run(_ incarnation: ShardSupervisor.Incarnation, by starting: ShardStart.Starter) async -> TriremeError?
    {
        let (part, noteFailure) = (incarnation.part, incarnation.noteFailure)
        do {
            _ = try await open(incarnation) { (shard) throws(TriremeError) in
                var shard: ShardStart = shard
                shard.onFailure = { [handler = start.onFailure] error in
                    let error = part.explain(error)
                    if await awayFromTasks({ noteFailure(error) }) { await handler?(part.shard, error) }
                }
                return try await starting(shard)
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

    /// The shard stays claimed until its ports and files are free.
    private func run(_ incarnation: ShardSupervisor.Incarnation, behind front: any ShardFront) async {
        let end: @Sendable () -> ShardEnd? = { [self, shard = incarnation.part.shard] in
            state.withLock { $0.isEnding ? .hostEnds : $0.dismissed.contains(shard) ? .dismissed : nil }
        }
        do {
            let replica: Replica = try await open(incarnation) { (shard) throws(TriremeError) in
                var shard: ShardStart = shard
                shard.logger = front.logger
                shard.goesOn = {
                    front.note($0)
                    return end() == nil
                }
                return try await front.start(shard)
            }
            await awayFromTasks {
                let outcome = Result { try front.serve(replica, until: end) }
                incarnation.stopRouting()
                replica.stop()
                // Only after the stop, so that whoever hears of it seldom finds the shard's files still open.
                if case .failure(let error) = outcome { front.note(failure: error) }
            }
        } catch {
            if end() == nil || error.code != .stopped { await awayFromTasks { front.note(failure: error) } }
        }
    }

    /// Starts a shard's replica as its directory allows, and routes commands to it.
    private func open(
        _ incarnation: ShardSupervisor.Incarnation, starting: (ShardStart) async throws(TriremeError) -> Replica
    ) async throws(TriremeError) -> Replica {
        await incarnation.stopFormer(within: .seconds(2))
        let mode = try await awayFromTasks { Result { () throws(TriremeError) in try incarnation.mode() } }.get()
        let replica: Replica = try await starting(ShardStart(incarnation, mode: mode, start, keeping: base.keepers))
        await awayFromTasks { incarnation.noteStarted() }
        do throws(TriremeError) { try incarnation.route(to: replica) } catch {
            await awayFromTasks { replica.stop() }
            throw error
        }
        return replica
    }

    // MARK: The end

    /// Has the fronts end their replicas side by side, and waits for them. Returns the shards that are stuck.
    func endFronts(within timeout: Duration) -> [Int] {
        state.withLock { $0.isEnding = true }
        let deadline = ContinuousClock.now + timeout
        while true {
            let claimed: [Int] = supervisor.shards.filter(\.isClaimed).map(\.id)
            guard !claimed.isEmpty, .now < deadline else { return claimed }
            usleep(10_000)
        }
    }

    private func retire() -> (replicas: [Replica], directory: HostDirectory?) {
        let retired = supervisor.retire()
        // A front refers to this host.
        extendLifetime(state.withLock { $0.source.take() })
        return retired
    }
    func stop() {
        let (replicas, directory) = retire()
        base.stop()
        supervisor.listeners?.stop()
        for replica in replicas { replica.stop() }
        start.log?.flush()
        extendLifetime(directory)
    }
    func waitForStarts() { while supervisor.shards.contains(where: \.isClaimed) { usleep(1_000) } }
    func stop(within timeout: Duration) async {
        let (replicas, directory) = retire()
        await withDiscardingTaskGroup { group in
            for replica in replicas { group.addTask { await replica.stop(within: timeout) } }
        }
        await awayFromTasks { [self] in
            base.stop()
            // A front's starts have ended before, and a disk that hangs must not keep its process.
            if !isEnding { waitForStarts() }
            supervisor.listeners?.stop()
            start.log?.flush()
        }
        extendLifetime(directory)
    }
}
