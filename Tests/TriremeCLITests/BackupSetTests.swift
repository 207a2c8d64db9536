// What a new cluster with shards may begin with.
import Foundation
import Testing
import Trireme
import TriremeCommands
import TriremeCore
import TriremeShards
import TriremeStorage

@Suite struct BackupSetTests {
    private let here: ShardedPremises
    private var new: Configuration

    init() throws {
        here = try ShardedPremises()
        new = here.cluster
        (new.segmentMebibytes, new.segments) = (1, 8)
        new.clusterID = try #require(ClusterID(try write("set", slot: 9).drawClusterID()))
    }

    private func write(_ name: String, slot: UInt64) throws -> BackupSet {
        let directory = "\(here.folder)/\(name)"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        var copies: [Int: BackupDescription] = [:]
        for shard in here.cluster.shards {
            let cluster = try here.cluster.ofShard(shard.id).clusterID
            let superblock = Superblock(
                identity: LogIdentity(clusterLow: cluster.low, clusterHigh: cluster.high, replica: ReplicaID(0)),
                geometry: LogGeometry(), generation: Generation(epoch: 1, counter: 1))
            let path = BackupSet.file(ofShard: shard.id, in: directory)
            copies[shard.id] = try Backup.write(to: path, of: superblock, slot: slot, cut: Cut(epoch: 1)) {
                $0[0] = UInt8(shard.id)
                return (1, true)
            }
        }
        let set = try BackupSet(of: here.cluster, copies: copies)
        try set.write(to: directory)
        return set
    }

    /// A refusal has to come before anything is written.
    private func restore(_ name: String = "set") -> String {
        let data = here.folder + "/data"
        let refusal = here.refusal { try SetRestore(new, host: 0, data: data).restore(from: "\(here.folder)/\(name)") }
        #expect(FileManager.default.fileExists(atPath: data) == refusal.isEmpty, "\(refusal)")
        return refusal
    }
    private func copy(_ from: String, over name: String) throws {
        try here.remove(name)
        try FileManager.default.copyItem(atPath: "\(here.folder)/\(from)", toPath: "\(here.folder)/\(name)")
    }

    @Test func aWholeSetIsRestored() throws {
        #expect(restore() == "")
        for shard in 0..<2 { #expect(try DirectoryStage(of: "\(here.folder)/data/shard-\(shard)") == .founded) }
    }

    @Test func aMissingShardIsRefused() throws {
        try here.remove("set/shard-1")
        #expect(restore().hasPrefix("set/shard-1 is missing"))
        try here.remove("set/set.json")
        #expect(restore().hasPrefix("set has no set.json"))
        here.cluster.shards.removeLast()
        _ = try write("half", slot: 9)
        #expect(restore("half").contains("does not list a whole cluster"))
    }

    @Test func filesOfTwoSetsAreRefused() throws {
        _ = try write("later", slot: 10)
        try copy("later/shard-1", over: "set/shard-1")
        #expect(restore().hasPrefix("set/shard-1 is of another backup"))
        try copy("set/shard-0", over: "set/shard-1")
        #expect(restore().hasPrefix("the file shard-1 is not a backup of shard 1"))
    }

    @Test func hostsCannotBeginWithDifferentSets() throws {
        _ = try write("later", slot: 10)
        #expect(restore("later").contains("does not belong to this backup"))
    }

    @Test mutating func otherRangesAreRefused() {
        (new.shards[0].ranges, new.shards[1].ranges) = ([0...8_190], [8_191...16_383])
        #expect(restore().contains("other shards or ranges than the backup, in which shard 0 has [0, 8191]"))
    }
}
