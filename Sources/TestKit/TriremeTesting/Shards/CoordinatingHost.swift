// Runs the production coordinator and mover on a test's thread, against simulated shards (PROTOCOL §19 and §20).
import Trireme
import TriremeSimulator

/// It takes their requests to the shards one at a time. A session repeats each request until it has an outcome, and the host's own
/// clock does not count that time. So faults delay a transaction or a move, and do not make it fail.
final class CoordinatingHost {
    /// What a request costs on the host's clock. Pauses between attempts are multiples of an attempt's time.
    private static let requestTime: Duration = .microseconds(100)

    private struct Request {
        let shard: Int
        let bytes: [UInt8]
        /// `nil` for a command.
        let strength: ReadStrength?
        let answer: (Result<[UInt8], TriremeError>) -> Void
    }

    /// Only the test's thread uses it.
    private final class Outbox: @unchecked Sendable { var requests: [Request] = [] }

    private struct Link: ShardLink {
        let entry: ShardMap.Entry
        let outbox: Outbox
        let tasks: SimulatedTasks
        var isConnected: Bool { true }

        func submit(_ command: [UInt8], deadline: Deadline?, timeout: Duration?) async throws(TriremeError) -> Reply {
            try await reply(to: command, nil)
        }
        func read(_ query: [UInt8], _ strength: ReadStrength, timeout: Duration?) async throws(TriremeError) -> Reply {
            try await reply(to: query, strength)
        }
        func follow(_ kind: FeedKind, from start: FeedStart) throws(TriremeError) -> any ShardSource {
            throw TriremeError(.internal, "a coordinator follows no feed")
        }
        func close(timeout: Duration) async {}

        private func reply(to bytes: [UInt8], _ strength: ReadStrength?) async throws(TriremeError) -> Reply {
            let outcome: Result<[UInt8], TriremeError>? = await tasks.wait(atMost: nil) {
                outbox.requests.append(Request(shard: entry.id, bytes: bytes, strength: strength, answer: $0))
            }
            guard let outcome else { throw TriremeError(.outcomeUnknown, "nobody waits for the reply any more") }
            return (try outcome.get(), CommandPosition(cluster: entry.cluster, slot: 0, index: 0))
        }
    }

    private let shards: ShardRuns
    private let outbox: Outbox = Outbox()
    private let tasks: SimulatedTasks
    private let coordinator: Coordinator

    /// - Parameter number: tells the hosts of one seed apart, so that their transactions get different IDs.
    init(_ shards: ShardRuns, _ encoder: TransactionCoding.Encoder, number: Int) {
        let tasks = SimulatedTasks(seed: shards.seed &+ UInt64(number) << 48)
        (self.shards, self.tasks) = (shards, tasks)
        coordinator = Coordinator(
            ShardRouter(shards.atlas) { [outbox] in Link(entry: $0, outbox: outbox, tasks: tasks) }, encoder)
    }

    /// Returns when `work` has ended, and all that it has sent is answered.
    ///
    /// - Parameter before: gets each step before its shard does.
    func run<Value: Sendable>(
        before: (TransactionStep) throws -> Void,
        _ work: @escaping @Sendable (Coordinator) async throws(TriremeError) -> Value
    ) throws -> Value {
        // The task runs on this thread.
        nonisolated(unsafe) var outcome: Result<Value, TriremeError>?
        Tasks.start(in: tasks) { [coordinator] in
            do throws(TriremeError) { outcome = .success(try await work(coordinator)) } catch {
                outcome = .failure(error)
            }
        }
        // A failure of the simulation or of the test. Every later request is refused, so that the tasks end.
        var failure: (any Error)?
        while true {
            tasks.wallClock = shards.wallClock
            tasks.run()
            if !outbox.requests.isEmpty {
                let request: Request = outbox.requests.removeFirst()
                var answer: Result<[UInt8], TriremeError> = .failure(TriremeError(.stopped, "the test has failed"))
                do { if failure == nil { answer = try serve(request, before) } } catch { failure = error }
                request.answer(answer)
                tasks.pass(Self.requestTime)
            } else if let outcome {
                if let failure { throw failure }
                return try outcome.get()
            } else {
                guard let pause = tasks.nextAlarm else { preconditionFailure("the coordinator waits for nothing") }
                do { if failure == nil { try shards.pass(pause) } } catch { failure = error }
                tasks.pass(pause)
            }
        }
    }

    private func serve(_ request: Request, _ before: (TransactionStep) throws -> Void) throws
        -> Result<[UInt8], TriremeError>
    {
        if request.strength == nil, let step = request.bytes.withUnsafeBytes(TransactionCoding.step(from:)) {
            try before(step)
        }
        do {
            guard let strength = request.strength else {
                return .success(try shards.submit(request.bytes, to: request.shard))
            }
            return .success(try shards.read(request.bytes, strength, of: request.shard))
        } catch let refusal as TriremeError {
            return .failure(refusal)
        }
    }
}
