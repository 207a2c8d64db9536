// From a configuration to a running reactor, and back to a stopped one.
import CTrireme
import Logging
import Synchronization
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

/// One replica's threads. What ``Replica``, the daemon and the benchmark stand on.
package final class ReplicaHost: Sendable {
    let reactor: Reactor
    /// Client ports, when the load does not come from inside.
    package let clients: ClientGateway?
    private let largestCommandBytes: Int
    let quorums: Quorums
    private let chores: [Chore]
    let countersPath: String?

    private init(
        reactor: Reactor, clients: ClientGateway?, largestCommandBytes: Int, quorums: Quorums, countersPath: String?,
        chores: [Chore]
    ) {
        self.chores = chores
        self.reactor = reactor
        self.countersPath = countersPath
        self.clients = clients
        self.largestCommandBytes = largestCommandBytes
        self.quorums = quorums
    }
    deinit { reactor.stop() }

    /// Starts a replica and waits until it runs. Nothing is left behind when it throws.
    ///
    /// - Parameters:
    ///   - machine: the state in its initial state, with as many partitions as the configuration says.
    ///   - load: makes a source of commands that lives on the reactor's thread, instead of client ports.
    ///   - placement: where the reactor runs and how it idles; `nil` leaves that to the number of processors.
    ///   - replicasHere: how many replicas share this machine; nil: as far as the members' addresses tell.
    ///   - goesOn: asked ten times a second while the replica starts; it gives up the start when that says no.
    ///   - onFailure: called on the reactor's thread when a replica that has started ends by itself. Its ports and files are free then.
    package static func start(
        _ configuration: Configuration, replica: Int, dataDirectory: String, format: Bool, joins: Bool = false,
        machine: StateMachines, load: ((BufferPool) -> any (Gateway & ReplySink))?, countersPath: String?,
        placement: Placement? = nil, replicasHere: Int? = nil, logger: Logger = Logger(label: "trireme"),
        goesOn: (StartProgress) -> Bool = { _ in true }, onFailure: (@Sendable (TriremeError) -> Void)? = nil
    ) throws(TriremeError) -> ReplicaHost {
        try check(machine, configuration)
        var chosen = try ReactorOptions(
            configuration, replica: replica, dataDirectory: dataDirectory, format: format, countersPath: countersPath,
            newestVersion: machine.newestVersion, replicasHere: replicasHere, logger: logger)
        try checkFileSystem(configuration, dataDirectory: dataDirectory, logger: logger)
        if !joins, let refusal = chosen.identity.refusalOfEmptyStart(at: dataDirectory, format: format) {
            throw TriremeError(RuntimeError(refusal))
        }
        chosen.joins = joins
        if let placement { chosen.placement = placement }
        if load == nil { chosen.engine.clients = ClientGateway.ports }
        let choice = chosen.chooseExecution(configuration.execution, partitions: machine.count)
        let options = chosen
        let made = Made()
        let life = Life(onFailure)
        do {
            let reactor = try Reactor(
                options,
                onEnd: {
                    made.clients?.shut()
                    if let failure = $0 { life.ended(failure) }
                },
                neighbours: { pool, waker in
                    var execution = ExecutionSettings(choice)
                    execution.cpus = options.placement.executionCPUs
                    execution.idle = ExecutionIdle(options.placement.idle)
                    execution.wake = { waker.wake() }
                    if let load {
                        let source = load(pool)
                        return Neighbours(
                            application: StateMachineHost(machine, sink: source, execution: execution),
                            gateway: source)
                    }
                    let gateway = ClientGateway(
                        pool: pool, windowBatches: options.engine.windowBatches, wake: { waker.wake() })
                    made.clients = gateway
                    return Neighbours(
                        application: StateMachineHost(machine, sink: gateway, execution: execution),
                        gateway: gateway)
                })
            try reactor.start(whileTrue: goesOn)
            life.started()
            let keeper = AddressKeeper(reactor, entries: configuration.members.map(\.address))
            let chores = [
                Chore("trireme-addresses") { if !reactor.hasEnded { keeper.review() } },
                Chore("trireme-watch") { reactor.board.watch() },
            ]
            return ReplicaHost(
                reactor: reactor, clients: made.clients,
                largestCommandBytes: options.engine.batchBytes - Limits.headerBytes - 8,
                quorums: options.engine.core.quorums, countersPath: countersPath, chores: chores)
        } catch {
            throw TriremeError(error)
        }
    }

    /// Written by the reactor's thread before ``Reactor/start()`` returns.
    private final class Made: @unchecked Sendable { var clients: ClientGateway? }

    static func check(_ machine: StateMachines, _ configuration: Configuration) throws(TriremeError) {
        guard machine.count == configuration.partitions else {
            throw TriremeError(
                .invalidConfiguration,
                "partitions is \(configuration.partitions), and this service's state machine has one part: set it to 1, or leave it out"
            )
        }
    }

    /// Tells once why a replica has ended, whether that was before or after its start returned. A start that throws tells nothing more.
    private final class Life: Sendable {
        private let onFailure: (@Sendable (TriremeError) -> Void)?
        private let state = Mutex<(isStarted: Bool, failure: RuntimeError?)>((false, nil))
        init(_ onFailure: (@Sendable (TriremeError) -> Void)?) { self.onFailure = onFailure }

        func started() {
            let failure = state.withLock { state in
                state.isStarted = true
                return state.failure
            }
            if let failure { onFailure?(TriremeError(failure)) }
        }
        func ended(_ failure: RuntimeError) {
            let isStarted = state.withLock { state in
                state.failure = failure
                return state.isStarted
            }
            if isStarted { onFailure?(TriremeError(failure)) }
        }
    }

    /// Members that hold a command which is answered: of the smallest `Q2`, to all.
    package var copies: ClosedRange<Int> { quorums.classic...quorums.members }

    /// A client that has room for its first command, unless the replica is busy for a whole second.
    package func client(
        outstanding: Int = Client.defaultOutstanding, durability: ReplyDurability = .quorum, keepsReplica: Bool = false,
        onReplies: (@Sendable () -> Void)? = nil
    ) throws(TriremeError) -> Client {
        guard Client.outstandingRange.contains(outstanding) else {
            throw TriremeError(
                .invalidArgument,
                "outstanding is \(outstanding); a client may have 1 to \(Client.outstandingRange.upperBound) commands unanswered"
            )
        }
        let copies = try durability.copies(quorums)
        guard let port = clients?.makePort(capacity: outstanding, copies: copies, onReplies: onReplies) else {
            throw TriremeError(
                .overloaded,
                "a replica serves at most \(ClientGateway.ports) clients; share them between threads in turn")
        }
        // The reactor lends it a buffer in its next turn.
        _ = port.sleep(until: trm_monotonic_nanoseconds() + 1_000_000_000) { port.hasBuffer || port.refusal != nil }
        return Client(
            port: port, capacity: outstanding, largestCommandBytes: largestCommandBytes,
            keeping: keepsReplica ? self : nil)
    }
    package var members: Int { quorums.members }
    package func handOver(to member: Int) { reactor.handOver(to: ReplicaID(member)) }
    package func askForSnapshot() -> UInt64 { reactor.askForSnapshot() }
    package func allowReadmission() { reactor.allowReadmission() }
    package var failure: String? { reactor.failure }
    /// Hands the order to another member if this replica is the sequencer: the others then need not find out that it is gone. Returns when
    /// another member orders, or after so long.
    package func letGo(milliseconds: Int) async {
        retire()
        for _ in 0..<milliseconds {
            guard hasToHandOver else { return }
            try? await Task.sleep(for: .milliseconds(1))
        }
    }
    package func retire() { reactor.retire() }
    /// Whether this replica orders, and hears a member that might take over.
    package var hasToHandOver: Bool {
        let report = reactor.board.report
        let hasOthers = report.members.indices.contains { $0 != report.me && report.members[$0].isHeard }
        return (report.role == .sequencer || report.sequencer == report.me) && hasOthers && !hasEnded
    }
    package func slowDisk(by factor: UInt64) { reactor.slowDisk(by: factor) }
    /// The time that a command would see now, in microseconds since 1970; `nil` while the replica does not know it.
    package var agreedTime: UInt64? {
        board.report.timeOffsetMicroseconds.map { UInt64(clamping: Int64(trm_monotonic_nanoseconds() / 1_000) + $0) }
    }
    package var board: ReportBoard { reactor.board }
    package var hasEnded: Bool { reactor.hasEnded }
    package func stop() {
        for chore in chores { chore.cancel() }
        reactor.stop()
    }
}

extension TriremeError {
    init(_ error: RuntimeError) { self.init(Code(error.code), error.description, cause: error) }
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
                }
            }
    }
}
