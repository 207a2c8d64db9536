// The block device that holds a path, and the disks that it is made of.
import Glibc
import TriremeStorage

package struct DiskDevice: Equatable {
    package let major: UInt64
    package let minor: UInt64

    package init(major: UInt64, minor: UInt64) { (self.major, self.minor) = (major, minor) }

    /// For a block device, that device. A path that is absent counts as the directory above it.
    package init?(holding path: String) {
        var facts = stat()
        guard stat(FileSystem.existing(path), &facts) == 0 else { return nil }
        // btrfs gives its files a device number that no disk has.
        if facts.st_mode & S_IFMT != S_IFBLK, facts.st_dev >> 8 & 0xFFF == 0,
            let source = Mount(holding: path)?.source, source.hasPrefix("/dev/")
        {
            stat(source, &facts)
        }
        let number = UInt64(facts.st_mode & S_IFMT == S_IFBLK ? facts.st_rdev : facts.st_dev)
        self.init(
            major: (number >> 8 & 0xFFF) | (number >> 32 & 0xFFFF_F000),
            minor: (number & 0xFF) | (number >> 12 & 0xFFFF_FF00))
    }

    /// The folders in /sys of the whole disks below a partition, a volume or an array.
    package func disks(_ files: KernelFiles = .here) -> [String] {
        Self.disks(at: "/sys/dev/block/\(major):\(minor)", files, depth: 8)
    }

    /// `nil` where the kernel does not say. A device that is made of others, as by LVM or RAID, has the node of its first one.
    package func node(_ files: KernelFiles = .here) -> Int? { disks(files).first.flatMap(files.node) }

    private static func disks(at link: String, _ files: KernelFiles, depth: Int) -> [String] {
        guard depth > 0, let path = files.resolved(files.text(link + "/partition") == nil ? link : link + "/..") else {
            return []
        }
        let parts = ["slaves", "multipath"].flatMap { below in
            files.names(in: "\(path)/\(below)").flatMap { disks(at: "\(path)/\(below)/\($0)", files, depth: depth - 1) }
        }
        return parts.isEmpty ? [path] : parts
    }

    /// Empty where the directory cannot be read.
    package static func names(in directory: String) -> [String] { (try? DirectoryEntries.names(in: directory)) ?? [] }
}

/// The mounted file system that holds a path.
package struct Mount {
    package let source: String
    /// Such as "ext4".
    package let type: String

    package init?(holding path: String) {
        guard let path = KernelFiles.here.resolved(FileSystem.existing(path)) else { return nil }
        let rows = (KernelFiles.here.text("/proc/self/mounts") ?? "").split(separator: "\n").map {
            $0.split(separator: " ")
        }
        let above = rows.filter {
            $0.count > 2 && ($0[1] == "/" || (path + "/").hasPrefix($0[1].replacing("\\040", with: " ") + "/"))
        }
        // Of two mounts at one place, the later one hides the other.
        guard let row = above.reversed().max(by: { $0[1].count < $1[1].count }) else { return nil }
        (source, type) = (String(row[0]), String(row[2]))
    }
}
