// The two rounds of a transaction, over the links to its shards. A coordinator begins with prepares, and a finisher with questions.
import TriremeConfiguration
import TriremeRequests
import TriremeWire

package struct TransactionRounds: Sendable {
    /// A longer wait for one shard would outlast its deadline.
    private static let stepTimeout: Duration = .microseconds(TransactionHeader.lifeMicroseconds)
    /// The shards themselves finish what takes longer.
    private static let lastRoundTimeout: Duration = .seconds(1)
    /// One attempt waits so long for its locks, well within its deadline.
    private static let turnTimeout: Duration = .seconds(3)
    /// After these errors a step was not executed, and never will be ◆.
    private static let refusals: Set<TriremeError.Code> = [
        .unavailable, .overloaded, .commandTooLarge, .stopped, .notSubmitted, .diskFull, .damagedLog, .unauthenticated,
        .notPermitted,
        .invalidConfiguration, .wrongCluster, .network, .unsupportedVersion, .tooManySessions,
    ]
    /// After these errors another try may work.
    static let passing: Set<TriremeError.Code> = [
        .outcomeUnknown, .replyDropped, .unavailable, .overloaded, .notSubmitted,
    ]

    package let router: ShardRouter
    private let encoder: TransactionCoding.Encoder

    package init(_ router: ShardRouter, _ encoder: TransactionCoding.Encoder) {
        (self.router, self.encoder) = (router, encoder)
    }

    struct Result {
        /// `nil` unless the shards have given one in time.
        var verdict: VoteCount.Verdict?
        /// What has kept a shard from voting.
        var failure: TriremeError?
        var outputs: [TransactionPart] = []
    }

    /// - Parameter first: each member's step of the first round. Not a closure: Swift 6.3 specializes this function for one, and that code crashes.
    func run(
        _ header: TransactionHeader, timeout: Duration, first: [TransactionStep]
    ) async -> Result {
        var count = VoteCount(header)
        var failure: TriremeError?
        let end = Tasks.now + timeout
        await withTaskGroup(of: (Int, TransactionStanding?, TriremeError?).self) { group in
            for (member, shard) in header.members.map(\.shard).enumerated() {
                group.addTask { [step = first[member], question = count.question(for: member)] in
                    let (standing, error) = await vote(of: shard, step, then: question, until: end)
                    return (member, standing, error)
                }
            }
            for await (member, standing, error) in group where count.verdict == nil {
                standing.map { count.note($0, from: member) }
                // An error with a standing is the verdict's cause.
                failure = standing == nil ? failure ?? error : count.verdict == nil ? failure : error
                // One no is enough. The other shards' locks do not wait for a slow shard.
                if count.verdict != nil { group.cancelAll() }
            }
        }
        return await conclude(count, failure: failure)
    }

    private func conclude(_ count: VoteCount, failure: TriremeError?) async -> Result {
        guard let verdict = count.verdict else { return Result(failure: failure) }
        // A caller that is cancelled still releases its locks.
        let last = Task.isCancelled ? await Tasks.start { await lastRound(count) }.value : await lastRound(count)
        return Result(verdict: verdict == .forgotten ? last.verdict : verdict, failure: failure, outputs: last.outputs)
    }

    /// Prepares one shard after the other, and waits at each for its locks. All such transactions go by rising shard, so none deadlocks ◆.
    ///
    /// - Parameter prepares: each member's `prepareInTurn`.
    func runInTurn(_ header: TransactionHeader, timeout: Duration, prepares: [TransactionStep]) async -> Result {
        var (count, failure) = (VoteCount(header), TriremeError?.none)
        let end = Tasks.now + timeout
        // The rest of the time is for leaving the queue.
        let waitsUntil = Tasks.now + min(Self.turnTimeout, timeout * 0.8)
        var isOver = false
        for (member, shard) in header.members.map(\.shard).enumerated() {
            // A prepare that is never sent counts as a no.
            guard !isOver else {
                count.note(.refused(.abandoned), from: member)
                continue
            }
            let question = count.question(for: member)
            var (standing, error) = await vote(of: shard, prepares[member], then: question, until: end)
            if standing == .waiting {
                standing = await awaitTurn(of: header.id, at: shard, until: waitsUntil, isClaim: false) ?? .waiting
            }
            if standing == .waiting {
                // In a task of its own, since a caller that is cancelled must still learn the vote.
                (standing, error) = await Tasks.start { await vote(of: shard, question, then: question, until: end) }
                    .value
                if standing == .refused(.abandoned) { standing = .refused(.locked) }
            }
            standing.map { count.note($0, from: member) }
            failure = error
            if case .prepared = standing { continue }
            isOver = true
        }
        return await conclude(count, failure: failure)
    }

    /// Looks at a waiter until it has had its turn. Returns `nil` if that takes too long.
    func awaitTurn(of id: TransactionHeader.ID, at shard: Int, until end: ContinuousClock.Instant, isClaim: Bool) async
        -> TransactionStanding?
    {
        let begin = Tasks.now
        while Tasks.now < end, !Task.isCancelled {
            // So looking adds about a quarter to the wait.
            try? await Tasks.sleep(
                for: min(max(begin.duration(to: Tasks.now) / 4, .microseconds(100)), .milliseconds(50)))
            guard let answer = try? await ask(.standing(id), of: shard, .local, timeout: max(.zero, end - Tasks.now)),
                let standing = try? TransactionCoding.standings.decode(answer)
            else { continue }
            // A replica that lags knows nothing of a prepare yet.
            if standing != .waiting, isClaim || standing != .done { return standing }
        }
        return nil
    }

    /// Asks all participants, and ends the transaction as they say. Returns the error that has kept it from that.
    @discardableResult package func finish(_ header: TransactionHeader, timeout: Duration) async -> TriremeError? {
        let result = await run(
            header, timeout: timeout, first: header.members.indices.map(VoteCount(header).question))
        return result.verdict == nil ? result.failure : nil
    }

    private func lastRound(_ first: VoteCount) async -> VoteCount {
        await withTaskGroup(of: (Int, TransactionStanding?).self) { group in
            for (member, step) in first.lastSteps {
                group.addTask {
                    (
                        member,
                        try? await send(step, to: first.header.members[member].shard, timeout: Self.lastRoundTimeout)
                    )
                }
            }
            return await group.reduce(into: first) { count, answer in answer.1.map { count.note($0, from: answer.0) } }
        }
    }

    private func vote(
        of shard: Int, _ first: TransactionStep, then question: TransactionStep, until end: ContinuousClock.Instant
    ) async
        -> (TransactionStanding?, TriremeError?)
    {
        var step = first
        while true {
            do {
                return (
                    try await send(step, to: shard, timeout: min(Self.stepTimeout, max(.zero, end - Tasks.now))), nil
                )
            } catch {
                // The only prepare is gone, so the shard will never vote yes.
                if step != question, Self.refusals.contains(error.code) { return (.refused(.abandoned), error) }
                guard step != question || Self.passing.contains(error.code) else { return (nil, error) }
                if step == question { try? await Tasks.sleep(for: .milliseconds(20)) }
                guard !Task.isCancelled, Tasks.now < end else { return (nil, error) }
                step = question
            }
        }
    }

    @discardableResult package func send(_ step: TransactionStep, to shard: Int, timeout: Duration)
        async throws(TriremeError) -> TransactionStanding
    {
        let reply: [UInt8]
        do {
            try await router.atlas.find(shard)
            reply = try await router.link(to: shard).submit(encoder.encode(step), deadline: nil, timeout: timeout).reply
        } catch {
            if await router.learns(ofRemovalFrom: error, of: shard), let standing = step.standingAtRemovedShard {
                return standing
            }
            throw error.refusal == .unfit ? .takesNoTransactions(shard) : error
        }
        guard let standing = try? TransactionCoding.standings.decode(reply) else { throw .takesNoTransactions(shard) }
        return standing
    }

    package func ask(
        _ inquiry: ShardInquiry, of shard: Int, _ strength: ReadStrength = .linearizable, timeout: Duration?
    )
        async throws(TriremeError) -> [UInt8]
    {
        do {
            try await router.atlas.find(shard)
            return try await router.link(to: shard).read(encoder.encode(inquiry), strength, timeout: timeout).reply
        } catch {
            if await router.learns(ofRemovalFrom: error, of: shard), let answer = inquiry.answerOfRemovedShard {
                return answer
            }
            // A typed shard's empty answer comes as a refusal.
            guard error.refusal == .unfit else { throw error }
            return []
        }
    }
}

extension TriremeError {
    static func takesNoTransactions(_ shard: Int) -> TriremeError {
        TriremeError(
            .unsupportedVersion,
            "shard \(shard) takes no transactions: give all its members a program that has them, such as a TransactionalService, and wait until its version is in force"
        )
    }
}
