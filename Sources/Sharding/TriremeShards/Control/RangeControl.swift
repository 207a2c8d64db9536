// A host's answers to `trireme shard`, and to the pause of `trireme backup`. Requests come one at a time.
import Synchronization
import TriremeControl

package final class RangeControl: Sendable {
    /// The requests that need no administrator.
    static let questions: [Substring] = [
        "ranges", "reachable-ranges", "dispensable", "disputed", "moving", "move-obstacle", "sizes",
    ]
    /// A pause ends so long after its backup has died.
    package static let pauseLimit: Duration = .seconds(15)
    /// The command that asks gives up after 20 s.
    private static let stepTimeout: Duration = .seconds(4)
    /// The result of a move is dropped when its command has not asked for so long. The move itself goes on.
    private static let silenceTimeout: Duration = .seconds(5)

    private struct Job {
        var task: Task<Void, Never>?
        var askedAt: ContinuousClock.Instant = .now
        var progress: MoveProgress = MoveProgress()
        var result: Result<Void, TriremeError>?
    }
    private let host: any OperatedHost
    private let jobs: Mutex<[UInt64: Job]> = Mutex([:])

    /// The shards that did not answer the last survey.
    private let silent: Mutex<Set<Int>> = Mutex([])

    init(_ host: any OperatedHost) { self.host = host }

    /// `nil` for a request that is not one of these.
    func answer(_ words: [Substring], _ log: ChangeLog) throws -> String? {
        let number = words.count > 1 ? UInt64(words[1]) : nil
        switch (words.first, words.count, number) {
        case ("ranges", 1, _):
            try survey(needsOwners: true)
            return ranges
        case ("reachable-ranges", 1, _): return "\(KeyRanges(try survey(needsOwners: false))) \(ranges)"
        case ("dispensable", 1, _): return try dispensable()
        case ("sizes", 2, _) where !host.hasRanges: return ""
        case ("disputed", 1, _) where !host.hasRanges: return "\(KeyRanges([]))"
        case ("sizes", 2, let shard?): return try sizes(of: Int(clamping: shard))
        case ("disputed", 1, _):
            let rounds = try reachRanges().rounds
            let skipped = silent.withLock { $0 }
            return try blocking { "\(try await rounds.disputedRanges(skipping: skipped, timeout: Self.stepTimeout))" }
        case ("settle", 3, let target?):
            let (rounds, ranges) = (try reachRanges().rounds, try KeyRanges(words: words[2]))
            return try blocking {
                "\(try await rounds.settle(ranges, at: Int(clamping: target), timeout: Self.stepTimeout))"
            }
        case ("move", 3...4, let target?):
            let pace = words.dropFirst(3).first.flatMap { MovePace(word: $0) } ?? .automatic
            return try begin(KeyRanges(words: words[2]), to: Int(clamping: target), pace, log)
        case ("moving", 2, let ticket?): return try report(ticket)
        case ("move-obstacle", 2, let ticket?): return jobs.withLock { $0[ticket]?.progress.obstacle } ?? ""
        case ("move-stop", 2, let ticket?): jobs.withLock { $0[ticket]?.task }?.cancel()
        case ("pause", 2..., let id?):
            guard !host.isWithoutTransactions else { return "none" }
            do { try withPause(id, words) { try await $0.begin(Self.pauseLimit) } } catch let error as TriremeError
                where error.code == .unsupportedVersion
            {
                return "early"
            }
        case ("prolong", 2..., let id?): try withPause(id, words) { try await $0.prolong(Self.pauseLimit) }
        case ("resume", 2..., let id?): try withPause(id, words) { try await $0.end() }
        default: return nil
        }
        return "yes"
    }

    private func reachRanges() throws -> Coordinator {
        guard host.hasRanges else {
            throw ControlError("this service's ranges stay where they are: only those of a MovableService can move")
        }
        return try host.reachAll()
    }

    /// - Parameter words: of the request. After the pause's number stand the shards that it leaves out.
    private func withPause(
        _ id: UInt64, _ words: [Substring], _ body: @escaping @Sendable (TransactionPause) async throws -> Void
    ) throws {
        var pause = TransactionPause(try host.reachAll().rounds, id: UInt128(id), stepTimeout: Self.stepTimeout)
        pause.skipped = Set(words.dropFirst(2).compactMap { Int($0) })
        try blocking { [pause] in try await body(pause) }
    }

    /// Asks all shards for their ranges, and returns those that do not answer.
    @discardableResult private func survey(needsOwners: Bool) throws -> Set<Int> {
        guard host.hasRanges else { return [] }
        let rounds = try reachRanges().rounds
        let found = try blocking {
            needsOwners
                ? try await rounds.learnAllRanges(timeout: Self.stepTimeout)
                : Set(try await rounds.learnReachableRanges(timeout: Self.stepTimeout).keys)
        }
        silent.withLock { $0 = found }
        return found
    }

    /// The shards that do not answer and own no range, as a backup without them has to list them.
    private func dispensable() throws -> String {
        let (ids, file) = (try survey(needsOwners: true), host.links.configuration)
        let runs = host.links.router.atlas.places.runs.filter { $0.epoch > 0 }
        return file.shards.filter { ids.contains($0.id) }.map {
            "\(RemovedShard(lost: $0, of: file.clusterID, runs: runs))"
        }.joined(separator: "\t")
    }

    /// The ranges of each shard, by rising shard.
    private var ranges: String {
        host.links.router.atlas.map.shards.map { "\(KeyRanges(spans: $0.ranges))" }.joined(separator: " ")
    }

    /// A shard's keys and bytes, and then the number, keys and bytes of each of its largest ranges. Empty where it cannot tell.
    private func sizes(of shard: Int) throws -> String {
        let rounds = try reachRanges().rounds
        guard let all = try blocking({ try await rounds.sizes(of: shard) })?.ranges else { return "" }
        let largest = all.sorted { ($1.bytes, $0.range) < ($0.bytes, $1.range) }.prefix(3)
        let numbers =
            [all.reduce(0) { $0 + $1.keys }, all.reduce(0) { $0 + $1.bytes }]
            + largest.flatMap { [$0.range, $0.keys, $0.bytes] }
        return numbers.map(String.init).joined(separator: " ")
    }

    private func begin(_ ranges: KeyRanges, to target: Int, _ pace: MovePace, _ log: ChangeLog) throws -> String {
        let (coordinator, ticket) = (try reachRanges(), UInt64.random(in: 0 ... .max))
        jobs.withLock { $0[ticket] = Job() }
        let task = Task {
            let result = await run(ranges, to: target, pace, by: coordinator, ticket)
            if case .failure(let error) = result {
                log.note("it has failed: \(error.message)")
            } else {
                log.note("it is done")
            }
            jobs.withLock { $0[ticket]?.result = result }
        }
        jobs.withLock { $0[ticket]?.task = task }
        Task {
            await task.value
            while let askedAt = jobs.withLock({ $0[ticket]?.askedAt }), .now < askedAt + Self.silenceTimeout {
                try? await Task.sleep(for: .seconds(1))
            }
            jobs.withLock { $0[ticket] = nil }
        }
        return "\(ticket)"
    }

    private func run(
        _ ranges: KeyRanges, to target: Int, _ pace: MovePace, by coordinator: Coordinator, _ ticket: UInt64
    ) async
        -> Result<Void, TriremeError>
    {
        do {
            _ = try await host.steward.move(ranges, to: target, pace: pace, by: coordinator) { progress in
                self.jobs.withLock { $0[ticket]?.progress = progress }
            }
        } catch { return .failure(error) }
        return .success(())
    }

    /// Whether it is done, the ranges that have moved, the bytes that were copied, the longest freeze in microseconds, and the ranges that are too large.
    private func report(_ ticket: UInt64) throws -> String {
        let found = jobs.withLock { jobs in
            jobs[ticket]?.askedAt = .now
            return jobs[ticket]
        }
        guard let job = found else {
            throw ControlError(
                "the host has restarted, or has not heard from this command for \(Self.silenceTimeout): run it again to go on"
            )
        }
        if case .failure(let error) = job.result, error.code != .commandTooLarge || job.progress.stuck.isEmpty {
            throw ControlError(error.message)
        }
        let progress = job.progress
        return
            "\(job.result == nil ? 0 : 1) \(progress.movedRanges) \(progress.movedBytes + progress.copiedBytes) \(progress.longestFreeze.wholeNanoseconds / 1_000) \(progress.stuck)"
    }
}
