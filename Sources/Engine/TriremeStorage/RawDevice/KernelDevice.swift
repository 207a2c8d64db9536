// What the kernel says about a block device, in /sys. Start only.
import Glibc

struct KernelDevice {
    private let directory: String

    /// nil where the path is no block device, or /sys does not show it.
    init?(_ path: String) {
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFBLK else { return nil }
        let (major, minor) = (status.st_rdev >> 8 & 0xFFF, status.st_rdev & 0xFF | status.st_rdev >> 12 & 0xF_FF00)
        guard let real = realpath("/sys/dev/block/\(major):\(minor)", nil) else { return nil }
        defer { free(real) }
        directory = String(cString: real)
    }

    /// The byte of its disk at which a partition begins; 0 for a whole disk.
    var firstByte: UInt64 { 512 * (line("start").flatMap { UInt64($0) } ?? 0) }

    /// What it is, if it keeps its content in memory.
    var memoryKind: String? {
        let names = directory.split(separator: "/").drop { $0 != "block" }
        if names.contains(where: { $0.hasPrefix("ram") || $0.hasPrefix("zram") }) { return "a RAM disk" }
        // A partition's directory is in that of its disk.
        guard let file = line("loop/backing_file") ?? line("../loop/backing_file"), access(file, F_OK) == 0 else {
            return nil
        }
        return FileSystem.inMemory(beneath: file).map { "a loop device on \($0)" }
    }

    private func line(_ name: String) -> String? {
        let file = open("\(directory)/\(name)", O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return nil }
        defer { close(file) }
        var bytes = [UInt8](repeating: 0, count: 4_096)
        let count = read(file, &bytes, bytes.count)
        return count > 1 ? String(decoding: bytes[..<(count - 1)], as: UTF8.self) : nil
    }
}
