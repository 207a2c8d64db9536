// The parent of a local cluster: starts serve processes, says when one ends, starts one again when asked, ends all.
import ArgumentParser
import Glibc
import TriremeControl
import TriremeShards
import TriremeTerminal

final class LocalCluster {
    private let directory: ClusterDirectory
    private let serveOptions: [String]
    private let signals: SignalWatch
    private let control: ControlSocket
    private var children: [Int: ChildProcess] = [:]
    /// The founders' file, with the hosts and shards that the cluster has now.
    private var configuration: Configuration
    private var reviewedAt: ContinuousClock.Instant = .now
    private var toldEnd: Set<Int> = []
    /// The start is over.
    private var isUp: Bool = false

    init(_ directory: ClusterDirectory, serveOptions: [String], signals: SignalWatch) throws {
        (self.directory, self.serveOptions) = (directory, serveOptions)
        self.signals = signals
        configuration = directory.configuration
        control = try ControlSocket(in: directory.path)
    }

    private var noun: String { directory.noun }
    private var kind: ClientPort { directory.kind }
    private func ports(of id: Int) -> [(shard: Int, port: UInt16)] { kind.ports(of: id, in: configuration) }

    /// Runs until a signal says end.
    /// - Throws: an exit code, when the cluster could not be started whole.
    func run() throws {
        // A program's task and its replica each have 5 s to end.
        defer { Array(children.values).end(patienceMilliseconds: kind == .resp ? 5_000 : 12_000) }
        if !directory.isNew { try followDirectory() }
        for member in configuration.members {
            for (_, port) in self.ports(of: member.id) where try !waitUntilFree(port) {
                throw CLIError(
                    "port \(port) for \(noun) \(member.id) is in use (`ss -ltnp` shows by whom): give another --\(kind.option) to "
                        + "a new --data, or free it")
            }
        }
        for member in configuration.members {
            children[member.id] = try start(member.id, format: directory.needsFormat(member.id))
        }
        for member in configuration.members {
            if try waitUntilItAnswers(member.id) {
                Terminal.say(line(member.id))
            } else if directory.isNew || children[member.id]?.isRunning == true {
                throw ExitCode(1)
            }
        }
        // A member may have been removed since the first start. The others go on without it.
        guard children.values.contains(where: \.isRunning) else { throw ExitCode(1) }
        directory.finishFirstStart()
        isUp = true
        if let page = configuration.members[0].adminAddress.flatMap(HostPort.init), Self.listens(page.port) {
            Terminal.say("\(configuration.tls == nil ? "http" : "https")://\(page)/ shows how they fare")
        }
        if kind == .resp, !configuration.shards.isEmpty,
            let port = children.keys.sorted().flatMap(ports).first(where: { Self.listens($0.port) })?
                .port
        {
            Terminal.say(
                "it is a Redis Cluster: connect with `redis-cli -c -p \(port)`, or with a library's cluster client")
        }
        while signals.wait(milliseconds: 0) == .none {
            control.serve(milliseconds: 50) { try self.answer($0) }
            if .now > reviewedAt + .milliseconds(500) { startAddedHosts() }
            tellEnds()
        }
    }

    /// Takes the hosts and shards that `trireme host` and `trireme shard` have changed.
    private func followDirectory() throws {
        reviewedAt = .now
        guard !configuration.shards.isEmpty,
            let newest = ClusterDirectory.newest(in: directory.path, of: configuration.clusterID)
        else { return }
        (configuration.members, configuration.shards) = (newest.layout.members, newest.layout.shards)
        for host in configuration.members
        where directory.configuration.member(host.id) == nil && children[host.id] == nil {
            try directory.prepare(host: host.id, with: newest)
        }
    }

    private func startAddedHosts() {
        do {
            try followDirectory()
            for host in configuration.members where children[host.id] == nil {
                children[host.id] = try start(host.id, format: false)
                Terminal.say(line(host.id))
            }
        } catch {
            Terminal.complain("\(Terminal.programName) cluster: \(error)")
            reviewedAt = .now + .seconds(10)
        }
    }

