// The processor time and memory that a container may use.
import CTrireme

public struct ContainerLimits: Sendable {
    /// Processors' worth of time; `nil`: no quota.
    public var processors: Int?
    /// `nil`: no limit but the machine's.
    public var memoryBytes: UInt64?

    public init(processors: Int? = nil, memoryBytes: UInt64? = nil) {
        self.processors = processors
        self.memoryBytes = memoryBytes
    }

    /// Those of this process at this moment.
    public static var here: ContainerLimits {
        let found = trm_group_limits_find("/proc/self/cgroup", "/sys/fs/cgroup")
        return ContainerLimits(
            processors: found.processors > 0 ? Int(found.processors) : nil,
            memoryBytes: found.memory_bytes < .max ? found.memory_bytes : nil)
    }

    /// What a replica takes beside its buffers and its state: the program, its libraries and stacks.
    private static let programBytes: UInt64 = 48 << 20
    /// The part of that which each further shard needs again: its tables, and the network's own buffers.
    private static let tableBytes: UInt64 = 20 << 20

    /// Why a replica cannot start here, if it cannot. Without this the kernel would kill it later, and no message would say why.
    ///
    /// - Parameter shards: how many share the limit. Any of them may become busy.
    public func refusal(bufferBytes: Int, shards: Int = 1) -> String? {
        let needed = UInt64(shards * bufferBytes) + UInt64(shards - 1) * Self.tableBytes + Self.programBytes
        guard let memoryBytes, memoryBytes < needed else { return nil }
        let (who, fewer) =
            shards == 1 ? ("a replica takes", "") : ("\(shards) busy shards take", ", run fewer shards here")
        return
            "the memory limit of this container is \(memoryBytes >> 20) MiB, and \(who) \(needed >> 20) MiB before any state: "
            + "raise the limit\(fewer), or lower windowBatches"
    }
}
