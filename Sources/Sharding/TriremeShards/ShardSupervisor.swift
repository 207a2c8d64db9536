// The shards of one host, in the library and in `trireme serve`: which may start, which run, and why the others do not. Any thread.
import Synchronization
import TriremePlacement
import TriremeServer

/// It has the host's directory and client ports, and no thread. Its owner runs each replica, and reports through an ``Incarnation``.
package final class ShardSupervisor: Sendable {
    /// What the operator says about a shard whose directory is empty.
    package enum Intent: Sendable {
        case start(format: Bool, joins: Bool)
        /// The shard was added, and has never run on any host.
        case found
    }

    package struct Status: Sendable {
        package let id: Int
        /// From ``begin(_:_:)`` to ``Incarnation/release()``. No other start of the shard begins meanwhile.
        package fileprivate(set) var isClaimed: Bool = true
        package fileprivate(set) var failure: TriremeError?
        /// The directory takes the shard off this host, so its replica's end is no failure of the host.
        package fileprivate(set) var isLeaving: Bool = false
        fileprivate var hasServed: Bool = false

        package var isStarting: Bool { !hasServed && failure == nil }
        package var isServing: Bool { hasServed && failure == nil }
    }

    private struct Slot {
        var status: Status
        let incarnation: Int
        var replica: Replica?
        /// The one that a restart is stopping.
        var former: Replica?
    }
    private struct State {
        var slots: [Int: Slot] = [:]
        /// It holds the directory's lock; `nil` once the host has stopped.
        var directory: HostDirectory?
        var incarnations: Int = 0
        var detours: [Int: Detour] = [:]
        /// The directories of the shards that keep their CPUs, also between two replicas.
        var placed: Set<String> = []

        mutating func nextIncarnation() -> Int {
            incarnations += 1
            return incarnations
        }
    }

    package let listeners: HostListeners?
    private let callersAreRemote: Bool
    private let state: Mutex<State>

    /// - Parameter callersAreRemote: errors send the caller to another host, and name nothing of this one.
    package init(_ directory: HostDirectory, listeners: HostListeners?, callersAreRemote: Bool) {
        (self.listeners, self.callersAreRemote) = (listeners, callersAreRemote)
        state = Mutex(State(directory: directory))
    }
    deinit { listeners?.stop() }

    // MARK: What runs

    /// The shards that were started here, by rising number.
    package var shards: [Status] { state.withLock { $0.slots.values.map(\.status) }.sorted { $0.id < $1.id } }
    package subscript(shard: Int) -> Status? { state.withLock { $0.slots[shard]?.status } }

    var hasStopped: Bool { state.withLock { $0.directory == nil } }
    var replicas: [Int: Replica] {
        state.withLock { $0.slots.compactMapValues(\.replica) }.filter { !$0.value.hasEnded }
    }
    var failures: [Int: TriremeError] { state.withLock { $0.slots.compactMapValues(\.status.failure) } }

    /// The replica that takes a shard's commands here; `nil` where there is none.
    ///
    /// - Throws: `stopped` once the host has stopped.
    package func replica(of shard: Int) throws(TriremeError) -> Replica? {
        let (replica, isStopped) = state.withLock { ($0.slots[shard]?.replica, $0.directory == nil) }
        guard !isStopped else { throw stopped }
        return replica?.hasEnded == false && replica?.host.isWitness == false ? replica : nil
    }

    var detours: [Int: Detour] { state.withLock { $0.detours } }
    func detour(of shard: Int) -> Detour {
        state.withLock { state in
            let detour = state.detours[shard] ?? Detour()
            state.detours[shard] = detour
            return detour
        }
    }

    /// Throws for a shard that has failed here, and can be reached nowhere else.
    func checkIsNotAlone(in shard: Int, members: Int) throws(TriremeError) {
        guard members == 1, let status = self[shard], !status.isLeaving, let failure = status.failure else { return }
        guard callersAreRemote else { throw TriremeError(.stopped, failure.sentence, cause: failure) }
        throw TriremeError(
            .stopped, "shard \(shard) does not run on this host at present, and has no other member: start it again")
    }

    var stopped: TriremeError {
        TriremeError(
            .stopped,
            callersAreRemote ? "this host is ending: ask another one" : "the host has stopped: start another one")
    }

    // MARK: Starts and the end

    /// Records shards that the host has got while it runs. It reads their disks.
    func list(_ parts: [HostPlan.Part], of file: Configuration) throws(TriremeError) {
        guard let directory = state.withLock({ $0.directory }) else { throw stopped }
        for part in parts { directory.list(part.shard, at: part.directory, file) }
    }

    var recordedShards: [Int] { state.withLock { $0.directory }?.shards ?? [] }
    func hasStarted(_ shard: Int) -> Bool { state.withLock { $0.directory }?.hasStarted(shard) == true }
    package func noteRanges(of shards: [ShardMap.Entry]) { state.withLock { $0.directory }?.noteRanges(of: shards) }

    func expectEnd(of shards: Set<Int>) {
        state.withLock { state in
            for shard in state.slots.keys { state.slots[shard]?.status.isLeaving = shards.contains(shard) }
        }
    }

    /// Deletes the data of a shard whose replica was stopped, and forgets the shard. Uses the disk.
    func discard(_ shard: Int) throws(TriremeError) {
        let (directory, former) = try state.withLock { (state) throws(TriremeError) in
            guard let directory = state.directory else { throw stopped }
            let former = state.slots[shard]
            // ◆ No start may use the files meanwhile.
            guard former?.status.isClaimed != true, former?.replica?.hasEnded != false else {
                throw TriremeError(.unavailable, "shard \(shard) has not closed its files yet")
            }
            state.slots[shard] = Slot(status: Status(id: shard, isLeaving: true), incarnation: state.nextIncarnation())
            return (directory, former)
        }
        let problem = directory.discard(shard)
        state.withLock { $0.slots[shard] = nil }
        extendLifetime(former)
        if let problem { throw TriremeError(.storage, problem) }
    }

    /// Claims a shard for one start. Its earlier replica gets no more commands.
    func begin(_ part: HostPlan.Part, _ intent: Intent) throws(TriremeError) -> Incarnation {
        try state.withLock { (state) throws(TriremeError) in
            let last = state.slots[part.shard]
            guard last?.status.isClaimed != true else {
                throw TriremeError(.invalidArgument, "shard \(part.shard) is starting already: wait for that start")
            }
            guard let directory = state.directory else { throw stopped }
            let number = state.nextIncarnation()
            state.placed.insert(part.directory)
            // The new replica of a leaving shard may end as removed before the steward looks again.
            let status = Status(id: part.shard, isLeaving: last?.status.isLeaving ?? false)
            state.slots[part.shard] = Slot(status: status, incarnation: number, former: last?.replica)
            return Incarnation(part: part, intent: intent, number: number, supervisor: self, directory: directory)
        }
    }

    /// Refuses further starts and commands. The caller stops the replicas and the listeners, and keeps the directory until then.
    func retire() -> (replicas: [Replica], directory: HostDirectory?) {
        state.withLock { state in
            for directory in exchange(&state.placed, with: []) { RunningShards[directory] = nil }
            return (state.slots.values.compactMap { $0.replica ?? $0.former }, state.directory.take())
        }
    }

    private func note(_ failure: TriremeError, of shard: Int, incarnation: Int) -> Bool {
        let directory: HostDirectory? = state.withLock { state in
            guard state.slots[shard]?.incarnation == incarnation else { return nil }
            state.slots[shard]?.status.failure = failure
            return state.slots[shard]?.status.isLeaving == true ? nil : state.directory
        }
        directory?.noteFailure(failure.message, of: shard)
        return directory != nil
    }
}

