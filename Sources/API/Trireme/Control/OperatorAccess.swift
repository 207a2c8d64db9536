// How the operator's commands reach an embedded replica whose configuration is operable.
import Logging
import Synchronization
import TriremeControl

package final class OperatorAccess: Sendable {
    private let state: Mutex<(control: ReplicaControl, server: ControlServer)?> = Mutex(nil)

    /// `nil` unless it is open.
    package var control: ReplicaControl? { state.withLock { $0?.control } }

    /// Does nothing unless the replica's configuration asks for it.
    package func open(to host: ReplicaHost, directory: String, logger: Logger, lead: HostLead? = nil) {
        guard host.configuration.isOperable else { return }
        let control = ReplicaControl(host, directory: directory, logger: logger, lead: lead)
        let server = ControlServer(control.socket) { control.serve(milliseconds: 0) }
        state.withLock { $0 = (control, server) }
    }

    /// Call it when the replica has ended. A command that waits for its change gets 3 s to hear the result.
    func close() {
        guard let (control, server) = state.withLock({ $0.take() }) else { return }
        control.finish(serves: false)
        extendLifetime(server)
    }
}
