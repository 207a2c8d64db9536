// What an embedder sees when its state machine is not deterministic, or its restore loses something.
import Foundation
import Logging
import Synchronization
import Testing
import Trireme

/// Sums the first bytes of its commands.
private struct Sum: StateMachine {
    /// What it adds for the command 0, which should be the same at all replicas.
    var whim: UInt64 = 0
    var forgets = false
    /// What it emits for the command 9.
    var events: [UInt8] = []
    var digest: UInt64 = 0

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        var commands = batch.commands
        while let command = commands.next() {
            let amount = UInt64(command.load(UInt8.self, at: 0))
            digest += amount == 0 ? whim : amount
            for event in events where amount == 9 {
                let bytes = [event]
                replies.emit(bytes.span.bytes, of: 0, in: batch)
            }
            replies.append(digest)
            replies.finish()
        }
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        queries.forEach(replies: &replies) { _, reply in reply.append(digest) }
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(digest) }
    mutating func restore(from reader: inout SnapshotReader) throws {
        let total = try reader.read(UInt64.self)
        digest = forgets ? 0 : total
    }
}

/// Memory that changes while no command comes.
private final class Cell: StateMachine, Sendable {
    let value: Atomic<UInt64> = Atomic(0)
    var digest: UInt64 { value.load(ordering: .relaxed) }

