// A consumer on another host makes, advances and releases its hold.
import Testing
import Trireme
import TriremeClient

@Suite(.timeLimit(.minutes(5))) struct RemoteHoldTests {
    @Test func aHoldOnlyAdvancesAndOutlivesItsReplica() async throws {
        let cluster = try await TestCluster(durability: .memory).listen()
        var settings = cluster.settings
        settings.addresses = (0..<3).map { cluster.listeners[$0]!.address }
        let (hold, other) = (try RemoteHold("billing", atMostBytes: 1 << 20, settings), cluster.replicas[2]!)
        try await hold.keep(after: nil)
        #expect(try await other.holds().map(\.name) == ["billing"])
        let position = FeedPosition(try await other.submitWithPosition([1]).position)
        cluster.listeners[0]?.stop()
        try await hold.keep(after: position)
        try await hold.keep(after: nil)
        #expect(try await other.holds().map(\.position) == [position])
        let large = try RemoteHold("large", atMostBytes: .max, settings)
        #expect(await #expect(throws: TriremeError.self) { try await large.keep(after: nil) }?.code == .invalidArgument)
        for _ in 0..<2 { try await hold.release() }
        #expect(try await other.holds().isEmpty)
    }
}
