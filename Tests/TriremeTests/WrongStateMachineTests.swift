// A state machine that does not return, or whose snapshot throws.
import Foundation
import Logging
import Testing
import Trireme
import TriremeRuntime

@Suite(.serialized, .timeLimit(.minutes(5))) struct WrongStateMachineTests {
    private let switches = Misbehaving.Switches()
    private let logger: Logger
    private let lines: Journal.Lines

    init() { (logger, lines) = Journal.make() }

    private func start(_ cluster: TestCluster, format: Bool = true) async throws -> Replica {
        try await Replica(
            cluster.configuration, id: 0, dataDirectory: cluster.directory + "/0", format: format,
            stateMachine: Misbehaving(switches), logger: logger)
    }

    @Test(arguments: [Configuration.Execution.fused, .split])
    func aStuckApplyIsNamedUntilItReturns(execution: Configuration.Execution) async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        cluster.configuration.execution = execution
        let replica = try await start(cluster)
        defer { switches.isBlocking.store(false, ordering: .relaxed) }
        let reply = Task { try await replica.submit(Misbehaving.command(.block, tag: 5)) }
        for await status in replica.statusChanges where status.reason?.contains("has not returned") == true {
            #expect(
                status.reason?.wholeMatch(of: /its state machine .* from apply \(slot \d+, lane 0, .*\) for .* s/)
                    != nil)
            break
        }
        #expect(CallNotes.stuckCall(in: cluster.directory + "/0")?.call.kind == .apply)
        switches.isBlocking.store(false, ordering: .relaxed)
        #expect(Misbehaving.tag(of: try await reply.value) == 5)
        try await eventually { replica.status.isReady && !lines.containing("has returned from apply").isEmpty }
        #expect(lines.counts(every: .seconds(30)).contains(lines.containing("has not returned from apply").count))
    }

    @Test(arguments: [Configuration.Execution.fused, .split])
    func stopWithinReturnsThoughApplyDoesNot(execution: Configuration.Execution) async throws {
        let cluster = TestCluster(members: 1)
        cluster.configuration.execution = execution
        let replica = try await start(cluster)
        var client = try replica.client()
        let reply = Task { try await replica.submit(Misbehaving.command(.block)) }
        try await eventually { replica.status.reason?.contains("has not returned") == true }
        try client.submit(Misbehaving.command(.add).span.bytes, tag: 1)
        await replica.stop(within: .milliseconds(10))
        #expect(await #expect(throws: TriremeError.self) { try await reply.value }?.code == .outcomeUnknown)
        var unknown: [UInt64] = []
        client.collectAll { tag, outcome in if case .unknown = outcome { unknown.append(tag) } }
        #expect(unknown == [1])
        for await status in replica.statusChanges { #expect(status.reason == "it has ended") }
        #expect(await #expect(throws: TriremeError.self) { try await replica.snapshot() }?.code == .stopped)
        replica.stop()
        switches.isBlocking.store(false, ordering: .relaxed)
        // Once it has returned, the directory is free.
        _ = try await start(cluster, format: false).submit(Misbehaving.command(.add))
    }

    @Test(arguments: [Configuration.Execution.fused, .split], [0, 3])
    func aSnapshotThatThrowsFailsTheBackupAlone(execution: Configuration.Execution, piece: Int) async throws {
        for durability in Configuration.Durability.allCases {
            let cluster = TestCluster(members: 1, durability: durability)
            cluster.configuration.execution = execution
            let replica = try await start(cluster)
            let file = cluster.directory + "/backup"
            switches.failingPiece.store(piece, ordering: .relaxed)
            _ = try await replica.submit(Misbehaving.command(.add, 7))
            try await eventually {
                replica.status.executedSlot == replica.status.decidedSlot && replica.status.executedSlot > 0
            }
            for _ in 0..<2 {
                let error = await #expect(throws: TriremeError.self) { try await replica.backup(to: file) }
                #expect(error?.code == .stateMachine && error?.message.hasSuffix("no ink") == true)
            }
            #expect(!FileManager.default.fileExists(atPath: file))
            _ = try await replica.submit(Misbehaving.command(.add, 1))
            switches.failingPiece.store(-1, ordering: .relaxed)
            #expect(try await replica.backup(to: file).summary.digest == 8)
            replica.stop()
            #expect(switches.endedSnapshots.exchange(0, ordering: .relaxed) >= 3)
        }
        let warnings = lines.containing("no ink; the replica tries again")
        #expect(lines.counts(every: .seconds(60), replicas: 2).contains(warnings.count))
    }

    @Test func nobodyCountsOnAMemberThatVotesAndExecutesNothing() async throws {
        let cluster = TestCluster(members: 3)
        cluster.configuration.execution = .split
        cluster.configuration.refuseAfterMilliseconds = 2_000
        let others = Misbehaving.Switches()
        others.isBlocking.store(false, ordering: .relaxed)
        for id in 0..<3 { try await cluster.start(id, format: true, Misbehaving(id == 0 ? switches : others)) }
        defer { switches.isBlocking.store(false, ordering: .relaxed) }
        let (stuck, healthy) = (cluster.replicas[0]!, cluster.replicas[1]!)
        while (try? await healthy.submit(Misbehaving.command(.block))) == nil {}
        for _ in 0..<12 { _ = try? await healthy.submit(Misbehaving.command(.add)) }
        while try await healthy.isOkToStop(2) { try Task.checkCancellation() }
        #expect(healthy.members[0].isHeard && !healthy.members[0].isVoting && !stuck.status.isReady)
        switches.isBlocking.store(false, ordering: .relaxed)
        while try await !healthy.isOkToStop(2) { try Task.checkCancellation() }
    }

    @Test func aFailedSnapshotIsTriedAgainThoughTheLogIsNearlyEmpty() async throws {
        let cluster = TestCluster(members: 1)
        let replica = try await start(cluster)
        _ = try await replica.submit(Misbehaving.command(.add))
        try await eventually { replica.status.executedSlot > 0 }
        switches.failingPiece.store(0, ordering: .relaxed)
        await #expect(throws: TriremeError.self) { try await replica.snapshot() }
        switches.failingPiece.store(-1, ordering: .relaxed)
        try await eventually { !lines.containing("after the one before had failed").isEmpty }
    }

    @Test func aRestoreThatIsStuckAtTheStartIsLogged() async throws {
        let cluster = TestCluster(members: 1)
        let first = try await start(cluster)
        _ = try await first.submit(Misbehaving.command(.add))
        try await first.snapshot()
        first.stop()
        switches.blocksRestore.store(true, ordering: .relaxed)
        let watcher = Task {
            defer { switches.blocksRestore.store(false, ordering: .relaxed) }
            try await eventually { !lines.containing("has not returned from restore").isEmpty }
        }
        defer { watcher.cancel() }
        _ = try await start(cluster, format: false)
        try await watcher.value
    }

    @Test func aFullLogRefusesCommandsUntilASnapshotSucceeds() async throws {
        let cluster = TestCluster(members: 1)
        cluster.configuration.segments = 4
        cluster.configuration.refuseAfterMilliseconds = 500
        switches.failingPiece.store(1, ordering: .relaxed)
        let replica = try await start(cluster)
        let command = Misbehaving.command(.add) + [UInt8](repeating: 0, count: 16_000)
        while true {
            do { _ = try await replica.submit(command) } catch {
                // A slow disk may cause a refusal before the log is full.
                let isFull = (try? await replica.submit(command, timeout: .seconds(1))) == nil
                if isFull, replica.status.reason?.contains("its state machine's snapshot throws") == true { break }
                try await Task.sleep(for: .milliseconds(10))
            }
        }
        switches.failingPiece.store(-1, ordering: .relaxed)
        try await eventually { (try? await replica.submit(command)) != nil }
        #expect(replica.failure == nil)
    }
}