    func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        batch.forEach(replies: &replies) { _, _ in }
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(digest) }
    func restore(from reader: inout SnapshotReader) throws { value.store(try reader.read(), ordering: .relaxed) }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct DivergenceTests {
    private func add(_ amount: UInt8, at replica: Replica) async throws -> UInt64 {
        try await replica.submit([amount]).withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
    }
    private func status(of replica: Replica, where fits: (ReplicaStatus) -> Bool) async throws -> ReplicaStatus {
        try await eventually { fits(replica.status) }
        return replica.status
    }
    private func refusal(_ body: () async throws -> Void) async -> String {
        do { try await body() } catch { return "\(error)" }
        return ""
    }
    /// Starts the members, and has the last one's state differ.
    private func diverge(_ cluster: TestCluster) async throws -> [Replica] {
        let count = cluster.configuration.members.count
        for id in 0..<count {
            try await cluster.start(id, format: true, Sum(whim: id == count - 1 ? 100 : 0, events: [4]))
        }
        let replicas = (0..<count).map { cluster.replicas[$0]! }
        _ = try await add(5, at: replicas[0])
        _ = try await add(0, at: replicas[0])
        _ = try await status(of: replicas[0]) { $0.members[count - 1].divergence != nil }
        return replicas
    }

    @Test(arguments: [Configuration.Durability.disk, .memory])
    func theSettingMakesADifferenceOnlyAnAlarm(durability: Configuration.Durability) async throws {
        let cluster = TestCluster(durability: durability)
        cluster.configuration.onDivergence = .alarm
        let replicas = try await diverge(cluster)
        let found = try await status(of: replicas[2]) { $0.divergence != nil }
        #expect(found.divergence?.firstUnequalSlot == found.executedSlot && replicas[0].status.divergence == nil)
        #expect(try await add(1, at: replicas[2]) == 106)
        try await eventually { await !refusal { try await replicas[0].resync() }.contains("no majority") }
        let file = cluster.directory + "/backup"
        #expect(await refusal { try await replicas[2].backup(to: file) }.contains("another member"))
        #expect(try await replicas[2].backup(to: file, allowStale: true).dispute != nil)
        #expect(await refusal { try await replicas[0].resync() }.contains("resync replica 2 instead"))
        #expect(await refusal { try await replicas[0].resync(from: 2) }.contains("resync that replica instead"))
        try await replicas[2].resync()
        #expect(try await add(1, at: replicas[2]) == 7)
        _ = try await status(of: replicas[0]) { $0.members[2].divergence == nil }
        #expect(await refusal { try await replicas[2].resync() }.contains("nothing was changed"))
    }

    @Test(arguments: [Configuration.Execution.fused, .split])
    func anOutvotedReplicaRefusesAndTakesTheMajoritysState(execution: Configuration.Execution) async throws {
        let cluster = TestCluster()
        cluster.configuration.execution = execution
        for id in 0..<3 { try await cluster.start(id, format: true, Sum(whim: id == 2 ? 100 : 0)) }
        let replicas = (0..<3).map { cluster.replicas[$0]! }
        for amount in [5, 0] as [UInt8] { _ = try await add(amount, at: replicas[0]) }
        try await eventually { replicas[2].host.board.report.resyncs.done == 1 }
        try await expectRefusals(at: replicas[2], in: cluster)
        #expect(try await add(1, at: replicas[1]) == 6)
        // The operator's word ends the probation.
        try await replicas[2].resync()
        _ = try await status(of: replicas[2]) { $0.isReady }
        #expect(try await add(1, at: replicas[2]) == 7)
    }

    private func expectRefusals(at replica: Replica, in cluster: TestCluster) async throws {
        _ = try await status(of: replica) { $0.reason?.contains("may be wrong") == true }
        #expect(await refusal { _ = try await add(1, at: replica) }.contains("may be wrong"))
        #expect(await refusal { _ = try await replica.read([1], .local) }.contains("may be wrong"))
        #expect(await refusal { try await replica.backup(to: cluster.directory + "/b") }.contains("another member"))
        #expect(await refusal { for try await _ in replica.events(after: nil) {} }.contains("events may differ"))
    }

    @Test func anOutvotedStateFoundsNoClusterUnnoticed() async throws {
        let cluster = TestCluster()
        cluster.configuration.onDivergence = .alarm
        let odd = try await diverge(cluster)[2]
        _ = try await status(of: odd) { $0.divergence != nil }
        // A replica may execute a slot before its own disk has it. The superblock that names this snapshot also has the verdict.
        try await odd.snapshot()
        for id in 0..<3 { cluster.stop(id) }
        let file = cluster.directory + "/b"
        let written = try await Replica.recover(
            cluster.configuration, dataDirectory: cluster.directory + "/2", stateMachine: Sum(), to: file
        ) { !$0.hasDiverged }
        #expect(written == nil)
        cluster.configuration.onDivergence = .refuse
        try await cluster.start(2, Sum())
        #expect(await refusal { try await cluster.replicas[2]!.backup(to: file) }.contains("another member"))
    }

    @Test func ofTwoMembersTheOperatorNamesTheRightOne() async throws {
        let cluster = TestCluster(members: 2)
        cluster.configuration.allowSingleCopy = true
        let replicas = try await diverge(cluster)
        #expect(try await status(of: replicas[1]) { $0.members[0].divergence != nil }.divergence == nil)
        for replica in replicas { try await expectRefusals(at: replica, in: cluster) }
        #expect(await refusal { try await replicas[1].resync() }.contains("no majority"))
        #expect(await refusal { try await replicas[1].resync(from: 7) }.contains("7 is not one of the other members"))
        try await replicas[1].resync(from: 0)
        for replica in replicas { _ = try await status(of: replica) { $0.isReady } }
        #expect(try await add(1, at: replicas[1]) == 6)
        #expect(try await add(1, at: replicas[0]) == 7)
    }

    @Test func aDoubtOutlastsARestart() async throws {
        let cluster = TestCluster(members: 2)
        cluster.configuration.allowSingleCopy = true
        _ = try await status(of: diverge(cluster)[1]) { $0.reason?.contains("may be wrong") == true }
        // Its superblock follows the doubt.
        try await cluster.replicas[1]!.snapshot()
        for id in 0..<2 { cluster.stop(id) }
        try await cluster.start(1, Sum(whim: 100))
        #expect(await refusal { _ = try await cluster.replicas[1]!.read([0], .local) }.contains("may be wrong"))
        try await cluster.start(0, Sum())
        try await eventually { (try? await cluster.replicas[1]!.resync(from: 0)) != nil }
        for id in 0..<2 { _ = try await status(of: cluster.replicas[id]!) { $0.isReady } }
        #expect(try await add(1, at: cluster.replicas[1]!) == 6)
    }

    @Test func anAcceptedReplayServesOnlyOnceAMajorityAgrees() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true, Sum(whim: 1)) }
        for id in 0..<3 { _ = try await add(0, at: cluster.replicas[id]!) }
        for id in 0..<3 { cluster.stop(id) }
        cluster.configuration.acceptsReplayThroughSlot = 1_000
        try await cluster.start(2, Sum(whim: 2))
        #expect(await refusal { _ = try await cluster.replicas[2]!.read([0], .local) }.contains("may be wrong"))
        try await cluster.start(1, Sum(whim: 2))
        _ = try await status(of: cluster.replicas[2]!) { $0.isReady }
        #expect(try await add(0, at: cluster.replicas[2]!) == 8)
    }

    @Test func aBackupWaitsForTheNextComparison() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true, Sum(whim: UInt64(id))) }
        _ = try await add(0, at: cluster.replicas[2]!)
        let reason = await refusal { try await cluster.replicas[2]!.backup(to: cluster.directory + "/b") }
        #expect(reason.contains("may be wrong"))
    }

    @Test(arguments: [Configuration.Durability.disk, .memory])
    func aBackupFindsAStateThatHasChangedWhileIdle(durability: Configuration.Durability) async throws {
        let (cluster, cells): (TestCluster, [Cell]) = (TestCluster(durability: durability), [Cell(), Cell(), Cell()])
        for id in 0..<3 { try await cluster.start(id, format: true, cells[id]) }
        let replica: Replica = try #require(cluster.replicas[2])
        _ = try await replica.submit([1])
        try await eventually {
            let report = replica.host.board.report
            return replica.host.isResting && report.members[2].stateWithoutEvents.lastEqualSlot == report.executedSlot
        }
        cells[2].value.store(7, ordering: .relaxed)
        #expect(await refusal { try await replica.backup(to: cluster.directory + "/b") }.contains("may be wrong"))
        try await eventually { cells[2].digest == 0 }
    }

    @Test func theCommandsBackupWaitsForTheNextComparisonToo() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true, Sum(whim: UInt64(id))) }
        let control = ReplicaControl(
            cluster.replicas[2]!.host, directory: cluster.directory, logger: Logger(label: "test"), lead: nil)
        func ask(_ request: String) async throws -> String {
            guard case .line(let line) = try await control.answer(request, from: "test") else { return "" }
            return line
        }
        let slot = try await cluster.replicas[2]!.submitWithPosition([0]).position.slot
        try await eventually { cluster.replicas[2]!.status.executedSlot >= slot }
        let ticket = try await ask("comparison")
        let reason = await refusal {
            while try await ask("compared \(ticket)") == "no" { try await Task.sleep(for: .milliseconds(5)) }
        }
        #expect(reason.contains("may be wrong"))
    }

    @Test func aRestartThatCorrectsADoubtedStateIsNotRefused() async throws {
        let cluster = TestCluster(members: 2)
        cluster.configuration.allowSingleCopy = true
        _ = try await status(of: diverge(cluster)[1]) { $0.reason?.contains("may be wrong") == true }
        cluster.stop(1)
        try await cluster.start(1, Sum())
        for id in 0..<2 { _ = try await status(of: cluster.replicas[id]!) { $0.isReady } }
        #expect(try await add(1, at: cluster.replicas[1]!) == 6)
    }

    @Test func aRestartThatCorrectsAnOutvotedStateServesItsFeedAgain() async throws {
        let cluster = TestCluster()
        cluster.configuration.onDivergence = .alarm
        _ = try await status(of: diverge(cluster)[2]) { $0.divergence != nil }
        cluster.stop(2)
        cluster.configuration.onDivergence = .refuse
        try await cluster.start(2, Sum(events: [4]))
        _ = try await status(of: cluster.replicas[2]!) { $0.isReady }
        _ = try await add(9, at: cluster.replicas[2]!)
        #expect(try await cluster.replicas[2]!.events(after: nil).take(1).map(\.value) == [[4]])
    }

    @Test func aLossyRestoreIsRefusedUnlessTheSettingAcceptsIt() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true, Sum())
        _ = try await add(9, at: cluster.replicas[0]!)
        try await cluster.replicas[0]!.backup(to: cluster.directory + "/b")
        cluster.stop(0)
        let refused = await refusal { try await cluster.start(0, Sum(forgets: true)) }
        #expect(
            refused.contains("digest is 0 after") && refused.contains("was 9")
                && refused.contains("acceptsLossyRestore"))
        try await cluster.start(0, Sum())
        cluster.stop(0)
        cluster.configuration.acceptsLossyRestore = true
        try await cluster.start(0, Sum(forgets: true))
        #expect(try await add(1, at: cluster.replicas[0]!) == 1)
    }

    @Test func aFetchedSnapshotIsCheckedToo() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true, Sum(whim: id == 2 ? 100 : 0, forgets: id == 2)) }
        for amount in [5, 0] as [UInt8] { _ = try await add(amount, at: cluster.replicas[0]!) }
        try await eventually { cluster.replicas[2]!.failure?.contains("digest is 0 after") == true }
    }

    @Test(arguments: [Configuration.Execution.fused, .split]) func eventsInAnotherOrderRaiseTheAlarm(
        execution: Configuration.Execution
    ) async throws {
        let cluster = TestCluster()
        cluster.configuration.execution = execution
        for id in 0..<3 { try await cluster.start(id, format: true, Sum(events: id == 2 ? [2, 1] : [1, 2])) }
        let first = cluster.replicas[0]!
        _ = try await add(9, at: first)
        let found = try await status(of: first) { $0.members[2].divergence != nil }
        #expect(found.members[1].divergence == nil && found.divergence == nil)
        #expect(
            try await first.backup(to: cluster.directory + "/backup").dispute?.contains(
                "events of this replica and member 2") == true)
        _ = try await status(of: cluster.replicas[2]!) { $0.members[0].divergence != nil }
        #expect(
            await refusal { for try await _ in cluster.replicas[2]!.events(after: nil) {} }.contains(
                "events may differ"))
        #expect(try await first.events(after: nil).take(2).map(\.value) == [[1], [2]])
        #expect(await refusal { try await cluster.replicas[2]!.resync() }.contains("only the events differ"))
        try await cluster.replicas[2]!.resync(from: 0)
        _ = try await status(of: first) { $0.members[2].divergence == nil }
    }

    @Test func aCopyOutvotesNobodyAfterAllHaveRestarted() async throws {
        let cluster = TestCluster()
        func start(format: Bool) async throws {
            for id in 0..<3 { try await cluster.start(id, format: format, Sum(whim: UInt64(id))) }
        }
        try await start(format: true)
        _ = try await add(0, at: cluster.replicas[0]!)
        _ = try await status(of: cluster.replicas[2]!) { $0.members[1].divergence != nil }
        try await cluster.replicas[2]!.resync(from: 1)
        // Its log may not have the last decision yet. It would then fetch the others' snapshot, and differ no more.
        try await cluster.replicas[0]!.snapshot()
        for id in 0..<3 { cluster.stop(id) }
        try await start(format: false)
        let found = try await status(of: cluster.replicas[0]!) { $0.members[1...].allSatisfy { $0.divergence != nil } }
        #expect(found.divergence == nil)
        #expect(await refusal { try await cluster.replicas[0]!.resync() }.contains("no majority"))
    }
}
