// A folder of secrets that appears whole or not at all, and replaces no file.
import Glibc
import TriremeConfiguration
import TriremeStorage
import TriremeTerminal

struct NewFolder {
    /// Where the files are until all of them are written.
    private let staging: String

    /// Calls `fill` with a temporary folder beside `path`, and then renames that. `path` must be absent or empty.
    static func write(at given: String, _ fill: (NewFolder) throws -> Void) throws {
        var path = given
        while path.count > 1, path.last == "/" { path.removeLast() }
        try checkIsFree(path)
        // Ctrl-C must not leave the temporary folder behind.
        Interruption.hold()
        var template = Array((path + ".partial-XXXXXX").utf8CString)
        guard
            let staging = template.withUnsafeMutableBufferPointer({
                mkdtemp($0.baseAddress!).map { String(cString: $0) }
            })
        else {
            throw failure(path, "cannot be made", advice: "give --output a new name in a folder that you can write to")
        }
        do {
            try fill(NewFolder(staging: staging))
            // rename(2) replaces only an empty folder, so of two commands that race, one fails.
            guard rename(staging, path) == 0 else {
                throw failure(path, "cannot be replaced", advice: "give --output a name that does not exist yet")
            }
        } catch {
            try? DirectoryEntries.removeTree(staging)
            throw CLIError("\(error). Nothing was written")
        }
        let parent = open(path + "/..", O_RDONLY | O_CLOEXEC)
        fsync(parent)
        close(parent)
    }

    private static func checkIsFree(_ path: String) throws {
        guard !path.isEmpty else { throw CLIError("--output is empty: give it the name of a new folder") }
        var (found, current) = (stat(), stat())
        guard lstat(path, &found) == 0 else { return }
        // The shell would stay in the folder that was replaced, and see no files.
        let isCurrent = stat(".", &current) == 0 && (found.st_dev, found.st_ino) == (current.st_dev, current.st_ino)
        guard found.st_mode & S_IFMT == S_IFDIR, !isCurrent, (try? DirectoryEntries.names(in: path))?.isEmpty == true
        else {
            throw CLIError(
                "\(path) exists, and may be in use, so nothing was changed: give --output a name that does not exist yet"
            )
        }
    }

    private static func failure(_ path: String, _ problem: String, advice: String) -> CLIError {
        let reason = String(cString: strerror(errno))
        return CLIError("\(path) \(problem) (\(reason)): \(advice)")
    }

    /// For a writer that takes a path.
    func path(of name: String) -> String { "\(staging)/\(name)" }

    func addFolder(_ name: String) throws -> NewFolder {
        let path = path(of: name)
        guard mkdir(path, 0o700) == 0 else {
            throw Self.failure(path, "cannot be made", advice: "free some room on its disk")
        }
        return NewFolder(staging: path)
    }

    /// - Parameter isPublic: other users may read a copy of the file. Otherwise only its owner may.
    func add(_ name: String, _ text: String, isPublic: Bool = false) throws {
        try SecretFile(path(of: name), kind: "the file", remedy: "").create(text)
        if isPublic { chmod(path(of: name), 0o644) }
    }
}
