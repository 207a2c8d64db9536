// Many commands in one await, and the replica's executor.
import Foundation
import Testing
import Trireme
import TriremeClient
import TriremeServer

private struct Notebook: ReplicatedService {
    var words: Int = 0

    static func version(of word: String) -> Int { word == "future" ? 2 : 1 }
    mutating func execute(_ word: String, in context: inout Context) -> String {
        words += 1
        return "\(words) \(word)"
    }
    func answer(_ query: Int) -> Int { words }
}

extension CommandOutcomes {
    fileprivate var codes: [TriremeError.Code?] { map { if case .failure(let error) = $0 { error.code } else { nil } } }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct GroupTests {
    private let cluster = TestCluster(members: 1, durability: .memory)
    private func commands(_ tags: Range<Int>) -> [[UInt8]] { tags.map { Misbehaving.command(.add, 1, tag: $0) } }

    @Test(arguments: [false, true]) func eachCommandHasItsOwnOutcome(isRemote: Bool) async throws {
        cluster.configuration.maximumCommandBytes = 100_000
        let local = try await cluster.start(0, format: true, service: Notebook())
        cluster.listeners[0] = try local.listen(on: "127.0.0.1:0")
        let (large, huge) = (String(repeating: "x", count: 50_000), String(repeating: "x", count: 200_000))
        let words = [huge, "a", "future", large, huge, "", "future"]
        let outcomes =
            try await isRemote
            ? RemoteService<Notebook>(cluster.settings).submit(contentsOf: words) : local.submit(contentsOf: words)
        #expect(
            outcomes.codes == [
                .commandTooLarge, nil, .unsupportedVersion, nil, .commandTooLarge, nil, .unsupportedVersion,
            ])
        #expect(outcomes.compactMap { try? $0.get() } == ["1 a", "2 " + large, "3 "])
        let error = #expect(throws: TriremeError.self) { try outcomes.get() }
        #expect(error?.code == .commandTooLarge)
        let position = try #require(outcomes.position)
        #expect(try await local.query(0, .atLeast(position)) == 3)
        #expect(await local.submit(contentsOf: []).isEmpty)
    }

    @Test(arguments: [false, true]) func smallCommandsLeaveRoomForALargeOneOfTheOtherSide(isGroupLarge: Bool) {
        let queue = GroupQueue()
        let lengths = isGroupLarge ? [10] : Array(repeating: 1, count: 100)
        queue.append(CommandGroup(ByteList(lengths.map { [UInt8](repeating: 0, count: $0) }), deadline: nil))
        var singles = isGroupLarge ? Array(repeating: 1, count: 100) : [10]
        var (room, taken) = (0, [Int]())
        func take(_ length: Int) -> Bool {
            guard length <= room else { return false }
            room -= length
            taken.append(length)
            return true
        }
        for _ in 0..<20 {
            room += 1
            queue.takeTurns {
                queue.offer { (_, length, _) throws(TriremeError) in
                    guard take(length) else { throw TriremeError(.overloaded, "no room") }
                    return 1
                }
            } singles: {
                let before = singles.count
                while let length = singles.first, take(length) { singles.removeFirst() }
                return (singles.count < before, !singles.isEmpty)
            }
        }
        #expect(taken.contains(10) && taken.count == 11, "each byte that came free was used: \(taken)")
    }

    @Test func aSmallGroupPassesTheRestOfALargeOne() {
        let queue = GroupQueue()
        for (name, count) in [(1, 100), (2, 2)] as [(UInt8, Int)] {
            queue.append(CommandGroup(ByteList(Array(repeating: [name], count: count)), deadline: nil))
        }
        var taken: [UInt8] = []
        for turn in 1...2 {
            queue.offer { (commands, _, _) throws(TriremeError) in
                guard taken.count < 3 * turn else { throw TriremeError(.overloaded, "no room") }
                taken.append(commands[0])
                return 1
            }
        }
        #expect(taken == [1, 1, 1, 2, 2, 1])
    }

    @Test func anOverloadRefusesTheRestOfAGroup() {
        let queue = GroupQueue()
        queue.append(CommandGroup(ByteList([[1], [2]]), deadline: nil))
        var taken = 0
        for turn in 1...2 {
            queue.offer { (_, _, _) throws(TriremeError) in
                guard taken < turn else { throw TriremeError(.overloaded, "no room") }
                taken += 1
                return 1
            }
            if turn == 1 { queue.note(.refused(TriremeError(.overloaded, "the replica is overloaded")), at: nil) }
        }
        #expect(taken == 1)
    }

