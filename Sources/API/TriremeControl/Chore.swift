// Periodic work beside the reactor.
import Dispatch

/// Does something four times a second on a queue of its own, until it is cancelled or dropped.
package final class Chore: @unchecked Sendable {
    private static let everyNanoseconds: UInt64 = 250_000_000
    private let timer: any DispatchSourceTimer

    package convenience init(_ label: String, _ body: @escaping @Sendable () -> Void) {
        self.init(on: DispatchQueue(label: label), body)
    }
    package init(on queue: DispatchQueue, _ body: @escaping @Sendable () -> Void) {
        timer = DispatchSource.makeTimerSource(queue: queue)
        // The chores of all shards come at the same moments, so that they share a wake-up.
        let now = DispatchTime.now().uptimeNanoseconds
        timer.schedule(
            deadline: DispatchTime(uptimeNanoseconds: now - now % Self.everyNanoseconds),
            repeating: .nanoseconds(Int(Self.everyNanoseconds)))
        timer.setEventHandler(handler: body)
        timer.activate()
    }
    deinit { timer.cancel() }
    package func cancel() { timer.cancel() }
}
