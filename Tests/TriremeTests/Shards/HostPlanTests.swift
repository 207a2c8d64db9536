// Which directory, core and share of the host each shard gets.
import Foundation
import Testing
import Trireme
import TriremeRuntime
import TriremeShards

@Suite struct HostPlanTests {
    /// Two nodes with four cores each, and a second thread for each core.
    private let machine = (0..<16).map { HostProcessor($0, node: $0 % 8 / 4, core: $0 % 8) }
    private func place(_ nodes: [Int?], _ wanted: ThreadPlacement = .automatic, quota: Int? = nil, others: Int = 0)
        throws
        -> [Placement]
    {
        try ShardPlacement(wanted, processors: machine, quota: quota)
            .place(nodes: nodes, firstCore: 0, reactorsOnMachine: nodes.count + others)
    }
    private func inScratch(_ body: (String) throws -> Void) throws {
        let root = NSTemporaryDirectory() + "trireme-test-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: root) }
        try make(root)
        try body(root)
    }
    private func make(_ path: String) throws {
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }

    @Test func eachShardHasCoresOfItsDisksNode() throws {
        let placements = try place([1, 0, 1, nil])
        #expect(placements.map(\.reactorCPU) == [4, 0, 5, 1])
        #expect(placements.map(\.node) == [1, 0, 1, 0])
        #expect(placements[0].executionCPUs == [6, 12, 14])
        #expect(Set(placements.flatMap { [$0.reactorCPU!] + $0.executionCPUs }).count == 16)
    }

    @Test func shardsThatShareACoreDoNotPoll() throws {
        let placements = try place([0, 0, 0, 0, 0])
        #expect(placements.map(\.reactorCPU) == [0, 1, 2, 3, 8])
        #expect(placements.map { $0.idle == .block } == [true, false, false, false, true])
        let many = try place(Array(repeating: nil, count: 64))
        #expect(Dictionary(grouping: many, by: \.reactorCPU).mapValues(\.count).values.allSatisfy { $0 == 4 })
    }

    @Test func nothingIsPinnedWhereOthersUseTheSameCores() throws {
        for placements in [try place([0, 1], .unpinned), try place([0, 1], quota: 8), try place([0, 1], others: 2)] {
            #expect(placements.allSatisfy { $0.reactorCPU == nil && $0.executionCPUs.isEmpty })
        }
        #expect(try place([nil, nil], .pinned(reactor: 2, execution: [3])).map(\.reactorCPU) == [2, 3])
    }

    @Test func aDisksNodeIsThatOfItsController() throws {
        try inScratch { sys in
            let (disk, volume) = ("\(sys)/devices/pci1/nvme/nvme0n1/p1", "\(sys)/devices/virtual/dm-0")
            for path in [disk, "\(volume)/slaves", "\(sys)/dev/block"] { try make(path) }
            try "1\n".write(toFile: "\(sys)/devices/pci1/numa_node", atomically: false, encoding: .utf8)
            for (link, target) in [
                ("\(sys)/dev/block/259:1", disk), ("\(sys)/dev/block/253:0", volume), ("\(volume)/slaves/p1", disk),
            ] {
                try FileManager.default.createSymbolicLink(atPath: link, withDestinationPath: target)
            }
            let devices = [(259, 1), (253, 0), (8, 0)].map { DiskDevice(major: $0, minor: $1) }
            #expect(devices.map { $0.node(sys: sys) } == [1, 1, nil])
        }
    }

    @Test func shardsTakeTheDisksInTurnAndStayWhereTheyAre() throws {
        try inScratch { root in
            var whole = Configuration(
                clusterID: .random(), members: (0..<3).map { .init(id: $0, address: "10.0.0.\($0 + 1)") },
                interface: "a")
            whole.shards = Configuration.Shard.evenly(4, over: [0, 1, 2])
            for host in 0..<3 { whole.members[host].disks = ["\(root)/a", "\(root)/b"] }
            (whole.shards[2].disk, whole.shards[3].interface) = (1, "b")
            func plan() throws(TriremeError) -> [HostPlan.Part] {
                try HostPlan(whole, host: 1, dataDirectory: root).parts
            }
            #expect(
                try plan().map { $0.directory.dropFirst(root.count) } == [
                    "/a/shard-0", "/b/shard-1", "/b/shard-2", "/b/shard-3",
                ])
            #expect(try plan().map(\.member) == [1, 0, 2, 1])
            #expect(try plan().map(\.configuration.share?.shardsOnLink) == [3, 3, 3, 1])

            try make("\(root)/b/shard-0")
            #expect(try plan().allSatisfy { $0.refusal == nil })
            whole.shards[1].disk = 0
            #expect(
                try plan()[1].refusal?.message.hasPrefix("\(root)/a, which is to hold shard-1, is not a directory")
                    == true)
            #expect(try plan()[0].directory == "\(root)/b/shard-0")
            try make("\(root)/a/shard-0")
            #expect(try plan().map { $0.refusal?.message.contains("two directories") } == [true, nil, nil, nil])
            try make("\(root)/a/shard-9")
            #expect(#expect(throws: TriremeError.self) { try plan() }?.message.contains("the data of shard 9") == true)
        }
    }
}
