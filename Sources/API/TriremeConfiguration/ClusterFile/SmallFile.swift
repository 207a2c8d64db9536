// Reads a file that a person wrote: whole, and never more than a person writes.
import Glibc

enum SmallFile {
    static let bytesMaximum = 1 << 20

    static func read(_ path: String) throws(TriremeError) -> [UInt8] {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw unreadable(path) }
        defer { close(descriptor) }
        var bytes: [UInt8] = []
        var piece = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = Glibc.read(descriptor, &piece, piece.count)
            if count == 0 { return bytes }
            guard count > 0 else {
                if errno == EINTR { continue }
                throw unreadable(path)
            }
            bytes += piece[..<count]
            guard bytes.count <= bytesMaximum else {
                throw TriremeError(
                    .invalidConfiguration,
                    "\(path) has more than \(bytesMaximum >> 20) MiB, so it is not a cluster file: give the cluster's JSON file"
                )
            }
        }
    }

    private static func unreadable(_ path: String) -> TriremeError {
        TriremeError(
            .invalidConfiguration,
            "\(path) cannot be read (\(String(cString: strerror(errno)))): give the cluster's JSON file, and read access to it"
        )
    }
}
