// The moves that one host runs for operators and services. Each does only what the directory still lists for it, so two never undo each other.
import Synchronization
import TriremeText

final class RunningMoves: Sendable {
    /// Other releases read these two.
    struct Report: Sendable {
        let move: Directory.Move
        /// The ranges that it may be moving now.
        let active: KeyRanges
        let words: String
    }
    struct Answer: Sendable {
        /// Of the directory that the host's moves obey.
        let version: UInt64
        let reports: [Report]
    }
    private struct Entry {
        let move: Directory.Move
        let since: ContinuousClock.Instant = .now
        /// Without the directory's quorum, a move runs unlisted.
        var wasListed: Bool
        var isStopped: Bool = false
        var active: KeyRanges = KeyRanges([])
        var progress: MoveProgress = MoveProgress()
    }
    private static let answers: Wire<Answer> = TransactionCoding.wire()
    private static let pause: Duration = .milliseconds(20)

    private let base: HostBase
    private let entries: Mutex<[UInt64: Entry]> = Mutex([:])

    init(_ base: HostBase) {
        self.base = base
        base.network.answer(.moves) { [weak self] question, reply in
            if let self { reply(Self.answers.encode(answer(stopping: String(decoding: question, as: UTF8.self)))) }
        }
    }

    // MARK: Between hosts

    /// By host, from those that answer.
    ///
    /// - Parameter name: of a move that has to stop.
    func survey(stopping name: String = "") async -> [Int: Answer] {
        let hosts = base.store.directory?.records.hosts.filter { $1.incarnation != nil }.map(\.key) ?? [base.id]
        return await base.network.ask(all: hosts, .moves, Array(name.utf8), timeout: .seconds(2)).compactMapValues {
            try? Self.answers.decode($0)
        }
    }

    private func answer(stopping name: String) -> Answer {
        let version = base.store.directory?.version ?? 0
        return entries.withLock { entries in
            for (id, entry) in entries where entry.move.name == name { entries[id]?.isStopped = true }
            return Answer(
                version: version,
                reports: entries.values.map {
                    Report(move: $0.move, active: $0.active, words: $0.progress.words(since: $0.since))
                })
        }
    }

    // MARK: One move

    /// Returns when nothing is left for this move to do. Later moves may have taken some of its ranges.
    func run(
        _ move: Directory.Move, isListed: Bool, by mover: Mover, _ rounds: TransactionRounds,
        progress listener: (@Sendable (MoveProgress) -> Void)?
    ) async throws(TriremeError) -> MoveProgress {
        entries.withLock { $0[move.id] = Entry(move: move, wasListed: isListed) }
        defer { entries.withLock { $0[move.id] = nil } }
        let tell: @Sendable (MoveProgress) -> Void = { [self] progress in
            entries.withLock { $0[move.id]?.progress = progress }
            listener?(progress)
        }
        try await awaitEarlier(than: move, rounds, tell)
        var progress = MoveProgress()
        while case let ranges = share(of: move.id, begins: true), !ranges.isEmpty {
            let work = Task { [progress] in try await mover.move(ranges, after: progress, progress: tell) }
            let watch = Task {
                while (try? await Task.sleep(for: Self.pause)) != nil {
                    if share(of: move.id) != ranges { work.cancel() }
                }
            }
            let result = await withTaskCancellationHandler {
                await work.result
            } onCancel: {
                work.cancel()
            }
            watch.cancel()
            progress = entries.withLock { $0[move.id]?.progress } ?? progress
            guard case .failure(let error as TriremeError) = result else { break }
            guard work.isCancelled else { throw error }
            // ◆ Whoever has stopped the move takes its end to mean that no more ranges go.
            let settled = await Task { try await rounds.awaitHandOvers(of: ranges, at: move.target) }.result
            if case .failure(let error as TriremeError) = settled { throw error }
            if Task.isCancelled { throw .moveIsCancelled }
        }
        return progress
    }

    /// The ranges that the move may still take.
    private func share(of id: UInt64, begins: Bool = false) -> KeyRanges {
        entries.withLock { entries in
            guard var entry = entries[id] else { return KeyRanges([]) }
            let listed = base.store.directory?.records.moves.first { $0.id == id }?.ranges
            entry.wasListed = entry.wasListed || listed != nil
            let ranges = (entry.isStopped ? nil : entry.wasListed ? listed : entry.move.ranges) ?? KeyRanges([])
            if begins { entry.active = ranges }
            entries[id] = entry
            return ranges
        }
    }

    private func awaitEarlier(than move: Directory.Move, _ rounds: TransactionRounds, _ tell: (MoveProgress) -> Void)
        async throws(TriremeError)
    {
        let version = base.store.directory?.version ?? 0
        while case let ranges = share(of: move.id), !ranges.isEmpty {
            let rival = await survey().first { _, answer in
                answer.reports.contains {
                    $0.move.id != move.id && (answer.version < version ? $0.move.ranges : $0.active).overlaps(ranges)
                }
            }
            guard let rival else { return try await rounds.awaitHandOvers(of: ranges, at: move.target) }
            var progress = MoveProgress()
            progress.obstacle = "host \(rival.key) still runs an earlier move of these ranges: see trireme change list"
            tell(progress)
            guard (try? await Task.sleep(for: Self.pause * 5)) != nil else { throw .moveIsCancelled }
        }
    }

    /// Waits for later moves that take the same ranges to the same shard. Throws unless all ranges are there then.
    func checkIsDone(_ move: Directory.Move, _ rounds: TransactionRounds) async throws(TriremeError) {
        var astray: KeyRanges {
            KeyRanges(move.ranges.all.filter { rounds.router.atlas.owner(ofRange: $0) != move.target })
        }
        while true {
            let others =
                base.store.directory?.records.moves.filter { $0.id != move.id && $0.target == move.target } ?? []
            try await rounds.awaitHandOvers(of: move.ranges, at: move.target)
            guard case let ranges = astray, !ranges.isEmpty else { return }
            guard others.contains(where: { $0.ranges.overlaps(ranges) }) else {
                throw TriremeError(
                    .conflict,
                    "somebody has cancelled the move or begun another one, so \(ranges.brief) are not in shard \(move.target): see trireme shard list"
                )
            }
            guard (try? await Task.sleep(for: Self.pause * 10)) != nil else { throw .moveIsCancelled }
        }
    }
}

extension MoveProgress {
    func words(since: ContinuousClock.Instant, laterRanges: Int = 0) -> String {
        "\(Format.grouped(leftRanges + laterRanges)) ranges are left"
            + (movedBytes + copiedBytes > 0 ? ", " + Format.copied(movedBytes + copiedBytes, in: .now - since) : "")
            + (obstacle.map { "; waiting, as \($0)" } ?? "")
    }
}
