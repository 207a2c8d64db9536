// A state machine that gets a new version: all replicas switch at one command, and an earlier program does not start after that.
import Foundation
import Testing
import Trireme

/// Counts commands; from version 2 on each counts ten times. The state is written in another form, too.
private struct Counting: StateMachine {
    var newestVersion = 1
    private(set) var count: UInt64 = 0
    var digest: UInt64 { count }

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        for _ in 0..<batch.count {
            count += batch.version >= 2 ? 10 : 1
            replies.append(count)
            replies.append(UInt64(batch.version))
            replies.finish()
        }
    }
    func snapshot(to writer: inout SnapshotWriter) throws {
        if writer.version >= 2 { try writer.write(UInt64.max) }
        try writer.write(count)
    }
    mutating func restore(from reader: inout SnapshotReader) throws {
        if reader.version >= 2 { _ = try reader.read(UInt64.self) }
        count = try reader.read(UInt64.self)
    }

    init(newestVersion: Int) { self.newestVersion = newestVersion }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct StateMachineVersionTests {
    private func start(_ cluster: TestCluster, version: Int, format: Bool = false) async throws -> Replica {
        try await Replica(
            cluster.configuration, id: 0, dataDirectory: cluster.directory + "/0", format: format,
            stateMachine: Counting(newestVersion: version))
    }
    /// The last reply, once a version is in force.
    private func reply(of replica: Replica, in version: UInt8) async throws -> [UInt8] {
        while true {
            let reply = try await replica.submit([1])
            if reply[8] == version { return reply }
            try await Task.sleep(for: .milliseconds(1))
        }
    }

    @Test func aNewVersionIsPutIntoForceAndKept() async throws {
        let cluster = TestCluster(members: 1)
        try FileManager.default.createDirectory(atPath: cluster.directory, withIntermediateDirectories: true)
        var replica: Replica? = try await start(cluster, version: 1, format: true)
        _ = try await reply(of: replica!, in: 1)
        replica = nil
        replica = try await start(cluster, version: 2)
        let last = try await reply(of: replica!, in: 2)
        let status = replica!.status
        #expect(status.members[0].stateMachineVersion == 2 && status.members[0].level == status.level)
        replica = nil

        let refusal = await #expect(throws: TriremeError.self) { _ = try await start(cluster, version: 1) }
        #expect(
            refusal?.description.contains("executes version 2 of the state machine, and this binary knows version 1")
                == true)

        // What was executed is executed again in the versions of then.
        replica = try await start(cluster, version: 3)
        let next = try await reply(of: replica!, in: 3)
        #expect(next[0] % 10 == last[0] % 10 && next != last)
    }

    @Test func aVersionThatIsNoneIsRefused() async throws {
        let cluster = TestCluster(members: 1)
        for version in [0, -1, 65_536] {
            let refusal = await #expect(throws: TriremeError.self) {
                _ = try await start(cluster, version: version, format: true)
            }
            #expect(refusal?.code == .invalidArgument)
        }
    }
}
