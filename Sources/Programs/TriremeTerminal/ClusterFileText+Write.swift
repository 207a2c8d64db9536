// Stores a cluster file for the processes that a command starts.
import Glibc
import TriremeConfiguration

extension ClusterFileText {
    /// Writes a new file; one that is there stays, and is an error.
    package static func write(_ configuration: Configuration, to path: String, as form: (Configuration) -> JSON = json)
        throws
    {
        guard let file = fopen(path, "wxe") else {
            throw CLIError("\(path) cannot be written (\(String(cString: strerror(errno))))")
        }
        let text = form(configuration).text + "\n"
        let written = fputs(text, file)
        guard fclose(file) == 0, written >= 0 else {
            throw CLIError("\(path) could not be written whole (\(String(cString: strerror(errno))))")
        }
    }
}
