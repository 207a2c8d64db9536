// Positions that no entry of this cluster has had.
import Testing
import Trireme

@Suite(.serialized, .timeLimit(.minutes(5))) struct WrongPositionTests {
    @Test func aPositionThatTheOrderHasNotReachedIsRefused() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true)
        let replica = cluster.replicas[0]!
        let hold = try await replica.hold("billing", after: nil, atMostBytes: 1_000)
        let future = FeedPosition(CommandPosition(cluster: cluster.configuration.clusterID, slot: 999_999, index: 0))
        let errors = [
            await #expect(throws: TriremeError.self) {
                try await replica.hold("other", after: future, atMostBytes: 1_000)
            },
            await #expect(throws: TriremeError.self) { try await hold.advance(to: future) },
            await #expect(throws: TriremeError.self) { for try await _ in replica.events(after: future) {} },
        ]
        #expect(errors.allSatisfy { $0?.code == .wrongCluster && $0?.message.contains("has ordered") == true })
        #expect(try await replica.holds().map(\.position) == [hold.position])
    }

    @Test func storedTextThatIsNoPositionThrows() throws {
        let command = CommandPosition(cluster: .random(), slot: 2, index: 0)
        #expect(try FeedPosition(stored: FeedPosition(command).description) == FeedPosition(command))
        for text in ["", command.description] { #expect(throws: TriremeError.self) { try FeedPosition(stored: text) } }
    }
}
