// Periodic work beside the reactor.
import Dispatch

/// Does something on a queue of its own, by default four times a second, until it is cancelled or dropped.
package final class Chore: @unchecked Sendable {
    private static let everyNanoseconds: UInt64 = 250_000_000
    private let timer: any DispatchSourceTimer

    /// Needs no lock, since only the timer's queue uses it once the timer runs.
    private var stride: UInt64 = 1

    /// - Parameter stride: returns the quarters of a second between two calls. The chore asks it after each call.
    package convenience init(
        _ label: String, stride: @escaping @Sendable () -> UInt64 = { 1 }, _ body: @escaping @Sendable () -> Void
    ) {
        self.init(on: DispatchQueue(label: label), stride: stride, body)
    }
    package init(
        on queue: DispatchQueue, stride: @escaping @Sendable () -> UInt64 = { 1 },
        _ body: @escaping @Sendable () -> Void
    ) {
        timer = DispatchSource.makeTimerSource(queue: queue)
        schedule(skipping: 0)
        timer.setEventHandler { [weak self] in
            body()
            guard let self, case let next = stride(), exchange(&self.stride, with: next) != next else { return }
            schedule(skipping: 1)
        }
        timer.activate()
    }
    /// The chores of all shards come at the same moments, so that they share a wake-up.
    private func schedule(skipping periods: UInt64) {
        let (now, period): (UInt64, UInt64) = (DispatchTime.now().uptimeNanoseconds, stride * Self.everyNanoseconds)
        timer.schedule(
            deadline: DispatchTime(uptimeNanoseconds: now - now % period + periods * period),
            repeating: .nanoseconds(Int(period)))
    }
    deinit { timer.cancel() }
    package func cancel() { timer.cancel() }
}
