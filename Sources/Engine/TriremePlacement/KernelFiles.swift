// Reads /sys and /proc, of this machine or of a recorded one.
import Glibc
import TriremeStorage

package struct KernelFiles: Sendable {
    package static let here: KernelFiles = KernelFiles(root: "/")
    /// Empty for this machine.
    private let root: String

    /// - Parameter root: the directory that stands for "/".
    package init(root: String) { self.root = root == "/" ? "" : Self.realPath(root) ?? root }

    var isLive: Bool { root.isEmpty }

    package func text(_ path: String) -> String? {
        guard let file = fopen(root + path, "re") else { return nil }
        defer { fclose(file) }
        var (bytes, piece): ([UInt8], [UInt8]) = ([], Array(repeating: 0, count: 4_096))
        while case let count = fread(&piece, 1, piece.count, file), count > 0 { bytes += piece[..<count] }
        while bytes.last.map({ $0 <= 32 }) == true { bytes.removeLast() }
        return String(decoding: bytes, as: UTF8.self)
    }
    package func number(_ path: String) -> Int? { text(path).flatMap { Int($0) } }
    package func names(in directory: String) -> [String] {
        ((try? DirectoryEntries.names(in: root + directory)) ?? []).sorted()
    }

    /// The path without links; `nil` where nothing has this name.
    package func resolved(_ path: String) -> String? {
        Self.realPath(root + path).map { String($0.trimmingPrefix(root)) }
    }

    /// A device has the NUMA node of the nearest bus device above it that names one.
    func node(ofDevice link: String) -> Int? {
        var path = resolved(link) ?? ""
        while let slash = path.lastIndex(of: "/") {
            if let node = number(path + "/numa_node") { return node >= 0 ? node : nil }
            path = String(path[..<slash])
        }
        return nil
    }

    private static func realPath(_ path: String) -> String? {
        guard let found = realpath(path, nil) else { return nil }
        defer { free(found) }
        return String(cString: found)
    }
}
