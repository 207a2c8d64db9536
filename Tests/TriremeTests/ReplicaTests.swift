// Three replicas in one process over loopback multicast, through the public API.
import Foundation
import Synchronization
import Testing
import Trireme

private func command(_ account: UInt64, _ amount: Int64) -> [UInt8] {
    withUnsafeBytes(of: (account.littleEndian, amount.littleEndian)) { Array($0) }
}
private func balance(_ reply: [UInt8]) -> Int64 {
    reply.withUnsafeBytes { $0.count == 8 ? Int64(littleEndian: $0.loadUnaligned(as: Int64.self)) : .min }
}

@Suite(.serialized) struct ReplicaTests {
    @Test func commandsOfAllReplicasAreOrderedAlike() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true) }
        for round in 1...20 {
            for id in 0..<3 {
                let reply = try await cluster.replicas[id]!.submit(command(7, 1))
                #expect(balance(reply) == Int64((round - 1) * 3 + id + 1))
            }
        }
    }

    /// They meet in the inbox. Without a quorum they fill the client's buffers, so that some wait for room.
    @Test(.timeLimit(.minutes(5))) func manyTasksAtOnceGetOneReplyEach() async throws {
        let cluster = TestCluster(durability: .memory)
        cluster.configuration.batchBytes = 4_096
        try await cluster.start(0, format: true)
        let replica = cluster.replicas[0]!
        let balances: [Int64] = try await withThrowingTaskGroup(of: Int64.self) { group in
            for _ in 0..<4_000 { group.addTask { balance(try await replica.submit(command(7, 1))) } }
            for id in 1..<3 { try await cluster.start(id, format: true) }
            return try await group.reduce(into: []) { $0.append($1) }
        }
        #expect(balances.sorted() == Array(1...4_000))
    }

    @Test(.timeLimit(.minutes(5))) func tasksThatAreCancelledOrTimeOutLeaveTheOthersTheirReplies() async throws {
        let cluster = TestCluster(durability: .memory)
        for id in 0..<3 { try await cluster.start(id, format: true) }
        let replica = cluster.replicas[0]!
        let tasks = (0..<3_000).map { number in
            let task = Task {
                balance(
                    try await replica.submit(
                        command(number % 3 == 0 ? 7 : 8, 1), timeout: number % 3 == 1 ? .microseconds(200) : nil))
            }
            if number % 3 == 2 { task.cancel() }
            return task
        }
        var balances: [Int64] = []
        for (number, task) in tasks.enumerated() {
            if number % 3 == 0 { balances.append(try await task.value) } else { _ = await task.result }
        }
        #expect(balances.sorted() == Array(1...1_000))
    }

    /// Without disks nobody keeps a log. The others write their state down for a replica that starts again, and its vote counts again.
    @Test(.timeLimit(.minutes(5))) func aReplicaInMemoryGetsTheStateOfTheOthers() async throws {
        let cluster = TestCluster(durability: .memory)
        for id in 0..<3 { try await cluster.start(id, format: true) }
        // More batches than a replica keeps.
        for round in 1...1_500 { _ = try await cluster.replicas[round % 2]!.submit(command(7, 1)) }
        cluster.stop(2)
        try await cluster.start(2)
        try await eventually { cluster.replicas[2]!.status.role != .observer }
        cluster.stop(0)
        let reply = try await cluster.replicas[2]!.submit(command(7, 1))
        #expect(balance(reply) == 1_501)
    }

    private final class Answers: Sendable { let count = Atomic(0) }

    @Test func whoeverHandsOverAnswersEverythingFirst() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true) }
        for _ in 0..<3 {
            var sequencer: Int?
            while sequencer == nil {
                sequencer =
                    cluster.replicas.first { $0.value.status.role == .sequencer && $0.value.status.isReady }?.key
                try await Task.sleep(for: .milliseconds(5))
            }
            let id = sequencer!
            let replica = cluster.replicas[id]!
            let answered = Answers()
            let ends = await withTaskGroup(of: TriremeError.Code.self) { group in
                for account in 0..<50 {
                    group.addTask {
                        while true {
                            do throws(TriremeError) {
                                _ = try await replica.submit(command(UInt64(account), 1))
                                answered.count.add(1, ordering: .relaxed)
                            } catch { return error.code }
                        }
                    }
                }
                while answered.count.load(ordering: .relaxed) < 100 { await Task.yield() }
                await replica.stop(within: .seconds(60))
                return await group.reduce(into: Set()) { $0.insert($1) }
            }
            #expect(ends == [.stopped], "what was taken was executed, and the rest refused")
            #expect(replica.status.sequencer != id)
            cluster.replicas[id] = nil
            try await cluster.start(id)
        }
    }

    @Test func whatWasAcknowledgedSurvivesTheEndOfAll() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true) }
        // More than the log holds, so that snapshots are taken and segments used again.
        for _ in 0..<3 {
            try await withThrowingTaskGroup(of: Void.self) { group in
                for id in 0..<3 {
                    let replica = cluster.replicas[id]!
                    for account in 0..<400 {
                        group.addTask { _ = try await replica.submit(command(UInt64(account), 1)) }
                    }
                }
                try await group.waitForAll()
            }
            for id in 0..<3 { cluster.stop(id) }
            for id in 0..<3 { try await cluster.start(id) }
        }
        for account in 0..<400 {
            #expect(balance(try await cluster.replicas[account % 3]!.submit(command(UInt64(account), 0))) == 9)
        }
    }

    @Test func twoOfThreeGoOnAndTheThirdCatchesUp() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await cluster.start(id, format: true) }
        _ = try await cluster.replicas[0]!.submit(command(1, 1))
        for victim in 0..<3 {
            cluster.stop(victim)
            for i in 0..<200 {
                _ = try await cluster.replicas[(victim + 1 + i % 2) % 3]!.submit(command(1, 1))
            }
            try await cluster.start(victim)
            #expect(balance(try await cluster.replicas[victim]!.submit(command(1, 0))) == Int64(1 + 200 * (victim + 1)))
        }
    }

    @Test func clientSubmitsAndPolls() async throws {
        let cluster = TestCluster(durability: .memory)
        for id in 0..<3 { try await cluster.start(id, format: true) }
        var client = try cluster.replicas[1]!.client(outstanding: 512)
        var next: UInt64 = 0
        var answered: UInt64 = 0
        var inOrder = true
        func take(_ tag: UInt64, _ reply: UnsafeRawBufferPointer) {
            if tag != answered || reply.count != 8 || reply.loadUnaligned(as: Int64.self) != Int64(tag) + 1 {
                inOrder = false
            }
            answered += 1
        }
        while next < 50_000 {
            try command(3, 1).withUnsafeBytes { try client.submitWaiting($0, tag: next, take) }
            next += 1
        }
        let deadline = Date().addingTimeInterval(20)
        while answered < next, Date() < deadline { if client.poll(take) == 0 { usleep(100) } }
        #expect(answered == next)
        #expect(inOrder)
    }

    /// Clients come and go: what one has submitted is carried out, its place and its buffers are the next one's.
    @Test func clientsThatGoGiveTheirPlacesBack() async throws {
        let cluster = TestCluster(durability: .memory)
        for id in 0..<3 { try await cluster.start(id, format: true) }
        let replica = cluster.replicas[0]!
        func one() async throws -> Bool {
            for _ in 0..<400 {
                do {
                    var client = try replica.client(outstanding: 16)
                    try command(7, 1).withUnsafeBytes { try client.submitWaiting($0, tag: 0) { _, _ in } }
                    return true
                } catch let error as TriremeError where error.code == .overloaded {
                    // All places are taken by clients whose last command is under way.
                    try await Task.sleep(nanoseconds: 5_000_000)
                }
            }
            return false
        }
        var served = 0
        while served < 300, try await one() { served += 1 }
        #expect(served == 300)
        for _ in 0..<400 where balance(try await replica.submit(command(7, 0))) < 300 {
            try await Task.sleep(nanoseconds: 5_000_000)
        }
        #expect(balance(try await replica.submit(command(7, 0))) == 300)
    }

    @Test func moreClientsThanPlacesAreRefused() async throws {
        let cluster = TestCluster(durability: .memory)
        for id in 0..<3 { try await cluster.start(id, format: true) }
        let replica = cluster.replicas[0]!
        final class Held {
            let client: Client
            init(_ client: consuming Client) { self.client = client }
        }
        var held: [Held] = []
        var refusal: TriremeError?
        while held.count < 80, refusal == nil {
            do { held.append(Held(try replica.client(outstanding: 1))) } catch { refusal = error }
        }
        #expect(refusal?.code == .overloaded)
        // One is the replica's own, for `submit`.
        #expect(held.count == 63)
    }

    @Test func refusalsSayWhatToDo() async throws {
        let cluster = TestCluster()
        await #expect(throws: TriremeError.self) { try await cluster.start(0) }  // Not formatted.
        try await cluster.start(0, format: true)
        // A second process (here: a second replica) on one directory.
        await #expect(throws: TriremeError.self) {
            _ = try await Replica(
                cluster.configuration, id: 0, dataDirectory: "\(cluster.directory)/0", stateMachine: Ledger())
        }
        let replica = cluster.replicas[0]!
        await #expect(throws: TriremeError.self) { try await replica.submit([UInt8](repeating: 0, count: 17 << 20)) }
        cluster.stop(0)
        // The same call restarts a used directory.
        try await cluster.start(0, format: true)
        cluster.stop(0)
        var foreign = cluster.configuration
        foreign.clusterID = .random()
        await #expect(throws: TriremeError.self) {
            _ = try await Replica(foreign, id: 0, dataDirectory: "\(cluster.directory)/0", stateMachine: Ledger())
        }
        await #expect(throws: TriremeError.self) { try await replica.submit(command(1, 1)) }
    }
}
