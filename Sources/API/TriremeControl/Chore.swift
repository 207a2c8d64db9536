// Periodic work beside the reactor.
import Dispatch

/// Does something four times a second on a queue of its own, until it is cancelled or dropped.
package final class Chore: @unchecked Sendable {
    private static let everyNanoseconds: UInt64 = 250_000_000
    private let timer: any DispatchSourceTimer

    /// Only the queue uses it.
    private var stride: UInt64 = 1

    /// - Parameter stride: asked after each call, for how many of the usual intervals pass until the next one.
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
