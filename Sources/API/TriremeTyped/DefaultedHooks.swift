// Tells the test kit of a hook that was due and fell to its default, as one with a mistyped signature does.
import Synchronization

package final class DefaultedHooks: Sendable {
    /// Only the test kit sets it, on the thread that executes.
    @TaskLocal package static var current: DefaultedHooks?

    private let signatures: Mutex<[String]> = Mutex([])

    package init() {}

    package var all: [String] { signatures.withLock { $0 } }

    static func note(_ signature: String) {
        current?.signatures.withLock { if !$0.contains(signature) { $0.append(signature) } }
    }
}