    @Test func aGroupThatIsOverIsFreedBeforeItsTimeout() async {
        weak var left: CommandGroup?
        for _ in 0..<100 {
            _ = await CommandGroup(ByteList([[1]]), deadline: nil).outcomes(timeout: .seconds(3_600)) {
                left = $0
                $0.refuse(TriremeError(.unavailable, "no quorum"))
            }
            #expect(left == nil)
        }
    }

    @Test(arguments: [false, true]) func groupsBeyondTheClientsRoomShareItWithSingleCommands(isRemote: Bool)
        async throws
    {
        try await cluster.start(0, format: true, Misbehaving())
        let local = cluster.replicas[0]!
        cluster.listeners[0] = try local.listen(on: "127.0.0.1:0")
        let remote = try await RemoteCluster(cluster.settings)
        try await withThrowingTaskGroup { group in
            for tags in [0..<20_000, 30_000..<30_001, 40_000..<45_000] {
                let (bytes, singles) = (commands(tags).flatMap { $0 }, commands(0..<50))
                group.addTask {
                    let outcomes =
                        try await isRemote
                        ? remote.submit(contentsOf: bytes, each: 24) : local.submit(contentsOf: bytes, each: 24)
                    #expect(try outcomes.get().map { Misbehaving.tag(of: $0) } == Array(tags))
                }
                group.addTask {
                    for (tag, command) in singles.enumerated() {
                        let reply = try await isRemote ? remote.submit(command) : local.submit(command)
                        #expect(Misbehaving.tag(of: reply) == tag)
                    }
                }
            }
            try await group.waitForAll()
        }
    }

    @Test(arguments: [false, true]) func anAbandonedGroupSaysWhichCommandsHaveLeft(isCancelled: Bool) async throws {
        let cluster = TestCluster(durability: .memory)
        let replica = try await cluster.start(0, format: true, service: Notebook())
        let task = Task.immediate {
            await replica.submit(
                contentsOf: repeatElement("a", count: 500), timeout: isCancelled ? nil : .milliseconds(200))
        }
        if isCancelled { task.cancel() }
        let codes = await task.value.codes
        let left = codes.prefix { $0 == .outcomeUnknown }.count
        #expect(left < 500 && Array(codes[left...]) == Array(repeating: .notSubmitted, count: 500 - left))
        for id in 1...2 { try await cluster.start(id, format: true, service: Notebook()) }
        #expect(try await replica.submit(contentsOf: ["b"]).get() == ["\(left + 1) b"])
    }

    @Test func aReplicasEndGivesEveryCommandAnOutcome() async throws {
        let cluster = TestCluster(durability: .memory)
        try await cluster.start(0, format: true, Misbehaving())
        let (replica, all) = (cluster.replicas[0]!, commands(0..<500))
        let task = Task.immediate { await replica.submit(contentsOf: all) }
        replica.stop()
        let codes = await task.value.codes
        #expect(codes.count == 500 && Set(codes.drop { $0 == .outcomeUnknown }) == [.stopped])
        #expect(await replica.submit(contentsOf: [[1]]).codes == [.stopped])
    }

    @Test func tasksStayOnTheExecutorAndOutliveTheReplica() async throws {
        let replica = try await cluster.start(0, format: true, service: Notebook())
        let executor = try replica.raw.taskExecutor()
        let threads = try await withThrowingTaskGroup(of: pthread_t.self) { group in
            for task in 0..<600 {
                group.addTask(executorPreference: executor) {
                    for _ in 0..<5 { #expect(try await replica.submit("t\(task)").hasSuffix(" t\(task)")) }
                    _ = try await (replica.query(0), replica.submit(contentsOf: ["a", "b"]).get())
                    return pthread_self()
                }
            }
            return try await group.reduce(into: Set()) { $0.insert($1) }
        }
        #expect(try await replica.query(0) == 4_200 && threads.count == 1)
        replica.stop()
        #expect(
            await Task(executorPreference: executor) { await replica.submit(contentsOf: ["a"]) }.value.codes == [
                .stopped
            ])
    }
}
