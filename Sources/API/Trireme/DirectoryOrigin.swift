// The file `origin`, by which a start notices that its data directory was copied (PROTOCOL §9, copies). Any thread.
import CTrireme
import Glibc

/// It names the file that holds the votes, by a number that no copy of that file shares. A snapshot of a whole volume keeps that number.
package struct DirectoryOrigin: Sendable {
    package static let name: String = "origin"

    private let path: String
    private let votes: String

    /// - Parameter votes: the name of the file with the votes, or with their root.
    package init(in directory: String, votes: String) {
        (path, self.votes) = ("\(directory)/\(Self.name)", "\(directory)/\(votes)")
    }

    /// False without the file: an earlier release has written the directory, or the operator has deleted the file to accept a copy.
    package var isCopied: Bool {
        guard let stored = try? SmallFile(path: path).readText(), let present else { return false }
        return stored != present
    }

    /// Declares the present files to be the original. If that fails, the next start only asks more members, or notices no copy.
    package func claim() {
        guard let present, (try? SmallFile(path: path).readText()) != present else { return }
        _ = SmallFile(path: path).write(Array(present.utf8))
    }

    /// Call it before the file with the votes is replaced, so that a crash in between does not look like a copy.
    package func release() { unlink(path) }

    private var present: String? {
        let identity: UInt64 = trm_file_identity(votes)
        return identity == 0 ? nil : "trireme-origin/1 \(identity)\n"
    }
}
