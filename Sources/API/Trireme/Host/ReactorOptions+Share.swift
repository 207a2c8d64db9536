import CTrireme
import TriremeCore
// What changes for a replica that is one of several shards in its process.
import TriremePlacement
import TriremeRuntime

extension HostShare {
    /// With less, a member that has lost a few batches would need a snapshot.
    private static let leastRetainedBytes: Int = 8 << 20

    /// This shard's part of what `durability: memory` retains.
    func retainedBytes(of whole: Int) -> Int { max(Self.leastRetainedBytes, whole / shardsOnHost) }
}

extension ReactorOptions {
    /// Files that the process needs beside those of its shards: clients' connections, listeners, logs.
    private static let otherFiles: Int = 1_024

    /// Lets the replica rest soon, take memory only as it needs it, and divide its catch-up with the other shards.
    mutating func take(_ share: HostShare) throws(TriremeError) {
        shard = (share.shard, share.shardsOnHost)
        engine.core.timing.restNanoseconds = Self.restNanoseconds
        engine.core.prefaults = false
        // The kernel fills them in turn, so heartbeats alone touch all of them.
        network.controlBuffers = 256
        if share.shardsOnLink > 1 { engine.linkSharers = Sharers(of: "link \(network.interface)", shard: share.shard) }
        if share.shardsOnDisk > 1, isDurable, let disk = DiskDevice(holding: logDevice ?? dataDirectory) {
            engine.diskSharers = Sharers(of: "disk \(disk.major):\(disk.minor)", shard: share.shard)
        }
        try raiseFileLimit(shards: share.shardsOnHost)
    }

    private func raiseFileLimit(shards: Int) throws(TriremeError) {
        // Two sockets for each member, the log's segments, and a dozen more.
        let segments = isDurable && logDevice == nil ? geometry.segments : 0
        let needed = shards * (2 * network.members.count + segments + 12)
        let limit = trm_raise_file_limit(UInt64(needed + Self.otherFiles))
        guard limit < needed else { return }
        throw TriremeError(
            .unsupportedMachine,
            "this process may open \(limit) files, and its \(shards) shards need \(needed) before any client connects: "
                + "raise LimitNOFILE of its unit, or ulimit -n")
    }
}
