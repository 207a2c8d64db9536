// A replica's secrets, where the thread that reads the key file meets the one that encrypts.
import Synchronization

package final class KeyRing: Sendable {
    package static let secretsMaximum: Int = 8

    private struct State {
        var secrets: [any SharedSecret]
        var version: Int = 1
        /// The secrets with which this replica reaches a majority.
        var working: [any SharedSecret] = []
        var isFileRefused: Bool = false
    }

    /// Whether plaintext is refused. Nothing changes it while the replica runs.
    package let isRequired: Bool
    let makeSalt: @Sendable () -> Salt
    private let state: Mutex<State>

    /// - Parameters:
    ///   - secrets: 1 to ``secretsMaximum``, by rising number.
    ///   - makeSalt: must never give the same value twice, in any process.
    package init(_ secrets: [any SharedSecret], isRequired: Bool, makeSalt: @escaping @Sendable () -> Salt) {
        precondition((1...Self.secretsMaximum).contains(secrets.count))
        self.isRequired = isRequired
        self.makeSalt = makeSalt
        state = Mutex(State(secrets: secrets))
    }

    /// The replica uses these secrets from its next round of greetings on.
    ///
    /// - Returns: false, and nothing changes, if that would cut the replica off from a majority that it reaches now.
    package func replace(by secrets: [any SharedSecret]) -> Bool {
        precondition((1...Self.secretsMaximum).contains(secrets.count))
        return state.withLock { state in
            let kept = state.working.filter { old in secrets.contains { $0.isSame(as: old) } }
            guard state.working.isEmpty || !kept.isEmpty else { return false }
            state.working = kept
            state.secrets = secrets
            state.version += 1
            return true
        }
    }

    package var secrets: [any SharedSecret] { state.withLock { $0.secrets } }

    /// Whether the key file was refused when it was last read. A restart would then not give these secrets.
    package var isFileRefused: Bool {
        get { state.withLock { $0.isFileRefused } }
        set { state.withLock { $0.isFileRefused = newValue } }
    }

    /// Notes which secrets of that version work, by their place. Returns the secrets if they have changed since.
    func exchange(version: inout Int, works: (Int) -> Bool) -> [any SharedSecret]? {
        state.withLock { state in
            guard state.version == version else {
                version = state.version
                return state.secrets
            }
            state.working.removeAll(keepingCapacity: true)
            for place in state.secrets.indices where works(place) { state.working.append(state.secrets[place]) }
            return nil
        }
    }
}
