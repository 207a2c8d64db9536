import CTrireme
import FoundationEssentials
import Glibc
import Trireme
import TriremeBench
import TriremeCLISupport
// `trireme bench-daemon`: runs one replica of a benchmark on its host for whoever holds the token, one run at a time.
import TriremePlacement
import TriremeTerminal

package struct BenchDaemon {
    package var configuration: Configuration
    package var replica: Int
    /// Everything that a run writes lies in it; `nil` on a host that only runs clients.
    package var directory: String?
    /// For runs that name no placement.
    package var profile: PlacementProfile?
    package var token: BenchToken
    /// Whoever connects and says nothing holds others up for so long.
    private static let patienceMilliseconds = 1_000
    /// Daemons on this machine: their replicas share its processors.
    package var replicasHere = 1
    package var parent: Int32?
    /// The raw device for its replica's log, if any.
    package var devices: BenchDevices = BenchDevices()
    package var service: @Sendable (String, Labour) -> BenchService?
    package var readClusterFile: @Sendable (String) throws -> Configuration

    package init(
        configuration: Configuration, replica: Int, directory: String?, token: BenchToken,
        service: @escaping @Sendable (String, Labour) -> BenchService?,
        readClusterFile: @escaping @Sendable (String) throws -> Configuration
    ) {
        self.configuration = configuration
        self.replica = replica
        self.directory = directory
        self.token = token
        self.service = service
        self.readClusterFile = readClusterFile
    }

    /// Serves until a signal ends it.
    /// - Parameter isReady: called when controllers can connect.
    package func run(_ signals: SignalWatch, isReady: (HostPort) -> Void) throws {
        guard configuration.members.indices.contains(replica) else {
            throw CLIError(
                "--replica is \(replica); the cluster file has the members 0 to \(configuration.members.count - 1)")
        }
        try devices.validate(replicas: 1, isDurable: true)
        guard let address = configuration.members[replica].benchAddress.flatMap(HostPort.init) else {
            throw CLIError(
                "members.\(replica).benchAddress is missing in the cluster file: it says where this daemon listens, such as "
                    + "\"\(configuration.members[replica].address):7500\"")
        }
        // A daemon that a test started does not outlive it.
        if let parent, trm_end_with_parent(parent, SIGTERM) != 0 { return }
        let lock = try directory.map(DaemonDirectory.init)
        defer { lock?.release() }
        let listener = try address.listen()
        defer { close(listener) }
        isReady(address)
        while signals.wait(milliseconds: 0) == .none {
            guard let connection = Self.accept(listener, milliseconds: 200) else { continue }
            do throws(CLIError) {
                try connection.admit(token, milliseconds: Self.patienceMilliseconds)
                Terminal.say("\(connection.peer) begins a run")
                var session = try HostSession(self, connection, listener)
                guard try session.serve(signals) else { return }
                Terminal.say("\(connection.peer) has ended its run")
            } catch {
                Terminal.complain("trireme bench-daemon: \(error)")
            }
        }
    }

    /// The next connection, if one comes in time.
    static func accept(_ listener: Int32, milliseconds: Int32) -> HostConnection? {
        var waiting = pollfd(fd: listener, events: Int16(POLLIN), revents: 0)
        guard poll(&waiting, 1, milliseconds) > 0 else { return nil }
        var from = sockaddr_in6()
        var length = socklen_t(MemoryLayout<sockaddr_in6>.size)
        let descriptor = withUnsafeMutablePointer(to: &from) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                Glibc.accept(listener, $0, &length)
            }
        }
        guard descriptor >= 0 else { return nil }
        // A replica that is about to be started shall not have it.
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        return HostConnection(descriptor, peer: "\(IPAddress.read(&from).address)")
    }

    var interface: String { configuration.interface(of: replica).name }

    var greeting: HostGreeting {
        HostGreeting(
            build: BuildMark.own, clusterFile: BenchHosts.comparedText(configuration), replica: replica,
            facts: HostFacts.here(interface: interface, log: devices.paths.first ?? directory))
    }
}

/// The daemon's directory: locked while it runs, and free of what a killed one left.
struct DaemonDirectory {
    private static let runPrefix = "trireme-run-"
    private let descriptor: Int32

    init(_ path: String) throws(CLIError) {
        mkdir(path, 0o700)
        let lock = open("\(path)/lock", O_CREAT | O_RDWR | O_CLOEXEC, 0o600)
        guard lock >= 0 else {
            throw CLIError(
                "\(path) cannot be written (\(String(cString: strerror(errno)))): name a writable directory with --data"
            )
        }
        guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
            close(lock)
            throw CLIError("another bench-daemon uses \(path): give each its own --data")
        }
        descriptor = lock
        Self.removeRuns(in: path)
    }
    func release() { close(descriptor) }

    static func makeRun(in path: String) throws(CLIError) -> String {
        var template = Array("\(path)/\(runPrefix)XXXXXX".utf8CString)
        guard let made = template.withUnsafeMutableBufferPointer({ mkdtemp($0.baseAddress!) }) else {
            throw CLIError("no directory can be made in \(path) (\(String(cString: strerror(errno))))")
        }
        return String(cString: made)
    }
    private static func removeRuns(in path: String) {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
        for name in names where name.hasPrefix(runPrefix) {
            BenchDevices.erase(of: "\(path)/\(name)/replica")
            try? FileManager.default.removeItem(atPath: "\(path)/\(name)")
        }
    }
}
