// One controller's time with a daemon: its requests, and the replica that it measures here. Nothing of it is left at the end.
import CTrireme
import FoundationEssentials
import Glibc
import Trireme
import TriremeBench
import TriremeRuntime
import TriremeTerminal

struct HostSession: ~Copyable {
    private static let updateNanoseconds: UInt64 = 20_000_000
    /// A controller that has said nothing for so long is gone: it sends four pings a second.
    private static let patienceNanoseconds: UInt64 = 10_000_000_000

    private let daemon: BenchDaemon
    private let connection: HostConnection
    private let listener: Int32
    private var run: HostRun?
    private var clients: LoadGroup?
    private var clientChanges: WordChanges = WordChanges(words: BenchPage.wordCount)
    private var commands: Data = Data()
    private var meter: MachineMeter?
    /// Takes seconds, while the controller still wants to hear that this host is there.
    private var work: HostWork?
    private var receiver: ChildProcess?
    private var heardAt = trm_monotonic_nanoseconds()
    private var updatedAt: UInt64 = 0

    init(_ daemon: BenchDaemon, _ connection: HostConnection, _ listener: Int32) throws(CLIError) {
        self.daemon = daemon
        self.connection = connection
        self.listener = listener
        try connection.send(daemon.greeting)
    }

    /// Until the controller ends the run or vanishes, or a signal ends the daemon.
    /// - Returns: whether the daemon goes on.
    mutating func serve(_ signals: SignalWatch) throws(CLIError) -> Bool {
        defer { cleanUp() }
        while signals.wait(milliseconds: 0) == .none {
            if let frame = try connection.next(milliseconds: 10) {
                heardAt = trm_monotonic_nanoseconds()
                guard try take(frame) else { return true }
            }
            let now = trm_monotonic_nanoseconds()
            guard now - heardAt < Self.patienceNanoseconds else {
                throw CLIError("\(connection.peer) has been silent for 10 s: its run is over")
            }
            if let answer = work?.takeAnswer() {
                work = nil
                try connection.send(answer)
            }
            guard now - updatedAt >= Self.updateNanoseconds else { continue }
            updatedAt = now
            try update()
            if let other = BenchDaemon.accept(listener, milliseconds: 0) {
                try? other.send(
                    .refusal, Array("it is busy with a run of \(connection.peer): try again when that has ended".utf8))
            }
        }
        return false
    }

    private mutating func update() throws(CLIError) {
        try run?.update(connection)
        guard let clients else { return }
        let news = clients.exchange()
        try connection.send(changes: clientChanges.take(BenchPage.replicaWords) { clients.page[word: $0] }, .page)
        if let news { try connection.send(news) }
        if case .ended = news { self.clients = nil }
    }

    private mutating func cleanUp() {
        clients = nil
        // More than once, and a thread can be waited for only once.
        _ = work?.wait()
        work = nil
        endReceiver()
        _ = meter?.end()
        meter = nil
        run?.end()
        run = nil
    }
    private mutating func endReceiver() {
        if let receiver { [receiver].end(patienceMilliseconds: 1_000) }
        receiver = nil
    }

    /// Returns whether the session goes on.
    private mutating func take(_ frame: HostConnection.Frame) throws(CLIError) -> Bool {
        switch frame.kind {
        case .page:
            try run?.control(frame.body)
            if let page = clients?.page {
                try WordChanges.apply(frame.body, to: BenchPage.controlWords) { page[word: $0] = $1 }
                try update()
            }
        case .ping where frame.body.count == 8:
            let mine = trm_monotonic_nanoseconds()
            try connection.send(.pong, frame.body + withUnsafeBytes(of: mine.littleEndian) { Array($0) })
        case .message:
            let request = try HostConnection.message(HostRequest.self, in: frame)
            if case .end = request {
                cleanUp()
                try connection.send(HostAnswer.done)
                return false
            }
            do {
                if let answer = try answer(request) { try connection.send(answer) }
            } catch {
                try connection.send(HostAnswer.refused("\(error)"))
            }
        default: throw CLIError("\(connection.peer) sends what a controller does not send")
        }
        return true
    }

    /// `nil` where the answer follows, or none does.
    private mutating func answer(_ request: HostRequest) throws -> HostAnswer? {
        switch request {
        case .commands(let piece):
            guard commands.count + piece.count <= CommandPool.bytesMaximum else {
                throw CLIError("the commands have more than \(CommandPool.bytesMaximum >> 20) MiB")
            }
            commands += piece
            return .done
        case .start(let order, let clusterFile, let keyFile):
            guard run == nil else { throw CLIError("its replica has been started already") }
            run = try HostRun(daemon, order, clusterFile: clusterFile, keyFile: keyFile, commands: commands)
            commands = Data()
            return .done
        case .load(let order):
            guard run == nil else {
                throw CLIError("it runs a replica of this run: give the clients a daemon of their own")
            }
            clients = try LoadGroup(
                order, service: daemon.service(order.service, Labour()), commands: Array(commands),
                page: LoadGroup.makePage())
            return .loads(LoadGroup.facts(order))
        case .signal(let signal):
            run?.replica.send(signal)
            return nil
        case .beginMeasuring:
            meter = MachineMeter(processes: [run?.replica.processID ?? getpid()])
            return .done
        case .endMeasuring:
            guard let found = meter?.end() else { throw CLIError("nothing is being measured") }
            meter = nil
            // What the controller reads next is of this moment.
            try update()
            return .machine(found)
        case .measureLimits(let batchBytes):
            guard let run else { throw CLIError("there was no replica whose limits could be measured") }
            run.endReplica()
            let logs = run.configuration.durability == .disk ? [run.data] : []
            let geometry = run.configuration.logGeometry
            work = try HostWork {
                .limits(try MachineLimits.measure(batchBytes: batchBytes, logs: logs, geometry: geometry))
            }
            return nil
        case .receiveNoMore:
            endReceiver()
            return .done
        case .receive(var plan, let member):
            plan.interface = daemon.interface
            receiver = try MulticastReceiver.start(plan, member: member)
            return .done
        case .send(var plan):
            plan.interface = daemon.interface
            work = try HostWork { [plan] in
                let found = try MulticastLimit.measure(plan)
                return .multicast(bytesPerSecond: found.bytesPerSecond, lost: found.lost)
            }
            return nil
        case .end: return nil
        }
    }
}

/// Something that takes seconds, on a thread of its own.
private final class HostWork {
    private let worker: Workers.Worker<HostAnswer>
    private let end = WorkerFlag()

    init(_ body: @escaping @Sendable () throws -> HostAnswer) throws(CLIError) {
        worker = Workers.Worker { [end] in
            defer { end.set() }
            do {
                return try body()
            } catch {
                return .refused("\(error)")
            }
        }
        guard worker.start() == 0 else { throw CLIError("a thread to measure with could not be started") }
    }

    func takeAnswer() -> HostAnswer? { end.isSet ? worker.join() : nil }
    func wait() -> HostAnswer { worker.join() }
}
