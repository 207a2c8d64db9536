// What a local cluster keeps in its directory: the cluster file, its key file, a directory for each replica, the control socket.
import Glibc
import Trireme
import TriremeCLISupport
import TriremeEncryption
import TriremeShards
import TriremeStorage
import TriremeTerminal

package struct ClusterDirectory {
    package let path: String
    package let configuration: Configuration
    /// Its first start has not come so far that all replicas answered: those that have promised nothing yet have to be formatted.
    package let isNew: Bool
    let kind: ClientPort

    var clusterFile: String { "\(path)/cluster.json" }
    package func replica(_ id: Int) -> String { "\(path)/\(id)" }
    /// What messages call a process.
    package var noun: String { configuration.shards.isEmpty ? "replica" : "host" }
    /// There until all replicas have answered once.
    private static let markName = "first-start"
    private static let keyName: String = "cluster.key"
    private var mark: String { "\(path)/\(Self.markName)" }

    /// Opens a cluster's directory, or makes a new cluster in an absent or empty one. What is asked for must not contradict what
    /// is there.
    ///
    /// - Parameter checkService: refuses a cluster that the program's service cannot run.
    package init(
        _ path: String, replicas: Int?, port: UInt16?, kind: ClientPort = .resp, durability: Configuration.Durability?,
        quorums: Configuration.QuorumSystem? = nil, ordering: Configuration.Rounds? = nil, announced: Int? = nil,
        partitions: Int? = nil, shards: Int? = nil, checkService: (Configuration) throws -> Void = { _ in }
    ) throws {
        (self.path, self.kind) = (path, kind)
        let file = "\(path)/cluster.json"
        if access(file, F_OK) == 0 {
            configuration = try ClusterFile.loadFounding(file)
            guard configuration.members.map(\.id) == Array(configuration.members.indices) else {
                throw CLIError(
                    "\(file) has the members \(configuration.memberIDs); a local cluster numbers them from 0 without gaps: start each with trireme serve"
                )
            }
            isNew = access("\(path)/\(Self.markName)", F_OK) == 0
            try checkService(configuration)
            guard let first = configuration.members[0][keyPath: kind.path] else {
                throw CLIError(
                    "\(file) has no \(kind.setting), so another program has made this cluster: run that one, or give another --data"
                )
            }
            try check(replicas, configuration.members.count, "--replicas", file)
            try check(port, first, "--\(kind.option)", file)
            try check(durability?.rawValue, configuration.durability.rawValue, "--durability", file)
            try check(
                shards.map(String.init), configuration.shards.isEmpty ? "none" : "\(configuration.shards.count)",
                "--shards", file)
            let found =
                configuration.quorums ?? configuration.shards.first?.quorums
                ?? .sizes(Configuration.defaultQuorums(members: configuration.members.count))
            try check(quorums, found, "the quorum system", file)
            try check(ordering?.rawValue, configuration.rounds.rawValue, "--ordering", file)
            try check(announced, configuration.announcedMembers, "--announce", file)
            try check(partitions, configuration.partitions, "--partitions", file)
            guard configuration.durability == .disk || isNew else {
                throw CLIError(
                    "the cluster in \(path) kept its state in memory, and it went with its processes: remove \(path), and start again"
                )
            }
            return
        }
        guard mkdir(path, 0o700) == 0 || (errno == EEXIST && Self.isEmpty(path)) else {
            throw CLIError(
                errno == EEXIST
                    ? "\(path) is not empty and has no cluster.json; give --data an absent or empty directory, or one that "
                        + "\(Terminal.programName) cluster made"
                    : "\(path) cannot be made (\(String(cString: strerror(errno)))); its parent must be there and writable"
            )
        }
        let new = try Self.new(
            replicas ?? quorums?.namedMembers ?? 3, shards: shards, port, kind, durability ?? .disk, quorums,
            ordering ?? .classic, announced ?? 0, partitions ?? 1)
        try checkService(new)
        isNew = true
        // The mark first, and the file in one piece: wherever this is interrupted, the next start goes on with it.
        let mark = "\(path)/\(Self.markName)"
        guard SmallFile(path: mark).write([]) else {
            throw CLIError("\(mark) cannot be made (\(String(cString: strerror(errno))))")
        }
        unlink("\(path)/\(Self.keyName)")
        try KeyFile().create(at: "\(path)/\(Self.keyName)")
        guard SmallFile(path: file).write(Array((ClusterFileText.json(new).text + "\n").utf8)) else {
            throw CLIError("\(file) cannot be made (\(String(cString: strerror(errno))))")
        }
        configuration = try ClusterFile.loadFounding(file)
    }

    /// The newest directory that any host in `path` has stored.
    static func newest(in path: String, of cluster: ClusterID) -> Directory? {
        let hosts = ((try? DirectoryEntries.names(in: path)) ?? []).filter { Int($0) != nil }
        return hosts.compactMap { try? DirectoryFile(in: "\(path)/\($0)", of: cluster).read()?.directory }.max {
            $0.version < $1.version
        }
    }

    /// Makes the data directory of a host that was added. It has the cluster's directory, since the founders' file lacks the host.
    func prepare(host id: Int, with directory: Directory) throws {
        guard mkdir(replica(id), 0o700) == 0 || errno == EEXIST,
            DirectoryFile(in: replica(id), of: configuration.clusterID).seed(directory)
        else {
            throw CLIError("\(replica(id)) cannot be prepared (\(String(cString: strerror(errno))))")
        }
    }

    // MARK: the first start

    /// Whether a replica has to be started with `--format`. Only while nobody else runs this cluster.
    package func needsFormat(_ id: Int) throws -> Bool {
        guard isNew else { return false }
        if configuration.durability == .memory {
            // No replica of it runs any more, so all have forgotten the same: everything.
            for directory in [replica(id)] + ShardDisks.directories(in: replica(id)).map(\.path) {
                for name in [
                    "memory", "counters", "executing", "shards", "access", "access.new", "required-access", "store",
                    DirectoryFile.name, RegisterFile.name,
                ] {
                    unlink("\(directory)/\(name)")
                }
            }
        }
        guard configuration.shards.isEmpty else { return try HostDirectory.awaitsFormat(at: replica(id)) }
        return try DirectoryStage(of: replica(id)).refusalOfFormat(replica(id)) == nil
    }
    /// All replicas have answered: from now on a directory that is not formatted is one that was lost.
    package func finishFirstStart() { unlink(mark) }

    /// - Parameter quorums: with shards, those of each shard.
    private static func new(
        _ replicas: Int, shards: Int?, _ port: UInt16?, _ kind: ClientPort, _ durability: Configuration.Durability,
        _ quorums: Configuration.QuorumSystem?, _ ordering: Configuration.Rounds, _ announced: Int,
        _ partitions: Int
    ) throws -> Configuration {
        guard (1...15).contains(replicas) else {
            throw CLIError("--replicas is \(replicas); 1 to 15 are possible")
        }
        if let shards, !(1...Configuration.Shard.mostOnHost).contains(shards) {
            throw CLIError("--shards is \(shards); a host runs 1 to \(Configuration.Shard.mostOnHost)")
        }
        let ports = try LocalPorts(members: replicas, shards: shards, port: port, kind: kind)
        // Each shard's UDP ports begin 32 above those of the one before.
        var configuration = Configuration(
            clusterID: .random(), members: (0..<replicas).map(ports.member), interface: "lo",
            group: try FreeGroup.choose(members: replicas + 32 * ((shards ?? 1) - 1)),
            quorums: shards == nil ? quorums : nil,
            durability: durability)
        if let shards {
            configuration.shards = Configuration.Shard.evenly(shards, over: Array(0..<replicas), copies: replicas)
            for place in 0..<shards { configuration.shards[place].quorums = quorums }
            // All logs are on one disk, and are filled with zeros at the first start.
            configuration.segmentMebibytes = max(4, configuration.segmentMebibytes / shards)
        }
        configuration.keyFile = keyName
        // `trireme serve` must not take the place of another service.
        configuration.isOperable = kind != .resp
        configuration.rounds = ordering
        configuration.announcedMembers = announced
        configuration.partitions = partitions
        // One or two replicas have no majority beside one of them; whoever asks for that few means it.
        configuration.allowSingleCopy = replicas <= 2
        try configuration.validate()
        return configuration
    }

    private func check<Value: Equatable>(_ asked: Value?, _ found: Value, _ name: String, _ file: String) throws {
        guard let asked, asked != found else { return }
        throw CLIError(
            "\(name) is \(asked), but \(file) says \(found): leave it out to go on with that cluster, or give another --data"
        )
    }

    private static func isEmpty(_ path: String) -> Bool {
        guard let directory = opendir(path) else { return false }
        defer {
            closedir(directory)
            errno = EEXIST
        }
        while let entry = readdir(directory) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) {
                $0.withMemoryRebound(to: CChar.self, capacity: Int(NAME_MAX) + 1) { String(cString: $0) }
            }
            // A key without the mark is somebody else's, and must not be replaced.
            let isOurKey = name == keyName && access("\(path)/\(markName)", F_OK) == 0
            guard isOurKey || [".", "..", "lost+found", markName, markName + ".new", "cluster.json.new"].contains(name)
            else {
                return false
            }
        }
        return true
    }
}