    private func start(_ replica: Int, format: Bool) throws -> ChildProcess {
        var arguments = [
            "serve", "--config", directory.clusterFile, "--replica", "\(replica)", "--data", directory.replica(replica),
            "--parent", "\(getpid())", "--quiet",
        ]
        if format { arguments.append("--format") }
        return try ChildProcess(name: "\(noun) \(replica)", arguments: arguments + serveOptions)
    }

    private func line(_ replica: Int) -> String {
        let (ports, process) = (
            self.ports(of: replica).map(\.port),
            "\(noun) \(replica) pid \(children[replica]?.processID ?? 0)"
        )
        guard let first = ports.first, let last = ports.last else { return "\(process) has no shard" }
        let address: String = configuration.member(replica)?.address ?? ""
        // Such a client needs only the port that hands out the map.
        if kind == .native, let port = configuration.member(replica)?.clientPort {
            return "\(process) \(kind.label) \(address):\(port)"
        }
        let isRun = ports.count > 1 && Int(last) - Int(first) == ports.count - 1
        let span = isRun ? "\(first)-\(last)" : ports.map(String.init).joined(separator: ",")
        return "\(process) \(kind.label) \(address):\(span)"
    }

    /// Whether the replica came up and listens; `false` when it or the cluster was ended before.
    private func waitUntilItAnswers(_ replica: Int) throws -> Bool {
        var ports = self.ports(of: replica)
        var missing = ports
        while children[replica]?.isRunning == true {
            // A change that was in flight may take a shard off the host meanwhile.
            if !directory.isNew, .now > reviewedAt + .milliseconds(500) {
                try followDirectory()
                ports = self.ports(of: replica)
                missing = ports
            }
            missing.removeAll { Self.listens($0.port) }
            if missing.isEmpty { return true }
            // A host goes on without a shard that cannot start, and says why. Its record is of this start once a port listens.
            if missing.count < ports.count, let record = try? HostDirectory.record(at: directory.replica(replica)),
                missing.allSatisfy({ record[$0.shard]?.failure != nil })
            {
                return !directory.isNew || isUp
            }
            guard signals.wait(milliseconds: 20) == .none else { return false }
        }
        tellEnds()
        return false
    }

    private func tellEnds() {
        for (replica, child) in children.sorted(by: { $0.key < $1.key })
        where !child.isRunning && toldEnd.insert(replica).inserted {
            guard configuration.member(replica) != nil else {
                Terminal.say("\(noun) \(replica) was removed")
                continue
            }
            Terminal.complain(
                "\(Terminal.programName) cluster: \(noun) \(replica) (pid \(child.processID)) \(child.end?.description ?? "ended"); "
                    + "`\(Terminal.programName) cluster --data \(directory.path) --restart \(replica)` starts it again")
        }
    }

    // MARK: Control

    private func answer(_ request: String) throws -> String {
        let words = request.split(separator: " ")
        guard words.count == 2, words[0] == "restart", let replica = Int(words[1]) else {
            throw CLIError("\"\(request)\" is not understood; restart ID is")
        }
        guard let child = children[replica], configuration.member(replica) != nil else {
            throw CLIError("there is no \(noun) \(replica); there are \(configuration.memberIDs)")
        }
        guard !child.isRunning else {
            throw CLIError(
                "\(noun) \(replica) is running, as process \(child.processID); only one that has ended can be "
                    + "started again")
        }
        tellEnds()
        children[replica] = try start(replica, format: false)
        toldEnd.remove(replica)
        guard try waitUntilItAnswers(replica) else {
            throw CLIError("\(noun) \(replica) ended at once; the cluster's terminal says why")
        }
        Terminal.say(line(replica))
        return line(replica)
    }

    // MARK: Ports

    /// The replicas of a cluster that has just ended may answer a moment longer than it lives.
    private func waitUntilFree(_ port: UInt16) throws -> Bool {
        for _ in 0..<250 {
            guard Self.listens(port) else { return true }
            guard signals.wait(milliseconds: 20) == .none else { throw ExitCode(1) }
        }
        return false
    }

    /// Whether someone accepts connections there.
    private static func listens(_ port: UInt16) -> Bool {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { close(descriptor) }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        return withUnsafePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
    }
}
