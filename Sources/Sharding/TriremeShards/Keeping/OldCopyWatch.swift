// Finds out from a host's replicas whether its data directory is an old copy (PROTOCOL §23). Any thread.
import Glibc
import Synchronization
import TriremeRuntime

/// A replica asks its members what they remember of it. The registers have no such step, so their keeper relies on the replicas beside it.
final class OldCopyWatch: Sendable {
    /// A shard that has no quorum must not stop the registers. This runs from when the first replica has read its disk.
    private static let recallTimeout: Duration = .seconds(5)
    /// For a host on which no replica begins to read its disk.
    private static let startTimeout: Duration = .seconds(60)

    private enum Finding { case nothing, oldCopy, repaired }
    private struct State {
        var finding: Finding
        /// The shards whose replicas have not voted since the host started. Each has its board once its start has begun.
        var awaited: [Int: ReportBoard?]
        var recallEnd: ContinuousClock.Instant?
    }
    /// A replica may end the process with its finding, and its next start finds nothing.
    private let mark: String
    private let since: ContinuousClock.Instant = .now
    private let state: Mutex<State>

    /// - Parameter shards: those that have run here, with their votes on a disk.
    init(in dataDirectory: String, awaiting shards: [Int]) {
        mark = dataDirectory + "/old-copy"
        state = Mutex(
            State(
                finding: access(mark, F_OK) == 0 ? .oldCopy : .nothing,
                awaited: Dictionary(uniqueKeysWithValues: shards.map { ($0, nil) })))
    }

    /// - Parameter board: `nil` for a replica that begins empty.
    func watch(_ board: ReportBoard?, ofShard shard: Int) {
        state.withLock { if $0.awaited[shard] != nil { $0.awaited[shard] = board.map { .some($0) } } }
    }

    var isOldCopy: Bool { state.withLock { $0.finding == .oldCopy } }

    /// Uses the disk. One repair voids all earlier votes, so the findings of further replicas add nothing.
    func noteOldCopy() {
        let isNews: Bool = state.withLock { state in
            guard state.finding == .nothing else { return false }
            state.finding = .oldCopy
            return true
        }
        if isNews { _ = SmallFile(path: mark).write([]) }
    }

    /// - Parameter isDurable: the host's next start is the new incarnation, too.
    func noteRepair(isDurable: Bool) {
        if isDurable { unlink(mark) }
        state.withLock { ($0.finding, $0.awaited) = (.repaired, [:]) }
    }

    /// Whether the host may vote on registers.
    func review() -> Bool {
        state.withLock { state in
            let boards: [Int: ReportBoard] = state.awaited.compactMapValues(\.self)
            for (shard, board) in boards where board.hasReported {
                let report: ReplicaReport = board.report
                state.recallEnd = state.recallEnd ?? .now + Self.recallTimeout
                if report.members.dropFirst(report.me).first?.isVoting == true { state.awaited[shard] = nil }
            }
            if let end = state.recallEnd ?? (boards.isEmpty ? since + Self.startTimeout : nil), .now > end {
                state.awaited = [:]
            }
            return state.awaited.isEmpty && state.finding != .oldCopy
        }
    }
}
