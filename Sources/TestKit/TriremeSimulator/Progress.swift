// How far long work has come, said now and then to whoever waits for it.
import Synchronization

/// Counts steps of any threads.
package final class Progress: Sendable {
    /// Short work says nothing.
    private static let patience = Duration.seconds(5)
    private static let interval = Duration.seconds(10)

    private let what: String
    private let total: Int
    private let write: (@Sendable (String) -> Void)?
    private let begun = ContinuousClock.now
    private let state: Mutex<(done: Int, dueAt: ContinuousClock.Instant)>

    /// - Parameters:
    ///   - what: is counted, in the plural.
    ///   - write: takes one line at a time; `nil`: nobody waits.
    package init(_ what: String, of total: Int, write: (@Sendable (String) -> Void)?) {
        self.what = what
        self.total = total
        self.write = write
        state = Mutex((0, begun + Self.patience))
    }

    package func step() {
        guard let write else { return }
        let now = ContinuousClock.now
        let done = state.withLock { state -> Int? in
            state.done += 1
            guard now >= state.dueAt, state.done < total else { return nil }
            state.dueAt = now + Self.interval
            return state.done
        }
        if let done { write(Self.line(what, done, of: total, after: (now - begun).inSeconds)) }
    }

    package static func line(_ what: String, _ done: Int, of total: Int, after seconds: Double) -> String {
        let left = seconds / Double(done) * Double(total - done)
        let time = left < 90 ? "\(Int(left.rounded(.up))) s" : "\(Int((left / 60).rounded(.up))) min"
        return "\(done) of \(total) \(what), about \(time) left"
    }
}
