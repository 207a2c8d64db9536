// The kit with typed services. The first two tests stand in docs/coding/test-kit.md.
import Testing
import Trireme
import TriremeTesting

struct ServiceKitTests {
    @Test func theBankSurvivesFaults() throws {
        try simulate(Bank.init, seeds: 1...100) { cluster in
            cluster.invariant("no balance is negative") { $0.balances.values.allSatisfy { $0 >= 0 } }
            let session = try cluster.openSession()
            var reserved = 0
            for _ in 0..<10 {
                try session.submit(.deposit(account: 1, amount: 10))
                let amount = Int.random(in: 1...20, using: &cluster.random)
                if try session.submit(.reserve(account: 1, amount: amount)) { reserved += 1 }
            }
            try cluster.kill(.sequencer)
            try cluster.advance(by: .seconds(61))
            try #require(try cluster.query(1) == 100)
            try #require(cluster.events.count == reserved)
        }
    }

    @Test func theBankIsDeterministic() throws {
        try checkDeterminism(
            Bank.init,
            steps: [
                .command(.deposit(account: 1, amount: 10), session: 7), .command(.reserve(account: 1, amount: 3)),
                .wait(.seconds(60)), .endSession(7),
            ])
    }

    @Test func aFailureShowsValues() {
        let commands: [Shelves.Command] = [.put(shelf: 1), .put(shelf: 2), .label("tea")]
        let failure = #expect(throws: DeterminismFailure.self) {
            try checkDeterminism(Shelves.init, commands: commands)
        }
        #expect(failure?.variation == .secondProcess)
        #expect(failure?.description.hasPrefix("step 2, the command label(\"tea\"): the reply is") == true)

        let broken = #expect(throws: SimulationFailure.self) {
            try simulate(Shelves.init, seed: 1) { cluster in
                cluster.invariant("one item at most") { $0.items <= 1 }
                for command in commands { try cluster.submit(command) }
            }
        }
        #expect(broken?.reason.contains("after the command put(shelf: 2) of slot") == true)
    }

    @Test func runsAPartitionedService() throws {
        let commands: [Shelves.Command] = [.put(shelf: 1), .put(shelf: 2), .count, .put(shelf: 1), .count]
        try checkDeterminism({ _ in Shelves() }, partitions: 2, commands: commands, inSecondProcess: false)
        try simulate(Shelves.init, partitions: 2, seeds: 1...5) { cluster in
            try #require(try commands.map { try cluster.submit($0) } == [1, 1, 2, 2, 3])
            try #require(cluster.events == [1, 2, 1])
            try #require(try cluster.inspect(partition: 1) { $0.items } == 2)
            try #require(throws: TriremeError.self) { try cluster.submit(.label("no partition takes this")) }
        }
    }

    @Test func refusesAServiceWithoutAnEncoding() {
        struct Unfit: ReplicatedService {
            var callback: () -> Void = {}
            mutating func execute(_ command: Int, in context: inout Context) -> Int { command }
        }
        let error = #expect(throws: TriremeError.self) { try simulate(Unfit.init) { _ in } }
        #expect(error?.message.contains("callback") == true)
    }
}

private struct Shelves: PartitionedService {
    enum Command {
        case put(shelf: Int)
        case count
        /// Its reply is a `hashValue`.
        case label(String)
    }
    typealias Event = Int
    var items = 0

    static func partition(of command: Command) -> Int? {
        switch command {
        case .put(let shelf): shelf
        case .label("tea"): 0
        case .label, .count: nil
        }
    }
    static func execute(_ command: Command, across partitions: inout ServicePartitions<Shelves>) -> Int? {
        guard case .count = command else { return nil }
        return partitions[0].items + partitions[1].items
    }
    mutating func execute(_ command: Command, in context: inout Context) -> Int {
        if case .label(let text) = command { return text.hashValue }
        if case .put(let shelf) = command {
            items += 1
            context.emit(shelf)
        }
        return items
    }
}
