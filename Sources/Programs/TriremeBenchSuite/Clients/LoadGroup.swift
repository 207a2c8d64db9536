// The client threads of one host. The daemon's session uses it, or one thread of the measuring process.
import CTrireme
import Glibc
import Synchronization
import TriremeBench
import TriremeClient
import TriremeTerminal

final class LoadGroup {
    private final class Errors: Sendable {
        /// The first error that a command got, and why a thread has ended.
        let state: Mutex<(first: String?, fatal: String?)> = Mutex((nil, nil))
    }

    let page: BenchPage
    private var parts: [BenchPage] = []
    private var workers: [Workers.Worker<Void>] = []
    private let errors: Errors = Errors()
    private var hasToldError: Bool = false

    init(_ order: LoadOrder, service: BenchService?, commands: [UInt8], page: BenchPage) throws {
        self.page = page
        guard let service, !order.addresses.isEmpty, (1...64).contains(order.threads) else {
            throw CLIError("the order for the clients is not whole")
        }
        let payload =
            order.payload == .file
            ? .file(try CommandPool(stored: commands, name: "the order"), name: "")
            : try BenchPayload(order.payload, commandsPath: "")
        _ = trm_raise_file_limit(65_536)
        for thread in 0..<order.threads {
            let (part, lane, lanes) = (
                try Self.makePage(), order.host * order.threads + thread, order.hosts * order.threads
            )
            let (settings, offset) = (Self.settings(order, lane: lane), Double(lane) / Double(lanes))
            let worker = Workers.Worker("trireme-load") { [errors] in
                // A timer that fires late would count as latency.
                _ = trm_set_timer_slack(1)
                func note(_ error: String) { errors.state.withLock { $0.first = $0.first ?? error } }
                do {
                    if order.speaksRESP {
                        return try RespLoad(order, settings, page: part, offset: offset, onError: note).run()
                    }
                    let source = payload.source(service, lane: lane, lanes: lanes, commandBytes: order.commandBytes)
                    try ClientLoad(page: part, source: source, plan: LoadPlan(offset: offset), reads: nil).run(
                        settings, onError: note)
                } catch {
                    errors.state.withLock { $0.fatal = "\(error)" }
                }
            }
            guard worker.start() == 0 else {
                throw CLIError("a client thread could not be started: lower --client-threads")
            }
            parts.append(part)
            workers.append(worker)
        }
    }
    deinit {
        for part in parts { part.phase = .stop }
        for worker in workers { worker.join() }
    }

    static func makePage() throws(CLIError) -> BenchPage {
        var file: Int32 = -1
        defer { close(file) }
        return try BenchPage(memoryFile: &file)
    }

    /// Brings ``page`` and the threads' pages up to date with each other. Returns what the measuring process has to hear.
    func exchange() -> HostAnswer? {
        page.exchange(with: parts)
        let (first, fatal) = errors.state.withLock { $0 }
        if let reason = fatal ?? (page.answered == 0 && page.failed > 0 ? first : nil) {
            return .ended("cannot load the cluster: \(reason.printable)")
        }
        guard let first, page.answered > 0, !Swift.exchange(&hasToldError, with: true) else { return nil }
        return .said("the first command that failed got: \(first.printable)")
    }

    static func facts(_ order: LoadOrder) -> HostFacts {
        let target = order.addresses.first.flatMap(IPAddress.split).flatMap { try? IPAddress.all(of: $0.host).first }
        return .here(interface: target.flatMap(interface))
    }

    /// A connected UDP socket has the source address of the route. Nothing is sent.
    private static func interface(towards target: IPAddress) -> String? {
        let probe = socket(target.family, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { close(probe) }
        var (source, list): (IPAddress?, UnsafeMutablePointer<ifaddrs>?) = (nil, nil)
        _ = target.withSocketAddress(port: 9) { place, length in
            var length = length
            if connect(probe, place, length) == 0, getsockname(probe, place, &length) == 0 {
                source = IPAddress.read(place).address
            }
            return 0
        }
        guard getifaddrs(&list) == 0, let list else { return nil }
        defer { freeifaddrs(list) }
        return sequence(first: list, next: \.pointee.ifa_next).first { entry in
            entry.pointee.ifa_addr.map { $0.pointee.sa_family == target.family && IPAddress.read($0).address == source }
                == true
        }.map { String(cString: $0.pointee.ifa_name) }
    }

    /// Each thread begins at another member.
    static func settings(_ order: LoadOrder, lane: Int) -> RemoteSettings {
        let (all, access) = (order.addresses, order.access)
        var settings = RemoteSettings(
            addresses: all.indices.map { all[($0 + lane) % all.count] }, user: access.user, secret: access.secret)
        if access.usesTLS {
            settings.tls = .init(
                authority: access.authority, certificate: access.certificate, privateKey: access.privateKey)
        }
        (settings.timeout, settings.outstanding) = (.seconds(10), order.pipeline)
        return settings
    }
}
