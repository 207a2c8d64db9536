// Client threads in the measuring process, which the run treats like those of a client host.
import Glibc
import Synchronization
import TriremeBench
import TriremeConfiguration
import TriremeTerminal

extension LoadOptions {
    /// - Parameter daemons: those of the client hosts. Without any, this machine makes the load.
    package init(_ order: LoadOrder, daemons: [HostPort], tokenPath: String) {
        self.init(order) { (pages, counters) throws(CLIError) in
            guard !daemons.isEmpty else { return [LocalClients(pages[0])] }
            let token = try BenchToken(path: tokenPath)
            let hosts = try daemons.indices.map { (id) throws(CLIError) in
                try RemoteReplica(
                    id, kind: "client host", at: daemons[id], token: token, page: pages[id], countersPath: counters[id])
            }
            if let other = hosts.first(where: { $0.greeting.build != BuildMark.own }) {
                throw CLIError(
                    "\(other.name) has another build of trireme than this one: install the same one everywhere")
            }
            for host in hosts { try host.open() }
            return hosts
        }
    }
}

private final class LocalClients: HostedReplica, @unchecked Sendable {
    let name: String = "this machine"
    let greeting: HostGreeting = HostGreeting(build: "", clusterFile: "", replica: 0, facts: HostFacts())
    let (logBytes, cpuNanoseconds, residentBytes): (Int, UInt64, UInt64) = (0, 0, 0)
    private let page: BenchPage
    private let failure: Mutex<String?> = Mutex(nil)
    private var commands: [UInt8] = []
    private var answer: HostAnswer?
    private var meter: MachineMeter?
    private var worker: Workers.Worker<Void>?

    init(_ page: BenchPage) { self.page = page }

    var isRunning: Bool { failure.withLock { $0 == nil } }
    var ending: String { failure.withLock { $0 ?? "" } }
    func send(_ signal: Int32) {}
    func takeAnswer() -> HostAnswer? { answer.take() }

    func post(_ request: HostRequest) {
        answer = .done
        switch request {
        case .commands(let piece): commands += piece
        case .beginMeasuring: meter = MachineMeter(processes: [getpid()])
        case .endMeasuring: answer = meter.take().map { .machine($0.end()) }
        case .load(let order):
            answer = .loads(LoadGroup.facts(order))
            let new = Workers.Worker("trireme-host") { self.run(order) }
            if new.start() == 0 { worker = new } else { failure.withLock { $0 = "cannot start a thread" } }
        default: break
        }
    }

    func close() {
        page.phase = .stop
        _ = meter.take()?.end()
        worker.take()?.join()
    }

    private func run(_ order: LoadOrder) {
        do {
            let group = try LoadGroup(order, service: .counter, commands: commands, page: page)
            while page.phase != .stop {
                switch group.exchange() {
                case .ended(let reason): throw CLIError(reason)
                case .said(let line): Terminal.complain("trireme bench: \(line)")
                default: usleep(4_000)
                }
            }
        } catch {
            failure.withLock { $0 = "\(error)" }
        }
    }
}
