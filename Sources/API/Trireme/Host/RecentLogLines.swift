// The last lines of a replica's log, for its live page.
import Glibc
import Synchronization

package final class RecentLogLines: Sendable {
    package struct Line: Sendable {
        /// Since 1970.
        package let seconds: Int
        package let isWarning: Bool
        package let text: String
    }
    private static let kept = 40
    private let state = Mutex<[Line]>([])

    package init() {}

    /// The oldest comes first.
    package var lines: [Line] { state.withLock { $0 } }

    package func note(_ text: String, isWarning: Bool) {
        let line = Line(seconds: time(nil), isWarning: isWarning, text: text)
        state.withLock { lines in
            lines.append(line)
            if lines.count > Self.kept { lines.removeFirst() }
        }
    }
}
