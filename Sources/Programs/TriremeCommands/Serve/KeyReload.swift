// Has one replica read its key file again. A SIGHUP during its start is not lost: the file is read when the start is over.
import Logging
import Synchronization
import Trireme

final class KeyReload: Sendable {
    private struct State {
        weak var host: ReplicaHost?
        var isDue: Bool = false
    }
    private let logger: Logger
    private let state: Mutex<State> = Mutex(State())

    init(logger: Logger) { self.logger = logger }

    func attach(_ host: ReplicaHost) {
        let isDue = state.withLock { state in
            state.host = host
            return state.isDue
        }
        if isDue { _ = reload() }
    }

    /// Returns false if the replica has refused the file.
    func reload() -> Bool {
        let host = state.withLock { state in
            let host = state.host
            state.isDue = host == nil
            return host
        }
        do { try host?.reloadKeys() } catch {
            logger.error("SIGHUP: \(error.message); the secrets that were read before stay in use")
            return false
        }
        return true
    }
}
