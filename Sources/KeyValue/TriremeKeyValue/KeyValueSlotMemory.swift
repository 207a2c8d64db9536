// The memory of the index's shards. Large shards are stored on huge pages, since each command looks at a random place in them.
import Glibc

/// Shards of one size share a huge page. All shards double at about the same time, so a page is soon full, and later soon empty and freed.
/// The owner gives every shard back.
struct KeyValueSlotMemory {
    private static var pageBytes: Int { KeyValuePages.hugeBytes }
    /// Smaller shards come from the system's allocator: all of them together would not fill two huge pages.
    private static var sharedBytesMinimum: Int { 16 << 10 }

    private struct Page {
        let base: UnsafeMutableRawPointer
        let shardBytes: Int
        var unused: [UnsafeMutableRawPointer]
    }
    /// At most one for each shard, and one more while a shard doubles.
    private var pages: [Page] = []

    /// Zeroed memory, aligned to a cache line.
    /// - Parameter bytes: a power of two.
    mutating func allocate(_ bytes: Int) -> UnsafeMutableRawPointer {
        let memory = Self.isShared(bytes) ? carve(bytes) : Self.take(bytes)
        memset(memory, 0, bytes)
        return memory
    }

    mutating func deallocate(_ memory: UnsafeMutableRawPointer, bytes: Int) {
        guard Self.isShared(bytes) else {
            return bytes < Self.pageBytes ? free(memory) : KeyValuePages.giveBack(memory, bytes: bytes)
        }
        guard let index = pages.firstIndex(where: { (0..<Self.pageBytes).contains(memory - $0.base) }) else {
            preconditionFailure("a shard of another table")
        }
        pages[index].unused.append(memory)
        guard pages[index].unused.count * bytes == Self.pageBytes else { return }
        KeyValuePages.giveBack(pages.remove(at: index).base, bytes: Self.pageBytes)
    }

    private static func isShared(_ bytes: Int) -> Bool { (sharedBytesMinimum..<pageBytes).contains(bytes) }

    private mutating func carve(_ bytes: Int) -> UnsafeMutableRawPointer {
        let index = pages.firstIndex { $0.shardBytes == bytes && !$0.unused.isEmpty } ?? pages.count
        if index == pages.count {
            let base = KeyValuePages.take(Self.pageBytes)
            pages.append(
                Page(
                    base: base, shardBytes: bytes,
                    unused: Array(stride(from: base, to: base + Self.pageBytes, by: bytes))))
        }
        return pages[index].unused.removeLast()
    }

    private static func take(_ bytes: Int) -> UnsafeMutableRawPointer {
        guard bytes < pageBytes else { return KeyValuePages.take(bytes) }
        guard let memory = aligned_alloc(64, bytes) else { fatalError("no memory for the index") }
        return memory
    }
}
