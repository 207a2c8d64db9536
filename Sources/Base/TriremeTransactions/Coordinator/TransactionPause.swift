// Keeps all shards free of unfinished transactions while a caller copies them, so that no backup has half of one, or half of a move.
import TriremeConfiguration

package struct TransactionPause: Sendable {
    private let id: TransactionHeader.ID
    private let rounds: TransactionRounds
    private let stepTimeout: Duration
    /// They do not answer, and have no keys.
    package var skipped: Set<Int> = []

    /// - Parameter id: a random number. Each pause needs a new one.
    package init(
        _ rounds: TransactionRounds, id: UInt128 = .random(in: .min ... .max), stepTimeout: Duration = .seconds(10)
    ) {
        (self.rounds, self.id, self.stepTimeout) = (rounds, .init(id), stepTimeout)
    }

    package func run<Value>(atMost limit: Duration, isolation: isolated (any Actor)?, _ body: () async throws -> Value)
        async throws -> Value
    {
        guard limit > .zero, limit <= .seconds(86_400) else {
            throw TriremeError(
                .invalidArgument, "the limit of the pause is \(limit); more than 0 and at most a day are possible")
        }
        let value: Value
        do {
            try await begin(limit)
            value = try await body()
        } catch {
            try? await end()
            throw error
        }
        try await end()
        return value
    }

    /// Returns once every transaction has finished.
    package func begin(_ limit: Duration) async throws {
        try await inEachShard {
            try await rounds.send(
                .pause(id, microseconds: limit.wholeNanoseconds / 1_000), to: $0, timeout: stepTimeout)
        }
        try await inEachShard { try await drain($0) }
        // ◆ A shard that this process does not know would be missing from the copies, with its keys.
        try await rounds.learnAllRanges(skipping: skipped, timeout: stepTimeout)
    }

    package func prolong(_ limit: Duration) async throws {
        try await inEachShard {
            try await rounds.send(
                .prolong(id, microseconds: limit.wholeNanoseconds / 1_000), to: $0, timeout: stepTimeout)
        }
    }

    private func drain(_ shard: Int) async throws {
        let end = ContinuousClock.now + stepTimeout
        while true {
            let answer = try await rounds.ask(.backlog, of: shard, timeout: stepTimeout)
            let prepared = (try? TransactionCoding.backlogs.decode(answer))?.prepared
            // A pause admits the transactions of one shard, and no copy can tear those.
            if prepared?.allSatisfy({ $0.members.count == 1 }) == true { return }
            guard .now < end else {
                throw TriremeError(
                    .unavailable,
                    "shard \(shard) does not finish its transactions: check that all shards run, and try again")
            }
            try? await Task.sleep(for: .milliseconds(10))
        }
    }

    /// In a task of its own, so that a caller that is cancelled leaves no shard paused.
    ///
    /// - Throws: `expired` where the pause has not held.
    package func end() async throws {
        try await Task {
            try await inEachShard { shard in
                guard try await resume(shard) != .done else { return }
                throw TriremeError(
                    .expired,
                    "the pause has run out in shard \(shard), so the copies may have half of a transaction: discard them, and give a longer limit"
                )
            }
        }.value
    }

    /// A second copy can only make a good backup look doubtful.
    private func resume(_ shard: Int) async throws(TriremeError) -> TransactionStanding {
        let end = ContinuousClock.now + stepTimeout * 3
        while true {
            do { return try await rounds.send(.resume(id), to: shard, timeout: stepTimeout) } catch {
                guard TransactionRounds.passing.contains(error.code), .now < end else { throw error }
                try? await Task.sleep(for: .milliseconds(100))
            }
        }
    }

    /// It tries every shard, also after another has failed.
    private func inEachShard(_ work: @escaping @Sendable (Int) async throws -> Void) async throws {
        try await withThrowingTaskGroup { group in
            for shard in rounds.router.map.shards where !skipped.contains(shard.id) {
                group.addTask { try await work(shard.id) }
            }
            try await group.waitForAll()
        }
    }
}
