// A program that executes the log in another way is refused, and changes nothing that clients have seen.
import Foundation
import Testing
import Trireme

/// Its code depends on a type, since a setting in a property would be part of the state.
private protocol Terms: SendableMetatype {
    static var fee: Int { get }
    static var announces: Bool { get }
    static var version: Int { get }
}
extension Terms {
    static var fee: Int { 0 }
    static var announces: Bool { true }
    static var version: Int { 1 }
}
private enum Free: Terms {}
private enum Fee: Terms { static var fee: Int { 1 } }
private enum Silent: Terms { static var announces: Bool { false } }
private enum UnguardedFee: Terms {
    static var fee: Int { 1 }
    static var version: Int { 2 }
}

private struct Deposits<Rules: Terms>: ReplicatedService, Sendable {
    typealias Event = Int
    var balance = 0
    static var newestVersion: Int { Rules.version }

    mutating func execute(_ amount: Int, in context: inout Context) -> Int {
        balance += amount - Rules.fee
        if Rules.announces { context.emit(balance) }
        return balance
    }
    func answer(_: Int) -> Int { balance }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct ReplayProofTests {
    private func deposit(in cluster: TestCluster) async throws -> ServiceReplica<Deposits<Free>> {
        let replica = try await cluster.found(Deposits<Free>())[0]
        for _ in 0..<10 { try await replica.submit(100) }
        return replica
    }

    @Test(arguments: [Configuration.Execution.fused, .split])
    func anotherResultEndsTheReplicaBeforeItGivesAnything(execution: Configuration.Execution) async throws {
        let cluster = TestCluster(members: 1)
        // That setting excuses only a replay that has really lost commands.
        (cluster.configuration.execution, cluster.configuration.skipsLostCommands) = (execution, execution == .split)
        _ = try await deposit(in: cluster)
        let reason = try await reasonOfEnd {
            let changed = try await cluster.restart(0, as: Deposits<UnguardedFee>())
            async let event = try? changed.events(after: nil).take(1)
            #expect((try? await changed.query(0, .local)) == nil)
            #expect(await (event ?? []).isEmpty)
            return changed
        }
        #expect(reason.contains("gives another state than clients saw"))
        #expect(try await reasonOfEnd { try await cluster.restart(0, as: Deposits<Silent>()) }.contains("other events"))

        let former = try await cluster.restart(0, as: Deposits<Free>())
        #expect(try await former.events(after: nil).take(10).last?.value == 1_000)
        #expect(try await former.query(0) == 1_000)
    }

    @Test func anotherInitialStateOfARawMachineIsRefused() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true, RawLayerExamples.Sum())
        _ = try await cluster.replicas[0]!.submit([1, 0, 0, 0, 0, 0, 0, 0])
        cluster.stop(0)
        let error = await thrown { try await cluster.start(0, RawLayerExamples.Sum(total: 5)) }
        try await eventually {
            (error?.message ?? cluster.replicas[0]?.failure)?.contains("initial state has changed") == true
        }
    }

    @Test func theOperatorAcceptsOneReplayAndNoLaterOne() async throws {
        let cluster = TestCluster(members: 1)
        _ = try await deposit(in: cluster)
        let reason = try await reasonOfEnd { try await cluster.restart(0, as: Deposits<Fee>()) }
        let advice = try #require(reason.firstMatch(of: /acceptsReplayThroughSlot set to (\d+)/))
        cluster.configuration.acceptsReplayThroughSlot = Int(advice.1)
        #expect(try await cluster.restart(0, as: Deposits<Fee>()).submit(100) == 1_089)
        #expect(try await cluster.restart(0, as: Deposits<Fee>()).query(0) == 1_089)
        #expect(try await reasonOfEnd { try await cluster.restart(0, as: Deposits<Free>()) }.contains("another state"))
    }

    @Test func aFixNeedsNoVersionAfterAGracefulStop() async throws {
        let cluster = TestCluster(members: 1)
        let replica = try await deposit(in: cluster)
        await replica.stop(within: .seconds(60))
        #expect(try await cluster.restart(0, as: Deposits<Fee>()).submit(100) == 1_099)
    }

    @Test func aRecoveryProvesItsReplayToo() async throws {
        let cluster = TestCluster(members: 1)
        _ = try await deposit(in: cluster)
        cluster.stop(0)
        let error = await thrown {
            try await Replica.recover(
                cluster.configuration, dataDirectory: cluster.directory + "/0",
                stateMachine: ServiceMachine(Deposits<Fee>()),
                to: cluster.directory + "/backup"
            ) { _ in true }
        }
        #expect(error?.code == .stateMachine && error?.message.contains("another state") == true)
    }
}
