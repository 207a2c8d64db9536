// Arguments out of their range, as a mistake in a service's code passes them: a sentence, never a trap.
import Foundation
import Testing
import Trireme

@Suite(.serialized) struct ArgumentTests {
    private func refusal(_ body: () async throws -> Void) async -> TriremeError? {
        do { try await body() } catch { return error as? TriremeError }
        return nil
    }

    @Test func aReplicaNamesTheArgumentThatItRefuses() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        for id in [-1, 1, 256, Int.min, Int.max] {
            let error = await refusal {
                _ = try await Replica(
                    cluster.configuration, id: id, dataDirectory: cluster.directory, format: true,
                    stateMachine: Ledger())
            }
            #expect(error?.code == .invalidConfiguration && error?.message.hasPrefix("id is \(id);") == true)
        }
        let (logger, lines) = Journal.make()
        let replica = try await Replica(
            cluster.configuration, id: 0, dataDirectory: cluster.directory, format: true, stateMachine: Ledger(),
            logger: logger)
        for outstanding in [0, -1, 1 << 24 + 1, Int.min, Int.max] {
            let error = await refusal { _ = try replica.client(outstanding: outstanding) }
            #expect(
                error?.code == .invalidArgument && error?.message.hasPrefix("outstanding is \(outstanding);") == true)
        }
        for copies in [-1, 1, Int.min, Int.max] {
            let error = await refusal { _ = try await replica.submit([], durability: .quorumPlus(copies)) }
            #expect(error?.code == .unattainableDurability)
            #expect(error?.message.hasPrefix("durability is quorumPlus(\(copies));") == true)
        }
        for member in [-1, 1, 256, Int.min, Int.max] { replica.handOver(to: member) }
        try await eventually { lines.texts.withLock { $0.count { $0.hasPrefix("warning: handOver(to: ") } } == 5 }
        var client = try replica.client()
        #expect(client.poll(limit: -1) { _, _ in } == 0)
        #expect(try await replica.submit([], timeout: .seconds(Int64.max)) == [])
        await replica.stop(within: .seconds(Int64.min))
    }

    @Test(arguments: [Int.min, Int.min + 1, -1, 0, 1, 1 << 32, Int.max - 1, Int.max])
    func noNumberInAConfigurationTraps(_ number: Int) {
        let good = TestCluster().configuration
        let numbers: [WritableKeyPath<Configuration, Int>] = [
            \.announcedMembers, \.segmentMebibytes, \.segments, \.batchBytes, \.sealAfterMicroseconds,
            \.refuseAfterMilliseconds, \.catchUpPercent, \.members[1].id,
        ]
        for path in numbers {
            var changed = good
            changed[keyPath: path] = number
            try? changed.validate()
        }
        var changed = good
        changed.windowBatches = number
        changed.mtu = number
        #expect(throws: TriremeError.self) { try changed.validate() }
        let defaults = Configuration.defaultQuorums(members: number)
        let systems: [Configuration.QuorumSystem] = [
            .sizes(defaults), .init(phase1: number, classic: 2, fast: 3),
            .init(phase1: 2, classic: number, fast: number),
            .grid(rows: number, columns: number), .grid(rows: 1, columns: number), .groups(number, of: number),
            .groups(1, of: 3, ofEach: number), .groups([[number]], ofEach: 1),
            .weighted([number, number, number], phase1: number, classic: number, fast: number),
            .rules(phase1: nil, classic: .atLeast(number, of: [0, 1, number]), fast: nil),
            .rules(
                phase1: .weight(number, of: [1, number]), classic: .some(number, of: [.atLeast(2, of: [0, 1])]),
                fast: nil),
        ]
        for system in systems {
            changed = good
            changed.quorums = system
            try? changed.validate()
            #expect(!system.description.isEmpty)
        }
    }
}
