// A file that is read and written whole: a cluster file, or a record beside the log.
import Glibc

package struct SmallFile {
    package let path: String

    package init(path: String) { self.path = path }

    /// Returns `nil` only if nothing has this name. A link whose target is gone is an error.
    ///
    /// - Parameters:
    ///   - limit: reading stops once the result is longer than this.
    ///   - code: of the error.
    ///   - remedy: ends the error's sentence.
    package func read(
        limit: Int = .max, code: TriremeError.Code = .dataDirectory,
        remedy: String = "check its owner, its permissions and its disk"
    ) throws(TriremeError) -> [UInt8]? {
        func unreadable(_ number: Int32) -> TriremeError {
            TriremeError(
                code, "\(path) cannot be read (\(String(cString: strerror(number)))): \(remedy)",
                cause: [EACCES, EISDIR].contains(number) ? nil : PassingCause())
        }
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            let number = errno
            var target: CChar = 0
            guard number == ENOENT || number == ENOTDIR, readlink(path, &target, 1) < 0 else {
                throw unreadable(number)
            }
            return nil
        }
        defer { close(descriptor) }
        var bytes: [UInt8] = []
        var piece = [UInt8](repeating: 0, count: 16_384)
        while bytes.count <= limit, case let count = Glibc.read(descriptor, &piece, piece.count), count != 0 {
            guard count > 0 || errno == EINTR else { throw unreadable(errno) }
            bytes += piece[..<max(count, 0)]
        }
        return bytes
    }

    package func readText() throws(TriremeError) -> String? { try read().map { String(decoding: $0, as: UTF8.self) } }

    /// Replaces the file in one step, and returns whether that has worked.
    package func write(_ bytes: [UInt8]) -> Bool {
        let file = open(path + ".new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard file >= 0 else { return false }
        defer { close(file) }
        // One write takes at most 2 GiB.
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(file, $0.baseAddress, $0.count) }
            guard count > 0 else { return false }
            rest = rest.dropFirst(count)
        }
        guard fsync(file) == 0, rename(path + ".new", path) == 0 else { return false }
        let directory = open(path.lastIndex(of: "/").map { String(path[...$0]) } ?? ".", O_RDONLY | O_CLOEXEC)
        guard directory >= 0 else { return true }
        defer { close(directory) }
        return fsync(directory) == 0 || errno == EINVAL
    }
}
