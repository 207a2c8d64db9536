// Clients as a service uses them: begin at once, sleep, give up, go on.
import Foundation
import Synchronization
import Testing
import Trireme

private func command(_ account: UInt64, _ amount: Int64) -> [UInt8] {
    withUnsafeBytes(of: (account.littleEndian, amount.littleEndian)) { Array($0) }
}

/// One replica in memory, alone in its cluster.
private func single() async throws -> (TestCluster, Replica) {
    let cluster = TestCluster(members: 1, durability: .memory)
    try await cluster.start(0, format: true)
    return (cluster, cluster.replicas[0]!)
}
/// One replica of three. The others never come, so nothing is decided and nobody is answered.
private func lonely() async throws -> (TestCluster, Replica) {
    let cluster = TestCluster(members: 3, durability: .memory)
    try await cluster.start(0, format: true)
    return (cluster, cluster.replicas[0]!)
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct FastClientTests {
    @Test func aClientTakesItsFirstCommandAtOnce() async throws {
        let (cluster, replica) = try await single()
        defer { cluster.stop(0) }
        for _ in 0..<200 {
            // The replica sleeps meanwhile.
            try await Task.sleep(for: .microseconds(300))
            var client = try replica.client()
            try client.submit(command(1, 1).span.bytes, tag: 7)
            try client.wait()
            var answers: [UInt64] = []
            client.poll { tag, _ in answers.append(tag) }
            #expect(answers == [7])
        }
    }

    @Test func repliesAreWaitedForInOrderFromManyCommands() async throws {
        let (cluster, replica) = try await single()
        defer { cluster.stop(0) }
        var client = try replica.client(outstanding: 100)
        var answered: [UInt64] = []
        for tag in 0..<5_000 as Range<UInt64> {
            try client.submitWaiting(command(1, 1).span.bytes, tag: tag) { tag, _ in answered.append(tag) }
        }
        while client.outstanding > 0 {
            try client.wait()
            client.poll { tag, _ in answered.append(tag) }
        }
        #expect(answered == Array(0..<5_000))
        #expect(try !client.wait(), "nothing is outstanding")
    }

    /// More at a time than may be unanswered: as many are taken as there is room for.
    @Test func commandsGoInTogetherAndAreNumbered() async throws {
        let (cluster, replica) = try await single()
        defer { cluster.stop(0) }
        var client = try replica.client(outstanding: 100)
        let commands = (0..<150).flatMap { command(2, $0) }
        for length in [-16, 0, 7] {
            do throws(TriremeError) {
                _ = try client.submit(commands.span.bytes, each: length, tag: 0)
                Issue.record("commands of \(length) bytes were taken")
            } catch { #expect(error.code == .invalidArgument) }
        }
        var answered: [UInt64] = []
        var submitted = 0
        while submitted < 1_500 {
            do throws(TriremeError) {
                let taken = try client.submit(commands.span.bytes, each: 16, tag: UInt64(submitted))
                #expect((1...100).contains(taken) && client.outstanding <= 100)
                submitted += taken
            } catch {
                #expect(error.code == .overloaded)
                try client.wait()
            }
            client.poll { tag, _ in answered.append(tag) }
        }
        while client.outstanding > 0 {
            try client.wait()
            client.poll { tag, _ in answered.append(tag) }
        }
        #expect(answered == Array(0..<UInt64(submitted)))
    }

    @Test func aWaitUsesNoProcessorAndEndsInTime() async throws {
        let (cluster, replica) = try await lonely()
        defer { cluster.stop(0) }
        try await onThread {
            var client = try replica.client()
            #expect(try !client.wait(atMost: .seconds(100)), "nothing is outstanding")
            try client.submit(command(1, 1).span.bytes, tag: 1)
            let cpu = clock(CLOCK_THREAD_CPUTIME_ID)
            let begin = clock(CLOCK_MONOTONIC)
            #expect(try !client.wait(atMost: .milliseconds(200)))
            #expect(clock(CLOCK_MONOTONIC) - begin >= 0.2)
            #expect(clock(CLOCK_THREAD_CPUTIME_ID) - cpu < 0.1)
            #expect(try !client.wait(atMost: .zero) && !client.wait(atMost: .seconds(-1)))
        }
    }

    @Test func theEndOfAReplicaWakesWhoWaits() async throws {
        let (cluster, replica) = try await lonely()
        defer { cluster.stop(0) }
        let isWaiting = Atomic(false)
        async let code = onThread { () -> TriremeError.Code? in
            defer { isWaiting.store(true, ordering: .releasing) }
            var client = try replica.client(outstanding: 1)
            try client.submit(command(1, 1).span.bytes, tag: 1)
            isWaiting.store(true, ordering: .releasing)
            do { try client.wait() } catch { return (error as? TriremeError)?.code }
            return nil
        }
        try await eventually { isWaiting.load(ordering: .acquiring) }
        // The thread is then most likely asleep. The outcome is the same if it is not.
        try await Task.sleep(for: .milliseconds(20))
        replica.stop()
        #expect(try await code == .outcomeUnknown)
    }

    private func clock(_ id: clockid_t) -> Double {
        var time = timespec()
        clock_gettime(id, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }
    private func onThread<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
        try await withCheckedThrowingContinuation { done in
            Thread.detachNewThread { done.resume(with: Result { try body() }) }
        }
    }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct SubmitTests {
    private func code(_ body: () async throws -> Void) async -> TriremeError.Code? {
        do { try await body() } catch { return (error as? TriremeError)?.code }
        return nil
    }

    @Test func aLongTimeoutDoesNotKeepAnsweredCommands() async throws {
        let (cluster, replica) = try await single()
        defer { cluster.stop(0) }
        var first = command(1, 1) + [UInt8](repeating: 0, count: 50_000)
        for number in 0..<60 { _ = try await replica.submit(number == 0 ? first : first + [0], timeout: .seconds(600)) }
        // An array that somebody else still has is copied before it changes.
        let place = first.withUnsafeBytes { Int(bitPattern: $0.baseAddress) }
        #expect(first.withUnsafeMutableBytes { Int(bitPattern: $0.baseAddress) } == place)
    }

    @Test func aCancelledTaskLearnsThatTheOutcomeIsUnknown() async throws {
        let (cluster, replica) = try await lonely()
        defer { cluster.stop(0) }
        // An immediate task runs until it waits, and by then the replica has its command.
        let task = Task.immediate { await code { _ = try await replica.submit(command(1, 1)) } }
        task.cancel()
        #expect(await task.value == .outcomeUnknown)
    }

    @Test func aTaskThatWasCancelledBeforeSubmitsNothing() async throws {
        let (cluster, replica) = try await single()
        defer { cluster.stop(0) }
        let refused = await Task {
            withUnsafeCurrentTask { $0?.cancel() }
            return await code { _ = try await replica.submit(command(1, 1)) }
        }.value
        #expect(refused == .notSubmitted)
        #expect(try await replica.submit(command(1, 1)) == command(1, 0).dropLast(8), "the balance is 1")
    }

    @Test func aTimeoutEndsTheWait() async throws {
        let (cluster, replica) = try await lonely()
        defer { cluster.stop(0) }
        #expect(
            await code { _ = try await replica.submit(command(1, 1), timeout: .milliseconds(30)) } == .outcomeUnknown)
        #expect(await code { _ = try await replica.submit(command(1, 1), timeout: .zero) } == .notSubmitted)
        #expect(await code { _ = try await replica.submit(command(1, 1), timeout: .seconds(-1)) } == .notSubmitted)
    }

    /// Some wait for their replies, the others for room. Each ends at its own time, and none before it.
    @Test func manyTimeoutsEndInTheirTurn() async throws {
        let (cluster, replica) = try await lonely()
        defer { cluster.stop(0) }
        let large = [UInt8](repeating: 1, count: 10_000)
        let ends = await withTaskGroup(of: (TriremeError.Code?, Bool).self) { group in
            for number in 0..<200 {
                group.addTask {
                    let timeout = Duration.milliseconds(number % 7 * 20 + 20)
                    let begin = ContinuousClock.now
                    let code = await code { _ = try await replica.submit(large, timeout: timeout) }
                    return (code, ContinuousClock.now - begin >= timeout)
                }
            }
            return await group.reduce(into: []) { $0.append($1) }
        }
        #expect(ends.allSatisfy { $0.1 })
        #expect(Set(ends.map(\.0)) == [.outcomeUnknown, .notSubmitted])
    }

    @Test func aTimeoutThatIsNotReachedChangesNothing() async throws {
        let (cluster, replica) = try await single()
        defer { cluster.stop(0) }
        for balance in 1...50 as ClosedRange<Int64> {
            let reply = try await replica.submit(
                command(1, 1), timeout: balance % 2 == 0 ? .seconds(60) : .seconds(Int64.max))
            #expect(reply == withUnsafeBytes(of: balance.littleEndian) { Array($0) })
        }
    }

    /// Whoever gives up leaves the room to the others: what waits behind it is executed once that is possible.
    @Test func whatWaitsBehindACancelledCommandIsExecuted() async throws {
        let cluster = TestCluster(members: 3, durability: .memory)
        try await cluster.start(0, format: true)
        let replica = cluster.replicas[0]!
        let large = [UInt8](repeating: 1, count: 10_000)
        let patient = Task.immediate { try await replica.submit(command(5, 1)) }
        // The window has room for a few of them.
        let impatient = (0..<100).map { _ in Task.immediate { await code { _ = try await replica.submit(large) } } }
        let last = Task.immediate { try await replica.submit(command(5, 1)) }
        for task in impatient { task.cancel() }
        var codes = Set<TriremeError.Code?>()
        for task in impatient { codes.insert(await task.value) }
        #expect(codes == [.outcomeUnknown, .notSubmitted])
        for id in 1..<3 { try await cluster.start(id, format: true) }
        _ = try await patient.value
        #expect(try await last.value == withUnsafeBytes(of: Int64(2).littleEndian) { Array($0) })
    }
}
