// Finishes the transactions and abandons the moves that somebody has left in one shard, and lets the shard forget old transactions.
import Synchronization
import TriremeConfiguration
import TriremeRequests
import TriremeWire

/// What recovery needs of the shard's replica on this host.
package protocol RecoveringReplica: Sendable {
    var isSequencer: Bool { get }
    var agreedTime: UInt64? { get }
    /// Of the host; `nil` where that is not known.
    var freeMemoryBytes: Int? { get }
}

/// Every replica's host has one. The sequencer's acts first, and the others only if that one cannot. Any number may act at once.
package final class Finisher: Sendable {
    private struct Watched {
        /// By this host's clock, since an idle shard's time does not move.
        var since: ContinuousClock.Instant
        var isFinishing: Bool = false
    }
    private struct State {
        var watched: [TransactionHeader.ID: Watched] = [:]
        var traces: StallWatch<MoveTrace> = StallWatch()
        /// When it last took a transaction over.
        var tookOverAt: ContinuousClock.Instant?
        var isReviewing: Bool = false
        var isSweeping: Bool = false
        var warnedAt: ContinuousClock.Instant?
    }
    /// Between two reviews.
    package static var pause: Duration { .milliseconds(250) }
    private static var timeout: Duration { .seconds(5) }

    private let shard: Int
    private let log: @Sendable (String) -> Void
    private let streams: StreamTender
    private let state: Mutex<State> = Mutex(State())

    package init(shard: Int, warn: @escaping @Sendable (String) -> Void) {
        (self.shard, log, streams) = (shard, warn, StreamTender(shard: shard, warn: warn))
    }

    package func beginReview(at replica: some RecoveringReplica, _ rounds: TransactionRounds) {
        guard !state.withLock({ exchange(&$0.isReviewing, with: true) }) else { return }
        Tasks.start { [self] in
            await review(replica, rounds)
            state.withLock { $0.isReviewing = false }
        }
    }

    private func review(_ replica: some RecoveringReplica, _ rounds: TransactionRounds) async {
        guard let backlog = await backlog(of: shard, .local, rounds) else { return }
        let isFirst = replica.isSequencer
        await streams.review(rounds, at: replica, isFirst: isFirst)
        for header in overdue(in: backlog, after: .seconds(isFirst ? 1 : 3), time: replica.agreedTime) {
            Tasks.start { [self] in await finish(header, rounds) }
        }
        for trace in state.withLock({ $0.traces.stalled(among: backlog.moves, after: .seconds(isFirst ? 1.5 : 3)) }) {
            Tasks.start { [self] in
                _ = try? await rounds.send(.move(.abandon(trace.id)), to: shard, timeout: Self.timeout)
            }
        }
        guard let now = replica.agreedTime, let dueAt = backlog.dueAt, now > dueAt,
            isFirst || now - dueAt > TransactionHeader.lifeMicroseconds,
            !state.withLock({ exchange(&$0.isSweeping, with: true) })
        else { return }
        Tasks.start { [self] in
            await sweep(backlog, before: now, rounds)
            state.withLock { $0.isSweeping = false }
        }
    }

    /// - Parameter time: the shard's.
    private func overdue(in backlog: TransactionBacklog, after age: Duration, time: UInt64?) -> [TransactionHeader] {
        state.withLock { state in
            let (former, now) = (exchange(&state.watched, with: [:]), Tasks.now)
            // A dead coordinator may have more in the queue, and each votes when the one before is finished. Those get one review, and no more.
            let isClearingUp = state.tookOverAt.map { now < $0 + .seconds(1) } == true
            return backlog.prepared.filter { header in
                let isSuspect = isClearingUp && header.age(at: shard, time: time ?? 0) >= age
                var watched = former[header.id] ?? Watched(since: isSuspect ? now - age + Self.pause * 0.9 : now)
                let isDue = !watched.isFinishing && watched.since + age <= now
                watched.isFinishing = watched.isFinishing || isDue
                state.watched[header.id] = watched
                if isDue { state.tookOverAt = now }
                return isDue
            }
        }
    }

    private func finish(_ header: TransactionHeader, _ rounds: TransactionRounds) async {
        let begin = Tasks.now
        let failure = await rounds.finish(header, timeout: Self.timeout)
        state.withLock { if $0.watched[header.id] != nil { $0.watched[header.id] = Watched(since: begin) } }
        guard let failure else { return }
        warn("keys stay locked until \(Configuration.list("shard", header.members.map(\.shard))) all answer", failure)
    }

    private func sweep(_ backlog: TransactionBacklog, before time: UInt64, _ rounds: TransactionRounds) async {
        let sweep = await withTaskGroup(of: (Int, TransactionBacklog?).self) { group in
            for partner in backlog.partners {
                group.addTask { (partner, await self.backlog(of: partner, .linearizable, rounds)) }
            }
            return await group.reduce(into: TransactionSweep(of: backlog, before: time)) { sweep, answer in
                answer.1.map { sweep.note($0, of: answer.0, for: shard) }
            }
        }
        _ = try? await rounds.send(
            .forget(sweep), to: shard, timeout: Self.timeout)
    }
    private func backlog(of shard: Int, _ strength: ReadStrength, _ rounds: TransactionRounds) async
        -> TransactionBacklog?
    {
        do {
            let answer = try await rounds.ask(.backlog, of: shard, strength, timeout: Self.timeout)
            return try? TransactionCoding.backlogs.decode(answer)
        } catch {
            warn("their records are kept until shard \(shard) answers", error)
            return nil
        }
    }

    private func warn(_ consequence: String, _ failure: TriremeError) {
        guard failure.code != .stopped else { return }
        let isDue = state.withLock { state in
            guard state.warnedAt.map({ $0 + .seconds(30) <= Tasks.now }) ?? true else { return false }
            state.warnedAt = Tasks.now
            return true
        }
        if isDue { log("transactions: \(consequence) (\(failure))") }
    }
}

extension TransactionHeader {
    /// If its coordinator's clock is right.
    fileprivate func age(at shard: Int, time: UInt64) -> Duration {
        let deadline = members.first { $0.shard == shard }?.deadline ?? .max
        return .microseconds(Self.lifeMicroseconds - min(Self.lifeMicroseconds, deadline - min(deadline, time)))
    }
}
