// The way from a host to one shard: its own replica while that runs, and otherwise another host's.
import Synchronization
import TriremeAwaits
import TriremeRuntime

final class NearestLink: ShardLink {
    private let shard: ShardMap.Entry
    private let local: ShardSupervisor
    private let others: OtherHosts
    private let detour: Detour
    private let remote: Mutex<(any ShardLink)?> = Mutex(nil)

    init(to shard: ShardMap.Entry, _ local: ShardSupervisor, _ others: OtherHosts) {
        (self.shard, self.local, self.others) = (shard, local, others)
        detour = local.detour(of: shard.id)
    }

    private func own() throws(TriremeError) -> Replica? {
        detour.isOn && others.admitThisHost ? nil : try local.replica(of: shard.id)
    }

    var isConnected: Bool { (try? own()) != nil || remote.withLock { $0 }?.isConnected == true }

    func admit(_ command: [UInt8]) throws(TriremeError) {
        guard let replica = try own() else {
            return try remote.withLock { $0 }?.admit(command) ?? ()
        }
        try replica.host.schemas?.check.admit(command)
    }

    nonisolated(nonsending) func submit(_ command: [UInt8], deadline: Deadline?, timeout: Duration?)
        async throws(TriremeError) -> Reply
    {
        if let replica = try own() {
            do { return try await replica.submitWithPosition(command, deadline: deadline, timeout: timeout) } catch {
                guard leaves(replica, after: error) else { throw error }
            }
        }
        return try await remoteLink().submit(command, deadline: deadline, timeout: timeout)
    }

    nonisolated(nonsending) func read(_ query: [UInt8], _ strength: ReadStrength, timeout: Duration?)
        async throws(TriremeError) -> Reply
    {
        if let replica = try own() {
            do { return try await replica.readWithPosition(query, strength, timeout: timeout) } catch {
                guard leaves(replica, after: error) else { throw error }
            }
        }
        return try await remoteLink().read(query, strength, timeout: timeout)
    }

    func call(deadline: Deadline?, timeout: Duration?) -> Call? {
        guard let replica = try? own() else { return (try? remoteLink())?.call(deadline: deadline, timeout: timeout) }
        return try? (
            replica.call(id: nil, deadline: deadline, durability: .quorum, whenFull: .wait, timeout: timeout), replica
        )
    }
    func call(reading strength: ReadStrength, timeout: Duration?) -> Call? {
        guard let replica = try? own() else { return (try? remoteLink())?.call(reading: strength, timeout: timeout) }
        return try? (replica.call(reading: strength, timeout: timeout), replica)
    }
    func detour(after error: TriremeError, at handle: AnyObject) throws(TriremeError) -> any ShardLink {
        guard let replica = handle as? Replica else {
            return try (remote.withLock { $0 }!).detour(after: error, at: handle)
        }
        guard leaves(replica, after: error) else { throw error }
        return try remoteLink()
    }

    private func leaves(_ replica: Replica, after error: TriremeError) -> Bool {
        guard error.code == .unavailable else { return reasonsToLeave.contains(error.code) }
        return [.needsSnapshot, .behind].contains(replica.host.board.report.readiness) && others.admitThisHost
    }
    /// Only refusals that say "not executed", and that concern this replica alone ◆.
    private var reasonsToLeave: [TriremeError.Code] {
        detour.isOn || others.count(of: shard.id) > 1 ? [.stopped, .diskFull, .damagedLog] : []
    }

    func follow(_ kind: FeedKind, from start: FeedStart) throws(TriremeError) -> any ShardSource {
        guard let replica = try own() else { return try remoteLink().follow(kind, from: start) }
        return LocalSource(TimedFeed(replica, kind, from: start, failingOn: reasonsToLeave)) {
            [self] (start, error) throws(TriremeError) in
            if reasonsToLeave.contains(error.code) || replica.host.wasRemoved {
                return try remoteLink().follow(kind, from: start)
            }
            // The only replica may have been restarted.
            guard error.code == .stopped, try local.replica(of: shard.id) !== replica else { throw error }
            return try follow(kind, from: start)
        }
    }

    private func remoteLink() throws(TriremeError) -> any ShardLink {
        // A host that has stopped sends nothing more.
        _ = try local.replica(of: shard.id)
        try local.checkIsNotAlone(in: shard.id, members: others.count(of: shard.id))
        return try remote.withLock { (remote) throws(TriremeError) in
            if let remote { return remote }
            let link = try others.link(to: shard)
            remote = link
            return link
        }
    }

    func close(timeout: Duration) async { await remote.withLock { $0 }?.close(timeout: timeout) }
}

/// The feed of this host's replica. When that ends, it goes on after the last entry wherever the shard still runs.
private final class LocalSource: ShardSource {
    private enum Reader {
        case own(TimedFeed)
        case successor(any ShardSource)
    }
    let origin: FeedPosition?
    private let state: Mutex<(reader: Reader, wanted: UInt64?)>
    private let follow: @Sendable (FeedStart, TriremeError) throws(TriremeError) -> any ShardSource

    init(
        _ feed: TimedFeed,
        then follow: @escaping @Sendable (FeedStart, TriremeError) throws(TriremeError) -> any ShardSource
    ) {
        (origin, self.follow) = (feed.origin, follow)
        state = Mutex((.own(feed), nil))
    }

    func next() async throws(TriremeError) -> (entries: [FeedEntry<[UInt8]>], passed: UInt64) {
        switch state.withLock({ $0.reader }) {
        case .successor(let source): return try await source.next()
        case .own(let feed):
            let source: any ShardSource
            do { return try await feed.next() } catch { source = try follow(feed.start, error) }
            let wanted = state.withLock { state in
                state.reader = .successor(source)
                return state.wanted
            }
            wanted.map(source.want)
            return ([], 0)
        }
    }

    func want(beyond time: UInt64) {
        let reader = state.withLock { state in
            state.wanted = time
            return state.reader
        }
        switch reader {
        case .own(let feed): feed.want(beyond: time)
        case .successor(let source): source.want(beyond: time)
        }
    }
}
