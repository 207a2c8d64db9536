// What a host and each of its shards are started with.
import Logging
import TriremeControl
import TriremeCore
import TriremeExecution
import TriremeRuntime

package struct HostStart: Sendable {
    package let configuration: Configuration
    package let id: Int
    let dataDirectory: String
    let format: Bool
    let joins: Bool
    package let user: ShardHost.User?
    /// Its callers never wait.
    package let logger: Logger
    /// The embedder's own. Each replica has a thread for it.
    let replicaLogger: Logger
    let log: ReplicaLog?
    let onFailure: ShardHost.FailureHandler?
    let lead: HostLead
    /// Set for a service with transactions.
    package var transactions: TransactionCoding.Encoder?
    /// Set for a service whose ranges can move.
    package var moves: TransactionCoding.Encoder?
    var schema: ServiceSchema?
    /// Set for a `CommutingService`.
    var hasShares: Bool = false
    /// ◆ The state machine's own commands are only for administrators, since a front checks the other users' permissions.
    package var hasPrivateCommands: Bool = false
    package var wording: Wording
    /// Its callers are remote, it answers the operator itself, and its logger never waits.
    let isDaemon: Bool

    package init(
        _ configuration: Configuration, _ id: Int, _ dataDirectory: String, _ format: Bool, _ joins: Bool,
        _ user: ShardHost.User?, _ logger: Logger, _ onFailure: ShardHost.FailureHandler?, isDaemon: Bool = false
    ) {
        (self.isDaemon, wording) = (isDaemon, isDaemon ? .command : .swift)
        (self.configuration, self.id, self.dataDirectory) = (
            configuration, id, isDaemon ? dataDirectory : absolute(dataDirectory)
        )
        (self.format, self.joins, self.user, self.replicaLogger, self.onFailure) = (
            format, joins, user, logger, onFailure
        )
        // Without a thread for it, no replica will start either.
        log = isDaemon ? nil : try? ReplicaLog(logger)
        self.logger = log?.relayed ?? logger
        lead = HostLead { configuration }
    }

    /// ◆ A transaction or a move knows only keys, and a share belongs to none.
    func checkShares(of service: String) throws(TriremeError) {
        guard hasShares else { return }
        guard transactions == nil, moves == nil else {
            throw TriremeError(
                .invalidConfiguration,
                "\(service) is a CommutingService, and its shares cannot take part in transactions or moves: remove its conformance to TransactionalService and MovableService"
            )
        }
        guard let own = configuration.member(id), configuration.homeShard(ofHost: id) == nil else { return }
        throw TriremeError(
            .invalidConfiguration,
            "\(service) is a CommutingService, and host \(id) \(own.site.map { "is in the site \($0), which has no home shard" } ?? "has no site"): "
                + "found the cluster with Shard.onePerSite, or give the host the site that is the sequencer of a shard with ranges"
        )
    }

    func checkFollowing() throws(TriremeError) {
        guard configuration.rangesFollowSeconds != nil, moves == nil else { return }
        throw TriremeError(
            .invalidConfiguration,
            "rangesFollowSeconds is set, and only the ranges of a MovableService can move: make the service one, or take the setting out"
        )
    }

    /// ◆ A state machine without transactions would take their steps for its own commands.
    package func coordinator(_ links: HostLinks) throws(TriremeError) -> Coordinator {
        guard let transactions else { throw TriremeError(.invalidArgument, "this service has no transactions") }
        return Coordinator(links.router, transactions)
    }

    func checkReach(in file: Configuration) throws(TriremeError) {
        guard transactions != nil, let obstacle = HostLinks.obstacle(in: file, at: id, hasUser: user != nil) else {
            return
        }
        throw TriremeError(.invalidConfiguration, obstacle)
    }
}

package struct ShardStart: Sendable {
    /// Makes the shard's state machine, and calls ``replica(_:)`` with it.
    package typealias Starter = @Sendable (ShardStart) async throws(TriremeError) -> Replica

    let part: HostPlan.Part
    var logger: Logger
    var onFailure: (@Sendable (TriremeError) async -> Void)?
    var goesOn: @Sendable (StartProgress) -> Bool = { _ in true }
    private let mode: HostDirectory.Mode
    private let beforeVoting: @Sendable () -> String?
    private let host: HostStart
    private let keeping: HostKeepers

    init(_ incarnation: ShardSupervisor.Incarnation, mode: HostDirectory.Mode, _ host: HostStart, keeping: HostKeepers)
    {
        (part, beforeVoting, logger) = (
            incarnation.part, incarnation.beforeVoting, incarnation.part.logger(host.replicaLogger)
        )
        (self.mode, self.host, self.keeping) = (mode, host, keeping)
    }

    package var id: Int { part.shard }
    package var isWitness: Bool { part.configuration.member(part.member)?.role == .witness }

    package func replica(_ machine: StateMachines) async throws(TriremeError) -> Replica {
        var start = ReplicaStart(
            part.configuration, id: part.member, dataDirectory: part.directory, format: mode.formats,
            joins: mode.joins, machine: machine, logger: logger)
        (start.placement, start.beforeVoting, start.keeping) = (part.placement, beforeVoting, keeping)
        (start.lead, start.wording, start.opensControl) = (host.lead, host.wording, !host.isDaemon)
        return try await Replica(start, onFailure: onFailure, goesOn: goesOn)
    }
}
