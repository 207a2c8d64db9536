// A running reactor, its clients, and the way back to a stopped one. ReplicaHost+Start.swift makes it.
import CTrireme
import Logging
import Synchronization
import TriremeControl
import TriremeCore
import TriremeExecution
import TriremePlacement
import TriremeReports
import TriremeRuntime
import TriremeStorage
import TriremeTransport

/// One replica's threads. What ``Replica``, the daemon and the benchmark stand on.
package final class ReplicaHost: Sendable {
    let reactor: Reactor
    package var isResting: Bool { reactor.isResting.load(ordering: .relaxed) }
    package let clients: ClientGateway
    private let chores: [Chore]
    private let log: ReplicaLog
    /// Resumes the embedder's tasks.
    let relay: Relay
    let feeds: FeedHub
    /// `nil` unless the state machine is a typed service.
    package let schemas: SchemaBoard?
    package let calls: CallNotes
    let ending: ReplicaEnding
    private let keys: ReplicaKeys?
    let limits: Client.Limits
    package let hold: UpgradeHold
    /// Set at a host with shards.
    package let keeping: (any HostKeeping)?
    package var cluster: ClusterID {
        ClusterID(high: reactor.options.identity.clusterHigh, low: reactor.options.identity.clusterLow)
    }
    private let hasDroppedTags = Flag()
    package let operatorAccess: OperatorAccess = OperatorAccess()
    /// Those in force.
    var quorums: Quorums { board.report.quorums ?? reactor.options.engine.core.quorums }
    /// What the replica was started with.
    package let configuration: Configuration
    /// Whether its state machine has ``StateFiles``.
    let hasFiles: Bool
    package var isWitness: Bool { reactor.options.engine.core.isWitness }
    var countersPath: String? { reactor.options.countersPath }

    init(_ reactor: Reactor, _ start: ReplicaStart, _ assembly: ReplicaAssembly, chores: [Chore]) {
        guard let clients = assembly.clients else { preconditionFailure("a reactor runs without its gateway") }
        (self.reactor, self.clients, self.chores) = (reactor, clients, chores)
        (configuration, keeping, limits) = (start.configuration, start.keeping, Client.Limits(start.configuration))
        (log, relay, calls, feeds) = (assembly.log, assembly.relay, assembly.calls, assembly.feeds)
        (keys, hold, schemas) = (assembly.directory.keys, assembly.directory.hold, assembly.directory.schemas.board)
        hasFiles = assembly.hasFiles
        ending = ReplicaEnding(reactor, calls: calls, log: log)
    }
    deinit { ending.stop() }

    static func check(_ machine: StateMachines, _ configuration: Configuration) throws(TriremeError) {
        if let reason = machine.contradiction { throw TriremeError(.stateMachine, reason) }
        guard machine.count == configuration.partitions else {
            throw TriremeError(
                .invalidConfiguration,
                "partitions is \(configuration.partitions), and this service's state machine has one part: set it to 1, or leave it out"
            )
        }
    }

    /// Members that hold a command which is answered: of the smallest `Q2`, to all.
    package var copies: ClosedRange<Int> {
        let quorums = quorums
        return quorums.classic...quorums.members
    }

    /// A client that has room for its first command, unless the replica is busy for a whole second.
    package func client(
        outstanding: Int = Client.defaultOutstanding, durability: ReplyDurability = .quorum, keepsReplica: Bool = false,
        senders: ClientSenders = .thread,
        onReplies: (@Sendable () -> Void)? = nil
    ) throws(TriremeError) -> Client {
        guard Client.outstandingRange.contains(outstanding) else {
            throw TriremeError(
                .invalidArgument,
                "outstanding is \(outstanding); a client may have 1 to \(Client.outstandingRange.upperBound) commands unanswered"
            )
        }
        try durability.check(quorums)
        guard
            let port = clients.makePort(
                capacity: outstanding, copies: durability.more, addsQuorum: true,
                readsPrecede: senders == .thread ? .ownCommands : .nothing, isRemote: senders == .connections,
                onReplies: onReplies)
        else {
            throw TriremeError(
                .overloaded,
                "a replica serves at most \(ClientGateway.ports) clients; share them between threads in turn")
        }
        ending.add(port)
        // The reactor lends it a buffer in its next turn.
        _ = port.sleep(until: trm_monotonic_nanoseconds() + 1_000_000_000) {
            port.hasBuffer || reactor.isCurrent || port.refusal != nil
        }
        return Client(
            port: port, capacity: outstanding,
            largestCommandBytes: reactor.options.engine.batchBytes - Limits.headerBytes - 8,
            limits: limits, expectedBytes: senders == .connections ? .max : (clients.budget?.bytes ?? .max) / 4,
            cluster: cluster,
            keeping: keepsReplica ? self : nil
        ) { [log, hasDroppedTags] in
            guard !hasDroppedTags.set() else { return }
            log.tell(
                .warning(
                    "client: poll has dropped the tags of commands that were refused or have an unknown outcome, and such a command may be "
                        + "executed: use send and collect, which return every tag"))
        }
    }
    package func handOver(to member: Int) { reactor.send(.handOver(to: ReplicaID(member))) }
    package func nominate(_ member: Int) { reactor.send(.nominate(ReplicaID(member))) }
    package func askForSnapshot() -> UInt64 { reactor.askForSnapshot() }
    package func allowReadmission() { reactor.send(.readmit) }
    package var secrets: [any SharedSecret] { keys?.ring.secrets ?? [] }
    package func reloadKeys() throws(TriremeError) {
        guard let keys else {
            throw TriremeError(
                .invalidConfiguration,
                "\(.notForC("reloadKeys: "))encryption is off at this replica; name a key file in keyFile, and restart it"
            )
        }
        log.tell(.info(try keys.reload()))
    }
    package var failure: Sentence? { reactor.failure }
    /// How this replica's log names remedies.
    package var wording: Wording { log.wording }
    /// Hands the order to another member if this replica is the sequencer: the others then need not find out that it is gone. Returns when
    /// another member orders, or after so long.
    package func letGo(milliseconds: Int) async {
        retire()
        let deadline = ContinuousClock.now + .milliseconds(milliseconds)
        while hasToHandOver, ContinuousClock.now < deadline, !Task.isCancelled {
            try? await Task.sleep(for: .milliseconds(1))
        }
    }
    package func retire() { reactor.send(.retire) }
    /// Whether this replica orders, and hears a member that might take over.
    package var hasToHandOver: Bool {
        let report = reactor.board.report
        let hasOthers = report.members.indices.contains {
            $0 != report.me && report.members[$0].isHeard && report.members[$0].isAcceptor
        }
        return (report.role == .sequencer || report.sequencer == report.me) && hasOthers && !hasEnded
    }
    package var placement: Placement { reactor.options.placement }
    package func slowDisk(by factor: UInt64) { reactor.send(.slowDisk(factor: factor)) }
    /// The time that a command would see now, in microseconds since 1970; `nil` while the replica does not know it.
    package var agreedTime: UInt64? {
        board.report.timeOffsetMicroseconds.map { UInt64(clamping: Int64(trm_monotonic_nanoseconds() / 1_000) + $0) }
    }
    package var board: ReportBoard { reactor.board }
    /// The embedder's logger, for threads that must not wait for it.
    package var logger: Logger { log.relayed }
    package var recentLogLines: RecentLogLines { log.recent }
    /// Logs a warning from any thread, and never waits for the logger. It does not keep the replica alive.
    package var warn: @Sendable (String) -> Void { { [log] in log.tell(.warning($0)) } }
    package var hasEnded: Bool { reactor.hasEnded || ending.isAbandoned }
    /// Whether a stop has given up on threads that still run.
    package var isLeftBehind: Bool { ending.isAbandoned && !reactor.hasEnded }
    /// Ends its clients and feeds, and waits for nothing.
    package func leaveBehind() {
        for chore in chores { chore.cancel() }
        ending.leaveBehind()
        feeds.close()
    }
    /// The embedder hears of a failure before its stop returns, unless its logger or its callback hangs.
    private func awaitNotice() { if failure != nil { relay.flush(milliseconds: 2_000) } }
    package func stop() {
        for chore in chores { chore.cancel() }
        ending.stop()
        awaitNotice()
        operatorAccess.close()
    }
    /// Refuses new commands, and waits until those in flight have their outcomes, or until the deadline on the monotonic clock.
    func drainClients(by deadline: UInt64) async {
        ending.retireClients()
        await awaitIdle(by: deadline)
    }
    /// Returns once no command or read that was submitted before has yet to be answered.
    package func awaitIdle(by deadline: UInt64) async {
        let since = trm_monotonic_nanoseconds()
        while board.report.idleAt <= since, !hasEnded, trm_monotonic_nanoseconds() < deadline {
            reactor.rouse()
            try? await Task.sleep(for: .milliseconds(1))
        }
    }
    /// Spares the next start its replay, so that a program with a bug fix needs no new version. It waits for 5 s at most.
    func takeLastSnapshot(by deadline: UInt64) async {
        let report: ReplicaReport = board.report
        // A replica that may be wrong keeps its log, with which a corrected program can reach the right state.
        let isSound: Bool = !report.isProving && !report.isRefusing && !report.members.contains(where: \.state.differs)
        guard reactor.options.isDurable, !isWitness, isSound, report.executedSlot > report.snapshotSlot,
            report.snapshotBytes <= 64 << 20, trm_monotonic_nanoseconds() < deadline
        else { return }
        let (request, end): (UInt64, UInt64) = (
            askForSnapshot(), min(deadline, trm_monotonic_nanoseconds() + 5_000_000_000)
        )
        while (try? hasSnapshot(request)) == false, !hasEnded, !Task.isCancelled, trm_monotonic_nanoseconds() < end {
            try? await Task.sleep(for: .milliseconds(1))
        }
    }
    /// As ``stop()``, but a reactor that is stuck after the deadline (on the monotonic clock) is left behind.
    func stop(by deadline: UInt64) {
        for chore in chores { chore.cancel() }
        ending.stop(by: deadline)
        awaitNotice()
        operatorAccess.close()
        feeds.close()
    }
}

extension TriremeError {
    package init(_ error: RuntimeError) { self.init(Code(error.code), error.sentence, cause: error) }
}

extension TriremeError.Code {
    /// What a service branches on when its replica was refused.
    init(_ code: RuntimeError.Code) {
        self =
            switch code {
            case .machine: .unsupportedMachine
            case .network: .network
            case .ended: .stopped
            case .storage(let code):
                switch code {
                case .io: .storage
                case .full: .diskFull
                case .damaged, .tooFewSuperblocks: .damagedLog
                case .foreign: .wrongCluster
                case .unformatted, .alreadyFormatted: .dataDirectory
                case .locked: .locked
                case .unsupported: .unsupportedMachine
                case .interrupted: .stopped
                case .settings: .invalidConfiguration
                case .version: .unsupportedVersion
                case .stateMachine: .stateMachine
                }
            }
    }
}
