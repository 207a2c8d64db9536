// What a service learns of its replica: whether it is ready, who orders, who is heard.
import Foundation
import Synchronization
import Testing
import Trireme
import TriremeExecution
import TriremeReports
import TriremeRuntime

@Suite(.serialized) struct StatusTests {
    /// The first status that fits, or nil when the replica ends before.
    private func first(
        _ replica: Replica, where fits: @escaping @Sendable (ReplicaStatus) -> Bool
    ) async -> ReplicaStatus? {
        for await status in replica.statusChanges where fits(status) { return status }
        return nil
    }

    @Test func aLostQuorumIsSeenAndItsReturn() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true) }
        let replica = cluster.replicas[0]!
        let ready = try #require(await first(replica) { $0.isReady && $0.members.allSatisfy(\.isHeard) })
        #expect(ready.reason == nil && ready.sequencer != nil && ready.members.map(\.id) == [0, 1, 2])
        for id in 1..<3 { cluster.stop(id) }
        let lost = try #require(await first(replica) { !$0.isReady && $0.members.filter(\.isHeard).count == 1 })
        #expect(lost.members[0].isHeard && lost.reason?.isEmpty == false)
        try await cluster.start(1)
        #expect(await first(replica) { $0.isReady } != nil)
        #expect(replica.status.members[1].isHeard)
    }

    @Test func changesEndWithTheReplica() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true)
        let replica = cluster.replicas[0]!
        _ = await first(replica) { $0.isReady }
        async let last = Task { () -> ReplicaStatus? in
            var last: ReplicaStatus?
            for await status in replica.statusChanges { last = status }
            return last
        }.value
        cluster.stop(0)
        #expect(await last?.isReady == false)
        #expect(await first(replica) { $0.isReady } == nil, "also for whoever asks later")
    }

    /// A counter whose state takes a third of a second to take back.
    private struct Slow: StateMachine {
        /// A restore waits for it, since a busy machine may take long until it asks whether the start goes on.
        var gate: DispatchSemaphore?
        var count: UInt64 = 0
        var digest: UInt64 { count }
        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            var commands = batch.commands
            while commands.next() != nil {
                count += 1
                replies.append(count)
                replies.finish()
            }
        }
        func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(count) }
        mutating func restore(from reader: inout SnapshotReader) throws {
            count = try reader.read()
            guard let gate else { return }
            _ = gate.wait(timeout: .now() + 60)
            usleep(300_000)
        }
    }

    @Test func aStartThatWaitsForItsPortCanBeGivenUp() async throws {
        let (first, second) = (TestCluster(members: 1), TestCluster(members: 1))
        try await first.start(0, format: true)
        var configuration = second.configuration
        configuration.group = first.configuration.group
        let error = #expect(throws: TriremeError.self) {
            _ = try ReplicaHost.start(
                ReplicaStart(
                    configuration, id: 0, dataDirectory: second.directory, format: true,
                    machine: StateMachines(Ledger())), goesOn: { _ in false })
        }
        #expect(error?.code == .stopped, "\(String(describing: error))")
    }

    @Test func aStartCanBeGivenUpAndRepeated() async throws {
        let cluster = TestCluster(members: 1)
        try FileManager.default.createDirectory(atPath: cluster.directory, withIntermediateDirectories: true)
        let path = cluster.directory + "/0"
        let command = [UInt8](repeating: 7, count: 10_000)
        var replica: Replica? = try await Replica(
            cluster.configuration, id: 0, dataDirectory: path, format: true, stateMachine: Slow())
        for _ in 0..<500 { _ = try await replica!.submit(command) }
        try await replica!.snapshot()
        replica!.stop()
        replica = nil
        let asked = Mutex(0)
        let gate = DispatchSemaphore(value: 0)
        let error = #expect(throws: TriremeError.self) {
            _ = try ReplicaHost.start(
                ReplicaStart(
                    cluster.configuration, id: 0, dataDirectory: path, format: false,
                    machine: StateMachines(Slow(gate: gate))),
                goesOn: { _ in
                    asked.withLock { $0 += 1 }
                    gate.signal()
                    return false
                })
        }
        #expect(error?.code == .stopped && asked.withLock { $0 } == 1)
        let reader = try CountersReader(path: path + "/counters")
        #expect(ReplicaReport(reader.entries, isLive: true)?.readiness == .starting)
        replica = try await Replica(cluster.configuration, id: 0, dataDirectory: path, stateMachine: Slow())
        let reply = try await replica!.submit(command)
        #expect(reply.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) } == 501)
        replica!.stop()
    }
}
