// Serves a control's socket inside somebody else's program, where no main loop does.
import Dispatch
import Synchronization

package final class ControlServer: @unchecked Sendable {
    private let source: any DispatchSourceRead
    private let chore: Chore
    private let socket: ControlSocket

    /// - Parameter serve: answers a request if one waits. It is also called four times a second.
    package init(_ socket: ControlSocket, serve: @escaping @Sendable () -> Void) {
        let queue = DispatchQueue(label: "trireme-operator")
        source = DispatchSource.makeReadSource(fileDescriptor: socket.descriptor, queue: queue)
        source.setEventHandler(handler: serve)
        // The descriptor has to stay open until Dispatch has let go of it.
        source.setCancelHandler { extendLifetime(socket) }
        source.activate()
        (chore, self.socket) = (Chore(on: queue, serve), socket)
    }
    deinit {
        socket.removeFile()
        source.cancel()
    }
}
