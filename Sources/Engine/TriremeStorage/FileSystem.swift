// What a data directory needs of the file system beneath it. Start only.
import CTrireme
import Glibc

public enum FileSystem {
    /// The name of the file system if a data directory would lie in memory there and not on a disk, such as "tmpfs"; `nil` where it lies
    /// on a disk. Nothing needs to exist yet: then the nearest directory that does is asked. `log` and `snapshot` may be mounts or links.
    public static func inMemory(beneath dataDirectory: String) -> String? {
        for path in [dataDirectory, dataDirectory + "/log", dataDirectory + "/snapshot"] {
            if let name = trm_memory_file_system(existing(path)) { return String(cString: name) }
        }
        return nil
    }

    /// What a block device is, if it keeps its content in memory, such as "a RAM disk".
    public static func inMemory(device path: String) -> String? { KernelDevice(path)?.memoryKind }

    /// The path, or its nearest parent that exists.
    public static func existing(_ path: String) -> String {
        var path = path
        while access(path, F_OK) != 0 {
            guard let slash = path.lastIndex(of: "/") else { return "." }
            path = slash == path.startIndex ? "/" : String(path[..<slash])
        }
        return path
    }

    /// Call it for a directory that is new and empty: what is made in it, subdirectories included, is then overwritten in place. btrfs
    /// would write every change to a new place, which fragments the log, and fails on a full disk although the log is preallocated.
    /// Other file systems overwrite in place anyway.
    public static func prepareLogDirectory(_ path: String) { _ = trm_directory_overwrite_in_place(path) }
}
