// What one partition of a typed service tells those who watch it. It is no part of the replicated state.
import Synchronization

package struct ServiceFigures: Sendable, Equatable {
    /// One case of the service's commands, since this replica has started.
    package struct Case: Sendable, Equatable {
        package var executed: UInt64
        package var refused: UInt64
        /// In the service's `execute`. It is an estimate, since only some of the quick commands are timed.
        package var nanoseconds: UInt64

        package init(executed: UInt64, refused: UInt64, nanoseconds: UInt64) {
            (self.executed, self.refused, self.nanoseconds) = (executed, refused, nanoseconds)
        }
    }

    /// The thread that executes posts to it, and any thread reads it.
    package final class Board: Sendable {
        private let posted: Mutex<ServiceFigures> = Mutex(ServiceFigures())

        package init() {}
        package var figures: ServiceFigures { posted.withLock { $0 } }
        package func post(_ figures: ServiceFigures) { posted.withLock { $0 = figures } }
    }

    package var gauges: [String: Double] = [:]
    package var cases: [String: Case] = [:]
    package var pendingTimers: Int = 0

    package init() {}

    /// Adds another partition's.
    package mutating func add(_ other: ServiceFigures) {
        gauges.merge(other.gauges, uniquingKeysWith: +)
        cases.merge(other.cases) {
            Case(
                executed: $0.executed &+ $1.executed, refused: $0.refused &+ $1.refused,
                nanoseconds: $0.nanoseconds &+ $1.nanoseconds)
        }
        pendingTimers += other.pendingTimers
    }
}
