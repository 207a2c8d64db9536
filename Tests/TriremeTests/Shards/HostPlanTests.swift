import Foundation
import Testing
import Trireme
// Which directory and share of the host each shard gets.
import TriremePlacement
import TriremeRuntime
import TriremeShards

@Suite struct HostPlanTests {
    private func inScratch(_ body: (String) throws -> Void) throws {
        let root = NSTemporaryDirectory() + "trireme-test-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: root) }
        try make(root)
        try body(root)
    }
    private func make(_ path: String) throws {
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }

    @Test func aReservationHoldsUntilItsHostStartsAgain() throws {
        try inScratch { root in
            var whole = Configuration(
                clusterID: .random(), members: (0..<3).map { .init(id: $0, address: "10.0.0.\($0 + 1)") },
                interface: "a")
            whole.shards = Configuration.Shard.evenly(1, over: [0, 1, 2])
            let part = try HostPlan.reserving(whole, host: 0, dataDirectory: root).parts[0]
            defer { RunningShards[part.directory] = nil }
            var moved = try #require(RunningShards[part.directory])
            let topology = Topology(.here)
            moved.reactorCPU =
                (0..<1_024).first { $0 != part.placement.reactorCPU && topology[$0]?.isAllowed == true }
                ?? part.placement.reactorCPU
            RunningShards[part.directory] = moved
            for (isStarting, expected) in [(false, moved), (true, part.placement)] {
                let plan = try HostPlan(whole, host: 0, dataDirectory: root, isStarting: isStarting)
                #expect(plan.parts[0].placement.reactorCPU == expected.reactorCPU)
            }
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
