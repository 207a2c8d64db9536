// What wakes a reactor up, and what does not.
import Testing
import Trireme
import TriremeReports
import TriremeRuntime

@Suite(.serialized, .timeLimit(.minutes(5))) struct ReactorSleepTests {
    /// The system call that sleeps also sends, and returns as soon as that is done. The reactor then sleeps on, without a turn.
    ///
    /// `make threads-test` leaves this suite out: threads send before the reactor sleeps.
    @Test func whatAReplicaSendsCostsItNoTurn() async throws {
        let cluster = TestCluster(durability: .memory)
        for id in 0..<3 { try await cluster.start(id, format: true) }
        let counters = try CountersReader(path: cluster.directory + "/0/counters")
        func count(_ name: String) -> UInt64 { counters.entries.first { $0.name == name }?.value ?? 0 }
        let replica: Replica = try #require(cluster.replicas[0])
        try await eventually {
            // The test counts heartbeats, and a cluster at rest sends few. A command now and then keeps it awake.
            _ = try await replica.submit([1])
            try await Task.sleep(for: .milliseconds(500))
            return count("waits") > count("turns") + 50
        }
    }

    /// Nothing wakes a reactor that polls: it has to see datagrams and commands by itself.
    @Test func aReactorThatPollsAnswersWithoutSleeping() async throws {
        let cluster = TestCluster(durability: .memory, pollMicroseconds: 1_000_000)
        for id in 0..<3 { try await cluster.start(id, format: true) }
        let counters = try CountersReader(path: cluster.directory + "/0/counters")
        func count(_ name: String) -> UInt64 { counters.entries.first { $0.name == name }?.value ?? 0 }
        let replica = try #require(cluster.replicas[0])
        let before = count("waits")
        while count("ownCommands") < 20 { _ = try await replica.submit([1]) }
        #expect(count("waits") - before < 5)
    }

    @Test(arguments: [-1, 1_000_001]) func aPollOutOfRangeIsRefused(microseconds: Int) {
        let error = #expect(throws: TriremeError.self) {
            try TestCluster(pollMicroseconds: microseconds).configuration.validate()
        }
        #expect(error?.description.contains("pollMicroseconds is \(microseconds)") == true)
    }
}
