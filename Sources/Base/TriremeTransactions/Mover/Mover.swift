// Moves any number of ranges to one shard, a few at a time. It keeps nothing, so a second run goes on where the first has stopped.
import TriremeConfiguration

/// How far a move is.
public struct MoveProgress: Sendable, Equatable {
    /// How many ranges have moved.
    public fileprivate(set) var movedRanges: Int = 0
    /// How many bytes those had.
    public fileprivate(set) var movedBytes: Int = 0
    /// How many bytes have been copied of the ranges that are moving now.
    public fileprivate(set) var copiedBytes: Int = 0
    /// How many ranges are still in other shards.
    public fileprivate(set) var leftRanges: Int = 0
    /// No range has kept its writes waiting for longer.
    public fileprivate(set) var longestFreeze: Duration = .zero

    /// Why the last attempt has failed, while the mover tries again.
    package var obstacle: String?
    /// A copy has differed from its source, so all later ranges are frozen while they are copied.
    package fileprivate(set) var hasMissedChanges: Bool = false
    package static let missedChanges: String =
        "the service has changed a part without calling noteChange, so the ranges take no commands while they are copied again: note every change"
    /// They are too large, and stay where they are.
    package fileprivate(set) var stuck: KeyRanges = KeyRanges([])

    package init() {}

    fileprivate mutating func note(ranges: Int, bytes: Int, frozen: Duration) {
        (movedRanges, movedBytes, longestFreeze) = (
            movedRanges + ranges, movedBytes + bytes, max(longestFreeze, frozen)
        )
    }
}