extension ShardSupervisor {
    /// One start of one shard, with its steps in their order. It keeps the host's directory locked, and its two closures do not.
    ///
    /// A step that uses a disk may block for ever, so it needs a thread that no other shard waits for.
    package struct Incarnation: Sendable {
        package let part: HostPlan.Part
        fileprivate let intent: Intent
        fileprivate let number: Int
        fileprivate let supervisor: ShardSupervisor
        fileprivate let directory: HostDirectory

        func stopFormer(within timeout: Duration) async {
            let former = change { $0.former }
            await former?.stop(within: timeout)
            change { $0.former = nil }
        }

        /// Uses the disk.
        func mode() throws(TriremeError) -> HostDirectory.Mode {
            switch intent {
            case .start(let format, let joins): try directory.mode(of: part, format: format, joins: joins)
            case .found: try directory.mode(ofAdded: part)
            }
        }

        /// For the replica's parameter of this name.
        var beforeVoting: @Sendable () -> String? {
            { [weak directory, shard = part.shard] in directory?.endFounding(of: shard) }
        }

        /// The replica has opened its directory. Uses the disk.
        func noteStarted() { directory.noteStarted(part.shard) }

        /// Sends the replica the commands of this host and of remote clients. After an error the caller stops it.
        func route(to replica: Replica) throws(TriremeError) {
            try supervisor.listeners?.serve(shard: part.shard, replica)
            try supervisor.state.withLock { (state) throws(TriremeError) in
                guard state.directory != nil else { throw supervisor.stopped }
                state.slots[part.shard]?.replica = replica
            }
        }

        package func noteServing() { change { $0.status.hasServed = true } }

        /// Records a failure, also after ``release()``. It returns false once the shard was started again or is leaving, or the host has stopped. Uses the disk.
        package var noteFailure: @Sendable (TriremeError) -> Bool {
            { [weak supervisor, shard = part.shard, number] in
                supervisor?.note($0, of: shard, incarnation: number) ?? false
            }
        }

        /// The replica is released outside the lock, since its end waits for its disk.
        func stopRouting() { _ = change { $0.replica.take() } }

        /// Allows the shard's next start.
        func release() { change { $0.status.isClaimed = false } }

        private func change<Value: Sendable>(_ body: (inout Slot) -> Value) -> Value {
            supervisor.state.withLock { state in
                precondition(
                    state.slots[part.shard]?.incarnation == number, "a shard's start went on after its release")
                return body(&state.slots[part.shard]!)
            }
        }
    }
}
