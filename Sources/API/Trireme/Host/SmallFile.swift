// A file beside the log that is read and written whole. A replica works without it.
import Glibc

package struct SmallFile {
    let path: String

    package init(path: String) { self.path = path }

    /// Empty where it cannot be read.
    package func read() -> [UInt8] {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return [] }
        defer { close(file) }
        var (bytes, piece) = ([UInt8](), [UInt8](repeating: 0, count: 16_384))
        while case let count = Glibc.read(file, &piece, piece.count), count > 0 { bytes += piece[..<count] }
        return bytes
    }

    /// Replaces the file in one step, and returns whether that has worked.
    package func write(_ bytes: [UInt8]) -> Bool {
        let file = open(path + ".new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard file >= 0 else { return false }
        defer { close(file) }
        return Glibc.write(file, bytes, bytes.count) == bytes.count && fsync(file) == 0
            && rename(path + ".new", path) == 0
    }
}