package struct Mover: Sendable {
    /// Each step of a survey is short. So many of them share a round trip.
    private static var surveySteps: Int { 4 }
    /// A move gives up when nothing has moved for so long.
    private static var stallTimeout: Duration { .seconds(10) }

    private let coordinator: Coordinator
    private let target: Int
    private let onlySource: Int?
    private let pace: MovePace
    /// The directory has the target, and it takes only one shard with each number.
    package var isTargetListed: Bool = false
    private var rounds: TransactionRounds { coordinator.rounds }

    /// - Parameter source: ranges that somebody else takes from this shard meanwhile stay where they are.
    package init(_ coordinator: Coordinator, from source: Int? = nil, to target: Int, pace: MovePace = .automatic) {
        (self.coordinator, onlySource, self.target, self.pace) = (coordinator, source, target, pace)
    }

    package func move(
        _ ranges: KeyRanges, after earlier: MoveProgress = MoveProgress(),
        progress tell: (@Sendable (MoveProgress) -> Void)?
    )
        async throws(TriremeError) -> MoveProgress
    {
        guard rounds.router.atlas[target] != nil else { throw rounds.router.map.unknown(target) }
        var (progress, movedAt) = (earlier, Tasks.now)
        progress.copiedBytes = 0
        var (source, longAttempts, watch) = (Int?.none, 0, IdleWatch([], rounds))
        var size = ChunkSize(isStreamed: false, canBeLean: false)
        try await checkCanMove(target)
        do { try await checkIsOnlyOneWithItsNumber() } catch {
            // The first shard may be lost, and has no part in this move.
            guard isTargetListed, TransactionRounds.passing.contains(error.code) else { throw error }
        }
        try await checkHasRoom(for: ranges)
        while true {
            let left = ranges.all.map { (range: $0, owner: rounds.router.atlas.owner(ofRange: $0)) }.filter {
                $0.owner != target && onlySource ?? $0.owner == $0.owner && !progress.stuck.contains(range: $0.range)
            }
            progress.leftRanges = left.count + progress.stuck.count
            tell?(progress)
            progress.obstacle = nil
            guard let owner = left.first?.owner else {
                guard progress.stuck.isEmpty else { throw Self.tooLarge(progress.stuck) }
                return progress
            }
            let (own, begin) = (left.filter { $0.owner == owner }.map(\.range), Tasks.now)
            // An attempt that has copied for long is no stall, unless that happens again and again.
            func hasTime() -> Bool {
                if Tasks.now > begin + Self.stallTimeout / 2, longAttempts < 2 {
                    (movedAt, longAttempts) = (Tasks.now, longAttempts + 1)
                }
                return Tasks.now < movedAt + Self.stallTimeout
            }
            do throws(TriremeError) {
                try Self.checkCancellation()
                if source != owner {
                    try await checkCanMove(owner)
                    let isStreamed = try await canStream(from: owner)
                    let canBeLean = isStreamed ? try await haveLeanStreams([owner, target]) : false
                    if !isStreamed { try await survey(KeyRanges(own), at: owner) }
                    (source, movedAt, size) = (
                        owner, Tasks.now, ChunkSize(isStreamed: isStreamed, canBeLean: canBeLean)
                    )
                    watch = IdleWatch([owner, target], rounds)
                    if canBeLean, own.count > size.count {
                        let first = KeyRanges(own.prefix(size.count))
                        let bytes = await self.bytes(of: first, at: owner)
                        if size.wouldGrow(at: bytes, ofRanges: first.count), await watch.findOut() { size.grow() }
                    }
                    continue
                }
                let chunk = KeyRanges(
                    spans: Array(KeyRanges(own.prefix(size.count)).spans.prefix(RangeMove.rangesMaximum)))
                let request = RangeMove.Request(id: .random(), source: owner, target: target, ranges: chunk)
                let streaming = StreamCopy.Terms(
                    isLean: size.isLean, freezesFirst: progress.hasMissedChanges, pace: pace, shards: watch
                ) { [progress] in
                    var present = progress
                    (present.copiedBytes, present.obstacle) = ($0, $1)
                    tell?(present)
                }
                let result = try await Transfer(coordinator, request, streaming: size.isStreamed ? streaming : nil)
                    .run()
                let isAvoided = size.note(result, ofRanges: chunk.count, isIdle: watch.areIdle())
                switch result {
                case .refused where isAvoided, .needsPlainStream: movedAt = Tasks.now
                case .differs:
                    (progress.hasMissedChanges, progress.obstacle, movedAt) = (
                        true, MoveProgress.missedChanges, Tasks.now
                    )
                case .moved(let bytes, let frozen):
                    progress.note(ranges: chunk.count, bytes: bytes, frozen: frozen)
                    (movedAt, longAttempts) = (Tasks.now, 0)
                case .refused(.busy, _):
                    progress.obstacle = "other ranges are leaving shard \(owner)"
                    try? await Tasks.sleep(for: .milliseconds(100))
                    movedAt = Tasks.now
                case .refused(.tooLarge, _):
                    (progress.stuck, movedAt) = (KeyRanges(spans: progress.stuck.spans + chunk.spans), Tasks.now)
                case .refused(let refusal, let shard):
                    if case .moved(let runs) = refusal { rounds.router.atlas.learn(runs) }
                    let (error, mayPass) = refusal.explanation(of: "the move of \(chunk.brief)", at: shard)
                    guard mayPass, hasTime() else { throw error }
                    progress.obstacle = error.message
                    try? await Tasks.sleep(for: .milliseconds(100))
                }
            } catch {
                guard TransactionRounds.passing.contains(error.code), !Task.isCancelled, hasTime()
                else {
                    throw TriremeError(
                        error.code,
                        "\(progress.movedRanges) of \(progress.movedRanges + left.count) ranges have moved, and the next try goes on with the rest: \(error.message)",
                        cause: error)
                }
                progress.obstacle = error.message
                try? await Tasks.sleep(for: .milliseconds(200))
            }
        }
    }

    package static func tooLarge(_ ranges: KeyRanges) -> TriremeError {
        TriremeError(
            .commandTooLarge,
            "all ranges have moved but \(ranges.brief), since a range can move with \(RangeMove.bytesMaximum >> 20) MiB at most: remove some keys there, or leave it at that"
        )
    }

    private static func checkCancellation() throws(TriremeError) {
        if Task.isCancelled { throw .moveIsCancelled }
    }

    /// It also learns where the shard's ranges are.
    private func checkCanMove(_ shard: Int) async throws(TriremeError) {
        guard try await rounds.learnRanges(of: shard, timeout: Transfer.stepTimeout)?.canMove != true else { return }
        throw TransactionRefusal.immovable.explanation(of: "the move", at: shard).0
    }

    private func canStream(from source: Int) async throws(TriremeError) -> Bool {
        for shard in [source, target] {
            guard try await rounds.streams(of: shard, .linearizable)?.canStream == true else { return false }
        }
        return true
    }

    private func haveLeanStreams(_ shards: [Int]) async throws(TriremeError) -> Bool {
        for shard in shards {
            guard try await rounds.ask(.leanStreams, of: shard, timeout: Transfer.stepTimeout) == ShardInquiry.yes
            else { return false }
        }
        return true
    }

    /// Otherwise the first ranges would fill the target, and the last would be refused.
    private func checkHasRoom(for ranges: KeyRanges) async throws(TriremeError) {
        guard let free = try await rounds.sizes(of: target)?.roomBytes else { return }
        var needed = 0
        for source in Set(ranges.all.map(rounds.router.atlas.owner)).subtracting([target]).sorted() {
            needed += await bytes(of: ranges, at: source)
        }
        guard needed > free else { return }
        throw TransactionRefusal.noRoom(neededBytes: needed, freeBytes: free).explanation(of: "the move", at: target)
            .error
    }

    /// 0 from a shard that cannot tell.
    private func bytes(of ranges: KeyRanges, at shard: Int) async -> Int {
        let sizes = (try? await rounds.sizes(of: shard))?.ranges ?? []
        return sizes.reduce(0) { $0 + (ranges.contains(range: $1.range) ? $1.bytes : 0) }
    }

    /// Two cluster files may each have added a shard with this number. Only the first to tell the first shard its name gets ranges ◆.
    private func checkIsOnlyOneWithItsNumber() async throws(TriremeError) {
        let atlas = rounds.router.atlas
        guard atlas[target]?.ranges.isEmpty == true, let first = atlas.map.shards.first?.id,
            try await rounds.learnRanges(of: target, timeout: Transfer.stepTimeout)?.runs.isEmpty != false
        else { return }
        guard case .named(let own) = try await rounds.send(.name(shard: target, .random()), to: target),
            case .named(let known) = try await rounds.send(.name(shard: target, own), to: first)
        else { throw TransactionRefusal.immovable.explanation(of: "the move", at: first).0 }
        guard known != own else { return }
        throw TriremeError(
            .invalidConfiguration,
            "shard \(first) knows another shard \(target) than the one that this host reaches, so nothing has moved: give all hosts the cluster file with the shard \(target) that got ranges first"
        )
    }

    /// Lets the source find the keys while it still takes writes for them.
    private func survey(_ ranges: KeyRanges, at source: Int) async throws(TriremeError) {
        while try await rounds.ask(.surveyed(ranges), of: source, timeout: Transfer.stepTimeout) != ShardInquiry.yes {
            try Self.checkCancellation()
            let failures = await withTaskGroup(of: TriremeError?.self) { group in
                for _ in 0..<Self.surveySteps { group.addTask { await failure(of: .survey(ranges), at: source) } }
                return await group.reduce(into: [TriremeError]()) { if let failure = $1 { $0.append(failure) } }
            }
            // A shard with a full disk still answers reads.
            if let failure = failures.first { throw failure }
        }
    }
    private func failure(of step: MoveStep, at shard: Int) async -> TriremeError? {
        do { _ = try await rounds.send(step, to: shard) } catch { return error }
        return nil
    }
}
