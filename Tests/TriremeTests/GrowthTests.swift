// Embedded replicas are added and removed while their cluster runs.
import Foundation
import Testing
import Trireme
import TriremeReports
import TriremeRuntime

@Suite(.serialized, .timeLimit(.minutes(5))) struct GrowthTests {
    /// On a busy machine a member may look absent for a moment, and every change may be repeated.
    private func repeating<Value>(_ change: () async throws -> Value) async throws -> Value {
        while true {
            do { return try await change() } catch let error as TriremeError {
                guard [.unavailable, .outcomeUnknown].contains(error.code) else { throw error }
            }
        }
    }
    private func join(_ role: MemberRole, _ cluster: TestCluster, at replica: Replica) async throws -> Replica {
        let id = try await repeating { try await replica.addMember(address: "127.0.0.1", role: role) }
        #expect(try await repeating { try await replica.addMember(address: "127.0.0.1", role: role) } == id)
        let (configuration, directory) = (replica.configurationInForce, "\(cluster.directory)/\(id)")
        let joined =
            role == .witness
            ? try await Replica(witnessOf: configuration, id: id, dataDirectory: directory, joins: true)
            : try await Replica(configuration, id: id, dataDirectory: directory, joins: true, stateMachine: Counter())
        cluster.replicas[id] = joined
        try await eventually {
            joined.status.isReady && joined.members.contains { $0.id == id && $0.role == role && !$0.isJoining }
        }
        return joined
    }

    /// Answers each command with how many there were.
    private struct Counter: StateMachine {
        var digest: UInt64 = 0
        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            for _ in 0..<batch.count {
                digest += 1
                replies.append(UInt8(digest))
                replies.finish()
            }
        }
        func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(digest) }
        mutating func restore(from reader: inout SnapshotReader) throws { digest = try reader.read(UInt64.self) }
    }

    @Test func aSecondVoterWithAnotherStateDoesNotStopTheFirst() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true, Counter())
        let founder = try #require(cluster.replicas[0])
        #expect(try await founder.submit([0]) == [1])
        let id = try await repeating { try await founder.addMember(address: "127.0.0.1") }
        let joined = try await Replica(
            founder.configurationInForce, id: id, dataDirectory: "\(cluster.directory)/\(id)", joins: true,
            stateMachine: Counter(digest: 50))
        cluster.replicas[id] = joined
        try await eventually { joined.status.divergence != nil }
        // Time for a repair and a promotion, neither of which may come.
        try await Task.sleep(for: .seconds(1))
        #expect(!joined.host.board.report.isRepairing && founder.members.contains { $0.id == id && $0.isJoining })
        #expect(try await founder.submit([0]) == [2])
        try await eventually { founder.host.board.report.members[id].isOutvoted }
        let reports: [ReplicaReport] = [founder, joined].map(\.host.board.report)
        for advice in reports.map(Alarm.stateDiffers(member: id).sentence) + [
            try #require(reports[0].members[id].defect)
        ] {
            #expect(advice.text.contains("restart it with their program"))
        }
        try await joined.resync()
        try await eventually { founder.members.contains { $0.id == id && $0.role == .voter && !$0.isJoining } }
        #expect(try await repeating { try await founder.submit([0]) } == [3])
    }

    @Test func aClusterOutlivesItsFounder() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true, Counter())
        let founder = try #require(cluster.replicas[0])
        #expect(try await founder.submit([0]) == [1])

        let learner = try await join(.learner, cluster, at: founder)
        #expect(try await learner.submit([0]) == [2])
        #expect(learner.status.role == .observer)
        try await repeating { try await learner.setRole(.voter, of: 1) }

        let witness = try await join(.witness, cluster, at: founder)
        let unanswered = await #expect(throws: TriremeError.self) { try await witness.submit([0]) }
        #expect(unanswered?.message.contains("witness") == true)
        await #expect(throws: TriremeError.self) { try await witness.snapshot() }
        // This replica may enter the epoch in which the witness votes after the witness itself.
        try await eventually { learner.host.board.report.quorums?.members == 3 }
        #expect(try await learner.submit([0], durability: .quorumPlus(1)) == [3])

        try await repeating { try await witness.setQuorums(.init(phase1: 3, classic: 2, fast: 2), force: true) }
        try await repeating {
            try await founder.removeMember(0, quorums: .init(phase1: 2, classic: 2, fast: 2), force: true)
        }
        try await eventually { founder.failure != nil && learner.members.map(\.id) == [1, 2] }
        #expect(founder.failure?.contains("member 0 was removed") == true)
        #expect(try await learner.submit([0]) == [4])
        #expect(!learner.metrics.flatMap(\.samples).contains { $0.labels.contains(.init("member", "0")) })

        // The file of a cluster that has changed its members founds nothing, even where it is the only one to run.
        let file: Configuration = learner.configurationInForce
        var other = file
        (other.clusterID, other.group.port) = (.random(), file.group.port + 10)
        let empty = try await Replica(
            other, id: 1, dataDirectory: "\(cluster.directory)/new", format: true, stateMachine: Counter())
        #expect(empty.host.board.report.readiness == .joining)
        empty.stop()
    }
}
