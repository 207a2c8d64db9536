// Where a replica's thread leaves its latest report for the other threads of the process.
import CTrireme
import Synchronization
import TriremeCore

public final class ReportBoard: Sendable {
    private struct State {
        var report: ReplicaReport
        /// What those who wait for changes were told last.
        var told: ReplicaReport
        var listeners: [UInt64: @Sendable (ReplicaReport?) -> Void] = [:]
        var nextListener: UInt64 = 0
        var isClosed = false
        var putAt: UInt64?
        var stuck: StuckCall?

        var current: ReplicaReport {
            var report = report
            if !isClosed, let putAt, trm_monotonic_nanoseconds().elapsed(since: putAt) > Readiness.hungNanoseconds {
                report.readiness = .hung
            }
            if let stuck { report.note(stuck: stuck) }
            return report
        }
        /// Those who have to hear of `report`.
        mutating func listeners(for report: ReplicaReport) -> [@Sendable (ReplicaReport?) -> Void] {
            guard report.differs(from: told) else { return [] }
            told = report
            return Array(listeners.values)
        }
    }
    private let state: Mutex<State>
    /// Keeps the news that a replica hangs before the news that it goes on.
    private let telling = Mutex(())
    /// How long the replica's disk took for what the log gave it, one write at a time.
    public let diskTimes = TimeBuckets()

    public init(_ report: ReplicaReport) {
        state = Mutex(State(report: report, told: report))
    }

    public var report: ReplicaReport { state.withLock { $0.current } }

    var stuck: StuckCall? { state.withLock { $0.stuck } }
    /// False while the replica reads its disk.
    package var hasReported: Bool { state.withLock { $0.putAt != nil || $0.isClosed } }

    /// The reactor's thread only. Listeners are called on it, where something changed.
    func put(_ report: ReplicaReport) {
        let listeners = state.withLock { state -> [@Sendable (ReplicaReport?) -> Void] in
            guard !state.isClosed else { return [] }
            state.report = report
            state.putAt = trm_monotonic_nanoseconds()
            return state.listeners(for: report)
        }
        if !listeners.isEmpty { telling.withLock { _ in for listener in listeners { listener(report) } } }
    }
    /// For another thread: tells the listeners if the reactor hangs, or the state machine is stuck.
    public func watch(stuck: StuckCall? = nil) {
        telling.withLock { _ in
            let (report, listeners) = state.withLock { state in
                state.stuck = stuck
                let report = state.current
                return (report, report.isUnresponsive ? state.listeners(for: report) : [])
            }
            for listener in listeners { listener(report) }
        }
    }
    /// The replica has ended, or was left behind: nothing follows. Any thread.
    public func close() {
        let (report, listeners) = state.withLock { state in
            state.report.readiness = .ended
            state.isClosed = true
            defer { state.listeners.removeAll() }
            return (state.report, Array(state.listeners.values))
        }
        for listener in listeners {
            listener(report)
            listener(nil)
        }
    }

    /// Calls `listener` with the present report and with each that differs, then once with `nil` when the replica has ended.
    ///
    /// - Returns: what ``leave(_:)`` takes.
    public func listen(_ listener: @escaping @Sendable (ReplicaReport?) -> Void) -> UInt64 {
        let (number, report, isClosed) = state.withLock { state in
            let number = state.nextListener
            state.nextListener += 1
            if !state.isClosed { state.listeners[number] = listener }
            return (number, state.current, state.isClosed)
        }
        listener(report)
        if isClosed { listener(nil) }
        return number
    }
    public func leave(_ number: UInt64) { state.withLock { _ = $0.listeners.removeValue(forKey: number) } }
}
