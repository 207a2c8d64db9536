// Keeps all shards free of unfinished transactions while a caller copies them, so that no backup has half of one.

struct TransactionPause<Service: ShardedService>: Sendable {
    private static var stepTimeout: Duration { .seconds(10) }

    private let id: TransactionHeader.ID = .init(.random(in: .min ... .max))
    private let router: ShardRouter
    private let rounds: TransactionRounds
    private let inquiry: [UInt8]

    init(_ router: ShardRouter, _ coder: ServiceCoder<Service>) {
        (self.router, rounds) = (router, TransactionRounds(router, commands: coder.wires.command))
        inquiry = TransactionCoding.inquiry(beside: coder.wires.query)
    }

    func run<Value>(atMost limit: Duration, isolation: isolated (any Actor)?, _ body: () async throws -> Value)
        async throws -> Value
    {
        guard limit > .zero, limit <= .seconds(86_400) else {
            throw TriremeError(
                .invalidArgument, "the limit of the pause is \(limit); more than 0 and at most a day are possible")
        }
        let value: Value
        do {
            try await inEachShard { shard in
                try await rounds.send(
                    .pause(id, microseconds: limit.wholeNanoseconds / 1_000), to: shard, timeout: Self.stepTimeout)
            }
            try await inEachShard { try await drain($0) }
            value = try await body()
        } catch {
            try? await resume()
            throw error
        }
        try await resume()
        return value
    }

    private func drain(_ shard: Int) async throws {
        let end = ContinuousClock.now + Self.stepTimeout
        while true {
            let answer = try await router.link(to: shard).read(inquiry, .linearizable, timeout: Self.stepTimeout).reply
            if (try? TransactionCoding.backlogs.decode(answer))?.prepared.isEmpty == true { return }
            guard .now < end else {
                throw TriremeError(
                    .unavailable,
                    "shard \(shard) does not finish its transactions: check that all shards run, and try again")
            }
            try? await Task.sleep(for: .milliseconds(10))
        }
    }

    /// In a task of its own, so that a caller that is cancelled leaves no shard paused.
    private func resume() async throws {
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
        let end = ContinuousClock.now + Self.stepTimeout * 3
        while true {
            do { return try await rounds.send(.resume(id), to: shard, timeout: Self.stepTimeout) } catch {
                guard TransactionRounds.passing.contains(error.code), .now < end else { throw error }
                try? await Task.sleep(for: .milliseconds(100))
            }
        }
    }

    /// It tries every shard, also after another has failed.
    private func inEachShard(_ work: @escaping @Sendable (Int) async throws -> Void) async throws {
        try await withThrowingTaskGroup { group in
            for shard in router.map.shards { group.addTask { try await work(shard.id) } }
            try await group.waitForAll()
        }
    }
}
