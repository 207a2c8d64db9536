// Has one replica read its key file again. A request during its start is not lost: the file is read when the start is over.
import Logging
import Synchronization
import Trireme

final class KeyReload: Sendable {
    private struct State {
        weak var host: ReplicaHost?
        /// The cause of a request that waits for the start.
        var due: String?
    }
    private let logger: Logger
    private let state: Mutex<State> = Mutex(State())

    init(logger: Logger) { self.logger = logger }

    func attach(_ host: ReplicaHost) {
        let due: String? = state.withLock { state in
            state.host = host
            return state.due.take()
        }
        if let due, let refusal = reload(because: due) { logger.error("\(due): \(refusal)") }
    }

    /// Returns why the replica has refused the file, if it has.
    func reload(because cause: String) -> String? {
        let host = state.withLock { state in
            let host = state.host
            state.due = host == nil ? cause : nil
            return host
        }
        do { try host?.reloadKeys() } catch {
            return "\(error.message); the secrets that were read before stay in use"
        }
        return nil
    }
}
