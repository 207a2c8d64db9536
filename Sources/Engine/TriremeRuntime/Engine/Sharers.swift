// The shards of one process that catch up over the same link or disk. They divide `catchUpPercent` between them.
import Synchronization

/// One shard's handle on a link or a disk. Only shards that use their share count, so a single one that catches up gets all of it.
public struct Sharers: Sendable {
    /// Until when each shard counts, by its number.
    private final class Device: Sendable {
        let users: Mutex<[Int: UInt64]> = Mutex([:])
    }
    private static let devices: Mutex<[String: Device]> = Mutex([:])
    /// A shard counts for so long after its last use. That is longer than it usually pauses between two.
    private static let countsNanoseconds: UInt64 = 1_000_000_000

    private let device: Device
    private let shard: Int

    /// - Parameter name: the same for all shards that share the link or disk.
    public init(of name: String, shard: Int) {
        self.shard = shard
        device = Self.devices.withLock { devices in
            let device = devices[name] ?? Device()
            devices[name] = device
            return device
        }
    }

    /// Notes a use, and returns by how much this shard divides `percent`. It takes a lock.
    ///
    /// No shard gets less than 1 %: the receiver of a snapshot would take a slower donor for a failed one.
    public func divisor(ofPercent percent: UInt64, now: UInt64) -> UInt64 {
        let users = device.users.withLock { users in
            users[shard] = now + Self.countsNanoseconds
            return users.values.count { $0 > now }
        }
        return min(UInt64(users), percent)
    }
}
