// Memory straight from the kernel. The system's allocator would keep what is freed between pieces in use.
import Glibc

enum KeyValuePages {
    static var hugeBytes: Int { 2 << 20 }

    /// Zeroed memory. A multiple of ``hugeBytes`` is aligned to that, and is on huge pages where the kernel has them.
    static func take(_ bytes: Int) -> UnsafeMutableRawPointer {
        let slack = bytes % hugeBytes == 0 ? hugeBytes : 0
        guard let start = mmap(nil, bytes + slack, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
            start != MAP_FAILED
        else { fatalError("no memory for \(bytes) more bytes of the key-value store") }
        guard slack > 0 else { return start }
        // The highest place, so that the kernel can join the mapping to the one before.
        let after = Int(bitPattern: start) % hugeBytes
        let base = start + (slack - after)
        munmap(start, slack - after)
        if after > 0 { munmap(base + bytes, after) }
        madvise(base, bytes, MADV_HUGEPAGE)
        return base
    }

    static func giveBack(_ base: UnsafeMutableRawPointer, bytes: Int) { munmap(base, bytes) }
}
