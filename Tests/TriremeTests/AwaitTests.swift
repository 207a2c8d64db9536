// What a task keeps across an await, although it goes on in the thread that has taken its reply.
import Dispatch
import Synchronization
import Testing
import Trireme
import TriremeAwaits
import TriremeClient
import TriremeServer

private struct Echo: ReplicatedService {
    var calls = 0
    mutating func execute(_ text: String, in context: inout Context) -> String {
        calls += 1
        return text
    }
    func answer(_ query: Int) -> Int { query }
}

private actor Clerk {
    /// Returns whether the runner's thread has entered this actor by itself.
    func call(_ echo: any ServiceEndpoint<Echo>) async throws -> Bool {
        try await echo.submit("a")
        preconditionIsolated()
        return TaskRunner.isInTask
    }
}

/// Blocks threads, and counts.
private final class Gate: Sendable {
    private let semaphore = DispatchSemaphore(value: 0)
    let blocked = Atomic(0)
    let isChosen = Atomic(false)
    let done = Atomic(0)

    func block() {
        blocked.add(1, ordering: .relaxed)
        semaphore.wait()
    }
    func signal() { semaphore.signal() }
}

@Suite(.serialized, .timeLimit(.minutes(2))) struct AwaitTests {
    @TaskLocal private static var request = 0
    private let cluster = TestCluster(members: 1, durability: .memory)

    private func start(isRemote: Bool) async throws -> any ServiceEndpoint<Echo> {
        let replica = try await cluster.start(0, format: true, service: Echo())
        guard isRemote else { return replica }
        let listener = try replica.listen(on: "127.0.0.1:0")
        cluster.listeners[0] = listener
        return try await RemoteService<Echo>(RemoteSettings(addresses: [listener.address]))
    }

    /// A slow machine sends tasks to Swift's pool for a while.
    private nonisolated(nonsending) static func enterRunner(of echo: any ServiceEndpoint<Echo>) async throws {
        repeat { try await echo.submit("a") } while !TaskRunner.isInTask
    }

    /// It also guards the bit cast in `TaskRunner`: with another executor than "no actor", each task would go on in the pool.
    @Test(arguments: [false, true]) func aTaskKeepsItsValuesItsPriorityAndItsActor(isRemote: Bool) async throws {
        let echo = try await start(isRemote: isRemote)
        try await Task.detached(priority: .high) {
            try await Self.$request.withValue(7) {
                try await Self.enterRunner(of: echo)
                #expect(Self.request == 7 && Task.basePriority == .high)
            }
            let clerk = Clerk()
            while try await !clerk.call(echo) {}
        }.value
        try await Task { @MainActor () throws in
            for number in 0..<10 {
                #expect(try await echo.query(number) == number)
                MainActor.preconditionIsolated()
            }
        }.value
    }

    @Test(arguments: [false, true]) func aTaskInAnActorStaysOnItsExecutor(isRemote: Bool) async throws {
        let echo = try await start(isRemote: isRemote)
        try await Task(executorPreference: try cluster.replicas[0]?.taskExecutor()) { () throws in
            let clerk = Clerk()
            for _ in 0..<50 { #expect(try await !clerk.call(echo)) }
        }.value
    }

    @Test(arguments: [false, true]) func aTaskOfLowPriorityGoesThroughThePool(isRemote: Bool) async throws {
        let echo = try await start(isRemote: isRemote)
        // Awaiting the task itself would raise its priority.
        let wasInRunner = await withCheckedContinuation { waiter in
            Task.detached(priority: .background) {
                var wasInRunner = false
                for _ in 0..<20 where (try? await echo.submit("a")) == nil || TaskRunner.isInTask { wasInRunner = true }
                waiter.resume(returning: wasInRunner)
            }
        }
        #expect(!wasInRunner)
    }

    @Test(arguments: [false, true]) func tasksThatBlockHoldUpNoOthers(isRemote: Bool) async throws {
        let echo = try await start(isRemote: isRemote)
        let gate = Gate()
        try await withThrowingTaskGroup(of: Void.self) { group in
            // The first one is alone, and the last one takes the last thread that a runner gives up.
            for count in 1...4 {
                group.addTask {
                    try await Self.enterRunner(of: echo)
                    gate.block()
                    #expect(try await echo.submit("after") == "after")
                }
                try await eventually { gate.blocked.load(ordering: .relaxed) == count }
                try await withThrowingDiscardingTaskGroup { others in
                    for task in 0..<300 {
                        let text = String(repeating: "x", count: task)
                        others.addTask { () throws in for _ in 0..<3 { #expect(try await echo.submit(text) == text) } }
                    }
                }
            }
            for _ in 1...4 { gate.signal() }
            try await group.waitForAll()
        }
    }

    @Test(arguments: [false, true]) func aTaskThatBlocksHoldsUpNoneOfItsBatch(isRemote: Bool) async throws {
        let echo = try await start(isRemote: isRemote)
        let gate = Gate()
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<100 {
                group.addTask {
                    while !gate.isChosen.load(ordering: .relaxed) {
                        try await Self.enterRunner(of: echo)
                        if !gate.isChosen.exchange(true, ordering: .relaxed) { gate.block() } else { break }
                    }
                    if gate.done.add(1, ordering: .relaxed).newValue == 99 { gate.signal() }
                }
            }
        }
        #expect(gate.done.load(ordering: .relaxed) == 100)
    }

    @Test func aTaskMayStopTheReplicaThatHasResumedIt() async throws {
        let echo = try await start(isRemote: false)
        try await Self.enterRunner(of: echo)
        cluster.replicas[0]?.stop()
        #expect(await thrown { try await echo.submit("a") }?.code == .stopped)
    }

    @Test func aRemoteCallEndsWithItsTaskOrItsTime() async throws {
        let echo = try await start(isRemote: true)
        try await echo.submit("a")
        cluster.stop(0)
        let call = Task { await thrown { try await echo.submit("b") } }
        #expect(await thrown { try await echo.query(1, timeout: .milliseconds(30)) }?.code == .unavailable)
        call.cancel()
        #expect(await call.value?.message.contains("cancelled") == true)
    }

    @Test func slowTasksLeaveTheRunnerForAWhile() {
        var pace = TaskPace()
        func run(_ nanoseconds: UInt64, at start: UInt64) -> Bool {
            pace.begin(now: start) && pace.note(1, now: start + nanoseconds)
        }
        // A thread that has lost its processor once is not slow.
        #expect(run(5_000_000, at: 0) && run(1_000, at: 5_000_000))
        #expect(run(100_000, at: 6_000_000) && !run(100_000, at: 7_000_000) && !run(1_000, at: 9_000_000))
        #expect(!run(100_000, at: 9_100_000) && run(1_000, at: 12_000_000) && run(100_000, at: 13_000_000))
        // Jobs that outlast the watch's patience count too.
        pace.noteBlocked(now: 15_000_000)
        #expect(!run(1_000, at: 15_000_000))
    }
}
