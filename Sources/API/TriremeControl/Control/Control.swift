// What answers the operator's commands, through the socket in a data directory or through an admin address.
import Synchronization
import TriremeConfiguration
import TriremeCore

/// A request and its answer are one line each.
package protocol Control: AnyObject, Sendable {
    /// Whether a user who may only read can ask this.
    func onlyReads(_ request: String) -> Bool
    /// - Parameter caller: names the user and its address, for the log.
    func answer(_ request: String, from caller: String) async throws -> ControlAnswer
}

package enum ControlAnswer: Sendable {
    /// Writes a backup to a descriptor, and may block. Returns why it has ended early.
    package typealias Stream = @Sendable (Int32) -> String?

    case line(String)
    case stream(Stream)
}

/// Why a request is refused, or has no answer.
package struct ControlError: Explained, CustomStringConvertible {
    package let sentence: Sentence
    package var description: String { sentence.text }
    @_disfavoredOverload
    package init(_ description: some StringProtocol) { sentence = Sentence(String(description)) }
    package init(_ sentence: Sentence) { self.sentence = sentence }
}

/// Leads from a shard's replica to its host, which starts later. It does not keep the host alive.
package final class HostLead: Sendable {
    private struct State {
        weak var control: (any Control)?
        var file: @Sendable () -> Configuration
    }
    private let state: Mutex<State>

    package init(file: @escaping @Sendable () -> Configuration) { state = Mutex(State(file: file)) }

    package func attach(_ control: any Control, file: @escaping @Sendable () -> Configuration) {
        state.withLock { $0 = State(control: control, file: file) }
    }
    package var control: (any Control)? { state.withLock { $0.control } }
    /// The whole cluster file, with the members in force.
    package var file: Configuration { state.withLock { $0.file }() }
}
