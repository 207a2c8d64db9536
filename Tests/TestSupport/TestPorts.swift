// UDP ports of the clusters that these tests start: each kind of test has its own, and so has each process, below those that the kernel
// hands out by itself.
import Glibc
import Synchronization

package enum TestPorts {
    private static let base = claimBlock()
    /// The process keeps a block's lock until it ends. The blocks are below the ports that `trireme bench` chooses.
    private static func claimBlock() -> UInt16 {
        while true {
            for first: UInt16 in stride(from: 10_000, to: 19_600, by: 1_200) {
                close(open("/tmp/trireme-ports-\(first)", O_RDONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o644))
                let lock = open("/tmp/trireme-ports-\(first)", O_RDONLY | O_CLOEXEC)
                precondition(lock >= 0, "a lock file in /tmp cannot be read")
                if flock(lock, LOCK_EX | LOCK_NB) == 0 { return first }
                close(lock)
            }
            sleep(1)
        }
    }
    private static func clusters(in block: UInt16) -> [UInt16] { (0..<48).map { block + $0 * 20 } }
    private static let free = Mutex(clusters(in: base))
    private static let hundreds: Mutex<[UInt16]> = Mutex([])

    /// Of a small cluster, until it gives them back. Those that have been free for longest come first.
    package static func take() -> UInt16 {
        free.withLock {
            // Nothing bounds how many tests run at once.
            if $0.isEmpty { $0 = clusters(in: claimBlock()) }
            return $0.removeFirst()
        }
    }
    package static func giveBack(_ port: UInt16) { free.withLock { $0.append(port) } }
    /// The first of 100 ports in a row, until ``giveBackHundred(_:)``.
    package static func takeHundred() -> UInt16 {
        hundreds.withLock {
            if $0.isEmpty, case let block = claimBlock() { $0 = (0..<12).map { block + $0 * 100 } }
            return $0.removeFirst()
        }
    }
    package static func giveBackHundred(_ port: UInt16) { hundreds.withLock { $0.append(port) } }
    /// Of one replica alone that is started again and again.
    package static func alone(_ number: Int) -> UInt16 { base + 960 + UInt16(number % 2) * 5 }
    /// Of the three whose calls fail.
    package static var trio: UInt16 { base + 980 }
    /// Of one cluster of up to four shards at a time, for UDP and for TCP.
    package static var shards: UInt16 { base + 1_000 }
    /// Of the one on a file system in memory.
    package static var memory: UInt16 { base + 990 }
}
