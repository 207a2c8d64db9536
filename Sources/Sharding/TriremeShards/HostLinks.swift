// What a host does with all shards of its cluster: it routes, coordinates, finishes and moves. Its replicas are somebody else's job.
import Logging
import Synchronization

/// Its background work ends when the host stops, or when nobody refers to this.
package final class HostLinks: Sendable {
    package let router: ShardRouter
    /// `nil` unless ranges follow their users.
    package let usage: UsageCounter?
    let local: ShardSupervisor
    let id: Int
    private let user: ShardHost.User?
    let schema: ServiceSchema?
    private let file: Shared<Configuration>

    private let base: HostBase

    init(_ base: HostBase, user: ShardHost.User?, schema: ServiceSchema? = nil) throws(TriremeError) {
        let file = Shared(base.configuration)
        (self.base, local, id, self.user, self.file, self.schema) = (base, base.supervisor, base.id, user, file, schema)
        usage = base.configuration.rangesFollowSeconds == nil ? nil : UsageCounter()
        router = ShardRouter(ShardAtlas(try base.configuration.shardMap)) {
            NearestLink(to: $0, base.supervisor, OtherHosts({ file.value }, user: user, schema: schema, base.network))
        }
    }

    var network: HostNetwork { base.network }
    var isRunning: Bool { !local.hasStopped }
    /// It follows the directory.
    package var configuration: Configuration { file.value }
    var others: OtherHosts { OtherHosts({ [file] in file.value }, user: user, schema: schema, base.network) }

    func adopt(_ configuration: Configuration) throws(TriremeError) {
        router.atlas.extend(to: try configuration.shardMap)
        file.value = configuration
        router.dropRemoved()
        try local.listeners?.adopt(configuration)
    }

    /// Why this host could not reach a shard that it lacks; `nil` where it could.
    var obstacleToSpreading: String? {
        Self.isLockedOut(configuration, hasUser: user != nil)
            ? "the hosts have to reach each other's shards, and the cluster has users: \(Self.remedy)" : nil
    }
    static func isLockedOut(_ file: Configuration, hasUser: Bool) -> Bool {
        file.usersFile != nil && !hasUser && file.encryptionInUse == .off
    }
    private static let remedy: String = "give the cluster a keyFile, or the host a user"

    /// Starts to finish what others have left in this host's shards, and to let ranges follow their users.
    package func tend(_ signals: ShardSignals, _ encoder: TransactionCoding.Encoder, logger: Logger) {
        signals.inform(router.atlas)
        Finisher.start(signals, of: self, encoder, logger: logger)
        if let seconds = configuration.rangesFollowSeconds {
            Follower(window: .seconds(seconds), encoder, logger: logger).start(self)
        }
    }

    /// Why a host could not finish a transaction with some shard; `nil` where it could.
    package static func obstacle(in file: Configuration, at host: Int, hasUser: Bool) -> String? {
        // A vote or a backlog that no reply can carry would keep its keys locked for ever.
        guard file.maximumReplyBytes >= 1 << 20 else {
            return "maximumReplyBytes is \(file.maximumReplyBytes), and transactions need \(1 << 20) at least: raise it"
        }
        guard isLockedOut(file, hasUser: hasUser), file.shards.contains(where: { $0.seat(of: host) != nil }),
            let shard = file.shards.first(where: { [nil, .witness].contains($0.seat(of: host)?.role) })
        else { return nil }
        return "host \(host) does not have shard \(shard.id), and has to reach it to finish transactions: \(remedy)"
    }
}

extension Configuration {
    /// Why the hosts of this file could not finish each other's transactions; `nil` where they could.
    package var obstacleToTransactions: String? {
        guard partitions == 1 else {
            return "a cluster with partitions has no transactions across shards, and its ranges stay where they are"
        }
        return HostLinks.obstacle(in: self, at: members[0].id, hasUser: true)
    }
}

/// One signal for each shard of a host, kept over the restarts of its replica.
package final class ShardSignals: Sendable {
    private struct State {
        var signals: [Int: ShardSignal] = [:]
        var atlas: ShardAtlas?
        /// What the shards have told before there was an atlas.
        var early: RangePlaces = RangePlaces()
    }
    private let state: Mutex<State> = Mutex(State())
    private let onRanges: @Sendable (Int, RangeView) -> Void

    /// - Parameter onRanges: called with the shard on its thread that executes.
    package init(onRanges: @escaping @Sendable (Int, RangeView) -> Void = { _, _ in }) { self.onRanges = onRanges }

    package subscript(shard: Int) -> ShardSignal {
        state.withLock { state in
            let signal = state.signals[shard] ?? ShardSignal { [weak self] in self?.note($0, of: shard) }
            state.signals[shard] = signal
            return signal
        }
    }
    var all: [Int: ShardSignal] { state.withLock { $0.signals } }
    /// As far as this host has learnt of moves.
    func owner(ofRange range: Int) -> Int? { state.withLock { $0.atlas }?.owner(ofRange: range) }

    private func note(_ view: RangeView, of shard: Int) {
        state.withLock { state in _ = state.atlas?.learn(view.places.runs) ?? state.early.merge(view.places.runs) }
        onRanges(shard, view)
    }
    fileprivate func inform(_ atlas: ShardAtlas) {
        state.withLock { state in
            atlas.learn(state.early.runs)
            state.atlas = atlas
        }
    }
}

private final class Shared<Value: Sendable>: Sendable {
    private let stored: Mutex<Value>
    init(_ value: Value) { stored = Mutex(value) }
    var value: Value {
        get { stored.withLock { $0 } }
        set { stored.withLock { $0 = newValue } }
    }
}
