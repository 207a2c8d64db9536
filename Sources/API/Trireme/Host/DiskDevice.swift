// The block device that holds a path, and the NUMA node to which it is attached.
import Glibc
import TriremeStorage

package struct DiskDevice: Equatable {
    let major: UInt64
    let minor: UInt64

    package init(major: UInt64, minor: UInt64) { (self.major, self.minor) = (major, minor) }

    /// For a block device, that device. A path that is absent counts as the directory above it.
    package init?(holding path: String) {
        var (path, facts) = (path[...], stat())
        while stat(path.isEmpty ? "/" : String(path), &facts) != 0 {
            guard let slash = path.lastIndex(of: "/") else { return nil }
            path = path[..<slash]
        }
        let number = UInt64(facts.st_mode & S_IFMT == S_IFBLK ? facts.st_rdev : facts.st_dev)
        self.init(
            major: (number >> 8 & 0xFFF) | (number >> 32 & 0xFFFF_F000),
            minor: (number & 0xFF) | (number >> 12 & 0xFFFF_FF00))
    }

    /// `nil` where the kernel does not say. A device that is made of others, as by LVM or RAID, has the node of its first one.
    package func node(sys: String = "/sys") -> Int? { Self.node(at: "\(sys)/dev/block/\(major):\(minor)", depth: 8) }

    private static func node(at link: String, depth: Int) -> Int? {
        guard depth > 0, let resolved = realpath(link, nil) else { return nil }
        defer { free(resolved) }
        var path = String(cString: resolved)[...]
        while let slash = path.lastIndex(of: "/") {
            for below in ["slaves", "multipath"] {
                if let first = names(in: "\(path)/\(below)").min() {
                    return node(at: "\(path)/\(below)/\(first)", depth: depth - 1)
                }
            }
            let text = (try? SmallFile(path: path + "/numa_node").readText()) ?? ""
            if let node = Int(text.filter { !$0.isNewline }) { return node >= 0 ? node : nil }
            path = path[..<slash]
        }
        return nil
    }

    /// Empty where the directory cannot be read.
    package static func names(in directory: String) -> [String] { (try? DirectoryEntries.names(in: directory)) ?? [] }
}
