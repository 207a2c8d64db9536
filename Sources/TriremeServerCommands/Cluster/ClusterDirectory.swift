// What a local cluster keeps in its directory: the cluster file, its key file, a directory for each replica, the control socket.
import Glibc
import Trireme
import TriremeCLISupport
import TriremeEncryption
import TriremeService
import TriremeStorage
import TriremeTerminal

package struct ClusterDirectory {
    package let path: String
    package let configuration: Configuration
    /// Its first start has not come so far that all replicas answered: those that have promised nothing yet have to be formatted.
    package let isNew: Bool

    var clusterFile: String { "\(path)/cluster.json" }
    package func replica(_ id: Int) -> String { "\(path)/\(id)" }
    /// There until all replicas have answered once.
    private static let markName = "first-start"
    private static let keyName: String = "cluster.key"
    private var mark: String { "\(path)/\(Self.markName)" }

    /// Opens a cluster's directory, or makes a new cluster in an absent or empty one. What is asked for must not contradict what
    /// is there.
    package init(
        _ path: String, replicas: Int?, respPort: UInt16?, durability: Configuration.Durability?,
        quorums: Configuration.QuorumSystem? = nil, ordering: Configuration.Ordering? = nil, announced: Int? = nil,
        partitions: Int? = nil
    ) throws {
        self.path = path
        let file = "\(path)/cluster.json"
        if access(file, F_OK) == 0 {
            configuration = try ClusterFile.loadFounding(file)
            isNew = access("\(path)/\(Self.markName)", F_OK) == 0
            try check(replicas, configuration.members.count, "--replicas", file)
            try check(respPort, configuration.members[0].respPort ?? 0, "--resp-port", file)
            try check(durability?.rawValue, configuration.durability.rawValue, "--durability", file)
            let found =
                configuration.quorums ?? .sizes(Configuration.defaultQuorums(members: configuration.members.count))
            try check(quorums, found, "the quorum system", file)
            try check(ordering?.rawValue, configuration.ordering.rawValue, "--ordering", file)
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
                        + "trireme cluster made"
                    : "\(path) cannot be made (\(String(cString: strerror(errno)))); its parent must be there and writable"
            )
        }
        let new = try Self.new(
            replicas ?? quorums?.namedMembers ?? 3, respPort ?? 6_401, durability ?? .disk, quorums,
            ordering ?? .classic, announced ?? 0, partitions ?? 1)
        isNew = true
        // The mark first, and the file in one piece: wherever this is interrupted, the next start goes on with it.
        let mark = "\(path)/\(Self.markName)"
        let made = open(mark, O_CREAT | O_WRONLY | O_CLOEXEC, 0o600)
        guard made >= 0 else { throw CLIError("\(mark) cannot be made (\(String(cString: strerror(errno))))") }
        close(made)
        unlink("\(path)/\(Self.keyName)")
        try KeyFile().create(at: "\(path)/\(Self.keyName)")
        unlink(file + ".new")
        try ClusterFileText.write(new, to: file + ".new")
        guard rename(file + ".new", file) == 0 else {
            throw CLIError("\(file) cannot be made (\(String(cString: strerror(errno))))")
        }
        configuration = try ClusterFile.loadFounding(file)
    }

    // MARK: the first start

    /// Whether a replica has to be started with `--format`. Only while nobody else runs this cluster.
    package func needsFormat(_ id: Int) throws -> Bool {
        guard isNew else { return false }
        if configuration.durability == .memory {
            // No replica of it runs any more, so all have forgotten the same: everything.
            for name in ["memory", "counters", "executing"] { unlink("\(replica(id))/\(name)") }
        }
        return try DirectoryStage(of: replica(id)).refusalOfFormat(replica(id)) == nil
    }
    /// All replicas have answered: from now on a directory that is not formatted is one that was lost.
    package func finishFirstStart() { unlink(mark) }

    private static func new(
        _ replicas: Int, _ respPort: UInt16, _ durability: Configuration.Durability,
        _ quorums: Configuration.QuorumSystem?, _ ordering: Configuration.Ordering, _ announced: Int,
        _ partitions: Int
    ) throws -> Configuration {
        guard (1...15).contains(replicas) else {
            throw CLIError("--replicas is \(replicas); 1 to 15 are possible")
        }
        guard Int(respPort) + replicas - 1 <= 65_535, respPort > 0 else {
            throw CLIError("--resp-port is \(respPort); \(replicas) ports from it on must be in 1 ... 65535")
        }
        let draws = (0..<64).map { _ in Int.random(in: 20_000...30_000) }
        let pages = adminPorts(replicas, besideRespPort: Int(respPort), among: draws)
        var configuration = Configuration(
            clusterID: .random(),
            members: (0..<replicas).map {
                Configuration.Member(
                    id: $0, address: "127.0.0.1", respPort: respPort + UInt16($0),
                    adminAddress: pages.map { [id = $0] in "127.0.0.1:\($0 + id)" })
            }, interface: "lo", group: try FreeGroup.choose(members: replicas), quorums: quorums,
            durability: durability)
        configuration.keyFile = keyName
        configuration.ordering = ordering
        configuration.announcedMembers = announced
        configuration.partitions = partitions
        // One or two replicas have no majority beside one of them; whoever asks for that few means it.
        configuration.allowSingleCopy = replicas <= 2
        try configuration.validate()
        return configuration
    }

    /// The first of so many TCP ports in a row that are free now; `nil`: the cluster does without a page.
    ///
    /// The replicas' RESP ports are free too until they start, so they are passed over.
    package static func adminPorts(_ count: Int, besideRespPort respPort: Int, among draws: [Int]) -> Int? {
        draws.first { first in
            abs(first - respPort) >= count
                && (first..<first + count).allSatisfy { HostPort("127.0.0.1:\($0)")?.isFree == true }
        }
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
            guard isOurKey || [".", "..", "lost+found", markName, "cluster.json.new"].contains(name) else {
                return false
            }
        }
        return true
    }
}
