// How a replica begins and ends, as the service around it sees it.
import Foundation
import Testing
import Trireme

@Suite(.serialized, .timeLimit(.minutes(5))) struct ReplicaLifeTests {
    /// Ports and directory are free at once: the next one starts where the last one was.
    @Test func whoeverDropsAReplicaStopsIt() async throws {
        let cluster = TestCluster(members: 1)
        try FileManager.default.createDirectory(atPath: cluster.directory, withIntermediateDirectories: true)
        for round in 0..<10 {
            let replica = try await Replica(
                cluster.configuration, id: 0, dataDirectory: cluster.directory + "/0", format: round == 0,
                stateMachine: Ledger())
            #expect(try await replica.submit([1, 2, 3]) == [])
        }
    }

    @Test func aClientKeepsItsReplicaRunning() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        try await cluster.start(0, format: true)
        var client = try cluster.replicas[0]!.client()
        cluster.replicas[0] = nil
        try client.submit([1, 2, 3].span.bytes, tag: 1)
        while client.outstanding > 0 {
            try client.wait()
            client.poll { _, _ in }
        }
        let isStopped = client.isStopped
        #expect(!isStopped)
    }

    /// A start may take minutes, and a machine has few threads for all tasks. These replicas wait for a port that is taken.
    @Test func aStartHoldsUpNoTask() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        try await cluster.start(0, format: true)
        let starts = (0..<ProcessInfo.processInfo.activeProcessorCount * 2).map { number in
            Task { [configuration = cluster.configuration, directory = cluster.directory] in
                _ = try await Replica(
                    configuration, id: 0, dataDirectory: "\(directory)/other-\(number)", format: true,
                    stateMachine: Ledger())
            }
        }
        try await Task.sleep(for: .milliseconds(100))
        _ = try await cluster.replicas[0]!.submit([])
        for start in starts { start.cancel() }
        for start in starts {
            let error = await #expect(throws: TriremeError.self) { try await start.value }
            #expect(error?.code == .stopped, "it was cancelled before it gave up")
        }
    }

    @Test func aReplicaThatEndsByItselfSaysWhy() async throws {
        let cluster = TestCluster(members: 3)
        for id in 0..<2 { try await cluster.start(id, format: true) }
        let (logger, lines) = Journal.make()
        let (errors, told) = AsyncStream.makeStream(of: TriremeError.self)
        let directory = cluster.directory + "/2"
        let replica = try await Replica(
            cluster.configuration, id: 2, dataDirectory: directory, format: true, stateMachine: Ledger(),
            logger: logger
        ) { [configuration = cluster.configuration] error in
            // The directory and the ports are free.
            do {
                _ = try await Replica(configuration, id: 2, dataDirectory: directory, stateMachine: Ledger())
            } catch {
                // The others may refuse it before its start has returned.
                #expect("\(error)".contains("was replaced"), "the next one does not start: \(error)")
            }
            told.yield(error)
            told.finish()
        }
        _ = try await replica.submit([])
        try await eventually { cluster.replicas[0]!.status.level >= 4 }
        try await cluster.replicas[0]!.replace(2, force: true)
        var reasons: [String] = []
        for await error in errors { reasons.append(error.message) }
        #expect(reasons.count == 1 && reasons[0].contains("was replaced") && reasons[0].contains("joins: true"))
        #expect(replica.failure == reasons.first)
        #expect(lines.containing("critical: replica 2 has ended: member 2 was replaced").count == 1)
    }

    @Test func aReplicaThatIsStoppedIsNoFailure() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        let (logger, lines) = Journal.make()
        let replica = try await Replica(
            cluster.configuration, id: 0, dataDirectory: cluster.directory, format: true, stateMachine: Ledger(),
            logger: logger, onFailure: { Issue.record("it was stopped: \($0)") })
        _ = try await replica.submit([])
        await replica.stop(within: .seconds(Int64.max))
        replica.stop()
        #expect(replica.failure == nil)
        #expect(!lines.texts.withLock { $0.contains { $0.hasPrefix("critical") } })
    }
}
