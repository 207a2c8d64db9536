// Where a run keeps its files: the replicas' directories on a disk, the shared pages in memory. Nothing is left behind.
import CTrireme
import FoundationEssentials
import Glibc
import Trireme
import TriremeStorage
import TriremeTerminal

package struct BenchWorkspace {
    /// The cluster file and a directory for each replica.
    package let directory: String
    /// Pages that processes share: on tmpfs where there is one, since the kernel writes back a disk file's pages now and then.
    package let pages: String

    /// Why the files of a durable run are not in the first of the usual places; `nil` where they are.
    package let detour: String?

    /// - Parameters:
    ///   - parent: where the user wants it; `nil`: the first of the usual places that serves.
    ///   - isDurable: its replicas need a disk.
    package init(parent: String?, isDurable: Bool, usualPlaces: [String] = usualPlaces) throws(CLIError) {
        let parents = parent.map { [$0] } ?? usualPlaces
        if let parent {
            if isDurable { try Self.requireDisk(parent) }
            mkdir(parent, 0o700)
        }
        var inMemory: [String] = []
        var made: String?
        var failure: Int32 = 0
        for parent in parents where made == nil {
            if isDurable, FileSystem.inMemory(beneath: parent) != nil {
                inMemory.append(parent)
            } else {
                made = Self.make(parent)
                failure = errno
            }
        }
        guard let directory = made else {
            if inMemory == parents { try Self.requireDisk(parents[0]) }
            throw CLIError(
                "no directory for the replicas' files could be made in \(parents.joined(separator: ", ")) "
                    + "(\(String(cString: strerror(failure)))); give a writable one on a disk with --data")
        }
        let verb = inMemory.count > 1 ? "are" : "is"
        detour = inMemory.isEmpty ? nil : "\(inMemory.joined(separator: " and ")) \(verb) in memory"
        self.directory = directory
        pages = Self.make("/dev/shm") ?? directory
    }

    /// Refuses a directory in memory for replicas that are measured with a disk.
    package static func requireDisk(_ directory: String) throws(CLIError) {
        guard let found = FileSystem.inMemory(beneath: directory) else { return }
        throw CLIError(
            "\(directory) is in memory (\(found)), and durable replicas need a disk: name a directory on one with --data"
        )
    }

    package static var usualPlaces: [String] {
        var places: [String] = []
        for place in [getenv("TMPDIR").map { String(cString: $0) }, "/tmp", "/var/tmp", "."] {
            if let place, !places.contains(place) { places.append(place) }
        }
        return places
    }

    private static func make(_ parent: String) -> String? {
        var template = Array("\(parent)/trireme-bench-XXXXXX".utf8CString)
        return template.withUnsafeMutableBufferPointer { mkdtemp($0.baseAddress!) }.map { String(cString: $0) }
    }

    package func replica(_ id: Int) -> String { "\(directory)/\(id)" }
    package func page(_ id: Int) -> String { "\(pages)/page-\(id)" }
    package func counters(_ id: Int) -> String { "\(pages)/counters-\(id)" }
    package var clusterFile: String { "\(directory)/cluster.json" }
    /// Beside the cluster file.
    package static let keyName: String = "cluster.key"
    /// Where the commands of `--commands` are stored for the replicas.
    package static func commands(beside clusterFile: String) -> String { clusterFile + ".commands" }

    /// Refuses to begin what the disk has no room for: the logs, and two snapshots of a replica at most.
    package static func checkRoom(
        _ directory: String, _ configuration: Configuration, replicas: Int, stateBytes: Int
    ) throws(CLIError) {
        guard configuration.durability == .disk else { return }
        let isOnDevice = configuration.members.contains { $0.logDevice != nil }
        let log = isOnDevice ? 0 : UInt64(configuration.segmentMebibytes * configuration.segments) << 20
        let needed = UInt64(replicas) * (log + 2 * UInt64(stateBytes))
        var free: UInt64 = 0
        guard trm_free_bytes(directory, &free) == 0, free < needed else { return }
        throw CLIError(
            "\(directory) has \(free >> 20) MiB left on its disk; \(replicas) replicas need "
                + "\(needed >> 20) MiB: free some, or choose another disk with --data")
    }

    package func remove() {
        for path in Set([directory, pages]) { try? FileManager.default.removeItem(atPath: path) }
    }
}

extension Configuration {
    /// Of the log of each replica.
    package var logGeometry: LogGeometry { LogGeometry(segmentBytes: segmentMebibytes << 20, segments: segments) }
}
