// Files that a run leaves when it is over: whether they can be written is asked before it begins.
import Glibc
import TriremeTerminal

package enum OutputFile {
    nonisolated(unsafe) private static var standardOutput: Int32 = STDOUT_FILENO

    /// From here on all else that this process and its children print goes to standard error. Call it before any thread starts.
    package static func reserveStandardOutput() {
        standardOutput = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3)
        dup2(STDERR_FILENO, STDOUT_FILENO)
    }

    /// Why `path` cannot be written, if that can be told beforehand; "-" is standard output.
    package static func refusal(_ path: String, _ option: String) -> CLIError? {
        guard path != "-" else { return nil }
        let slash = path.lastIndex(of: "/")
        let directory = slash.map { $0 == path.startIndex ? "/" : String(path[..<$0]) } ?? "."
        var about = stat()
        let exists = stat(path, &about) == 0
        if exists, about.st_mode & S_IFMT == S_IFDIR {
            return CLIError("\(option) is \(path), which is a directory: name a file in it")
        }
        guard access(exists ? path : directory, W_OK) == 0 else {
            return CLIError(
                "\(option) is \(path), which cannot be written (\(String(cString: strerror(errno)))): name a file in a "
                    + "directory that is there and writable")
        }
        return nil
    }

    /// Writes a whole file; "-" is standard output.
    package static func write(_ text: String, to path: String, _ option: String) throws(CLIError) {
        guard path != "-" else {
            Terminal.write(text, to: standardOutput)
            return
        }
        guard let file = fopen(path, "we") else {
            throw CLIError(
                "\(path) cannot be written (\(String(cString: strerror(errno)))): choose another file for \(option)")
        }
        let written = fputs(text, file)
        let closed = fclose(file)
        guard written >= 0, closed == 0 else {
            throw CLIError(
                "\(path) could not be written whole (\(String(cString: strerror(errno)))): make room for it")
        }
    }
}
