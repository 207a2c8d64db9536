// Finds out from a host's replicas whether its data directory is an old copy (PROTOCOL §23). Any thread.
import Glibc
import Synchronization
import TriremeRuntime

/// A replica asks its members what they remember of it. That may show an old copy even while a keeper is down, which ``RestartDoubt`` would need.
final class OldCopyWatch: Sendable {
    /// A shard that has no quorum must not stop the registers. This runs from when its replica has read its disk.
    private static let recallTimeout: Duration = .seconds(5)
    /// A shard whose disk hangs must not stop the registers either. This runs from the host's start.
    private static let startTimeout: Duration = .seconds(60)

    private enum Finding { case nothing, oldCopy, repaired }
    private struct Awaited {
        /// `nil` until the replica's start has begun.
        var board: ReportBoard?
        var recallEnd: ContinuousClock.Instant?
    }
    private struct State {
        var finding: Finding
        var hasMark: Bool
        /// The shards whose replicas have not voted since the host started.
        var awaited: [Int: Awaited]
    }
    /// A replica may end the process with its finding, and its next start finds nothing.
    private let mark: String
    private let since: ContinuousClock.Instant = .now
    private let state: Mutex<State>
    /// Whether an earlier process has left a finding. The host then has to start as another incarnation ◆.
    let wasMarked: Bool

    /// - Parameter shards: those that have run here, with their votes on a disk.
    init(in dataDirectory: String, awaiting shards: [Int]) {
        let path: String = dataDirectory + "/old-copy"
        let isMarked: Bool = access(path, F_OK) == 0
        (mark, wasMarked) = (path, isMarked)
        let awaited: [Int: Awaited] = isMarked ? [:] : Dictionary(uniqueKeysWithValues: shards.map { ($0, Awaited()) })
        state = Mutex(State(finding: isMarked ? .repaired : .nothing, hasMark: isMarked, awaited: awaited))
    }

    /// - Parameter board: `nil` for a replica that begins empty.
    func watch(_ board: ReportBoard?, ofShard shard: Int) {
        state.withLock { if $0.awaited[shard] != nil { $0.awaited[shard] = board.map { Awaited(board: $0) } } }
    }

    var isOldCopy: Bool { state.withLock { $0.finding == .oldCopy } }

    /// Uses the disk. One repair voids all earlier votes, so the findings of further replicas add nothing.
    func noteOldCopy() {
        let lacksMark: Bool = state.withLock { state in
            if state.finding == .nothing { state.finding = .oldCopy }
            return state.finding == .oldCopy && !state.hasMark
        }
        if lacksMark, SmallFile(path: mark).write([]) { state.withLock { $0.hasMark = true } }
    }

    func noteRepair() { state.withLock { ($0.finding, $0.awaited) = (.repaired, [:]) } }

    /// - Parameter isDurable: whether the host's present incarnation is on its disk.
    func dropMark(if isDurable: () -> Bool) {
        guard state.withLock({ $0.finding == .repaired && $0.hasMark }), isDurable() else { return }
        unlink(mark)
        state.withLock { $0.hasMark = false }
    }

    /// Whether the host may vote on registers.
    func review() -> Bool {
        state.withLock { state in
            for (shard, awaited) in state.awaited {
                var end: ContinuousClock.Instant = since + Self.startTimeout
                if let board = awaited.board, board.hasReported {
                    let report: ReplicaReport = board.report
                    end = awaited.recallEnd ?? .now + Self.recallTimeout
                    state.awaited[shard]?.recallEnd = end
                    if report.members.dropFirst(report.me).first?.isVoting == true { state.awaited[shard] = nil }
                }
                if .now > end { state.awaited[shard] = nil }
            }
            return state.awaited.isEmpty && state.finding != .oldCopy
        }
    }
}
