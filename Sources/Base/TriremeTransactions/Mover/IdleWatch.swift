// Finds out whether some shards have clients, so that work in the background need not pause for nobody. Any thread.
import Synchronization

final class IdleWatch: Sendable {
    private struct State {
        var askedAt: ContinuousClock.Instant?
        var isAsking: Bool = false
        var counts: [Int] = []
        var isIdle: Bool = false
    }
    private static var interval: Duration { .milliseconds(100) }
    /// In one interval. A health check does not slow a move down.
    private static var requestsMaximum: Int { 1 }

    private let shards: [Int]
    private let rounds: TransactionRounds
    private let state: Mutex<State> = Mutex(State())

    init(_ shards: [Int], _ rounds: TransactionRounds) { (self.shards, self.rounds) = (shards, rounds) }

    /// Returns what was found last, and asks again in the background. It sees all writes, and the reads of one replica.
    func areIdle() -> Bool {
        let (isDue, isIdle) = state.withLock { state in
            let isDue = !state.isAsking && state.askedAt.map { Tasks.now >= $0 + Self.interval } != false
            if isDue { (state.isAsking, state.askedAt) = (true, Tasks.now) }
            return (isDue, state.isIdle)
        }
        if isDue { Tasks.start { [self] in await ask() } }
        return isIdle
    }

    /// Takes one interval. Call it before ``areIdle()``.
    func findOut() async -> Bool {
        await ask()
        try? await Tasks.sleep(for: Self.interval)
        await ask()
        return state.withLock { state in
            state.askedAt = Tasks.now
            return state.isIdle
        }
    }

    private func ask() async {
        var counts: [Int] = []
        for shard in shards {
            let answer = try? await rounds.ask(.requestCount, of: shard, .local, timeout: .seconds(1))
            if let count = try? TransactionCoding.counts.decode(answer ?? []) { counts.append(count) }
        }
        state.withLock { [counts] state in
            let quiet = zip(counts, state.counts).count { ($0 &- $1).magnitude <= Self.requestsMaximum }
            (state.counts, state.isIdle, state.isAsking) = (counts, quiet == shards.count, false)
        }
    }
}
