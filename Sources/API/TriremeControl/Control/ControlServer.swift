// Serves a control's socket inside somebody else's program, where no main loop does.
import Dispatch

package final class ControlServer: @unchecked Sendable {
    private let socket: ControlSocket?
    private let source: (any DispatchSourceRead)?
    private let chore: Chore

    /// - Parameter serve: answers a request if one waits. It is also called four times a second, even without a socket.
    package init(_ socket: ControlSocket?, serve: @escaping @Sendable () -> Void) {
        let queue = DispatchQueue(label: "trireme-operator")
        (self.socket, chore) = (socket, Chore(on: queue, serve))
        source = socket.map { DispatchSource.makeReadSource(fileDescriptor: $0.descriptor, queue: queue) }
        source?.setEventHandler(handler: serve)
        // The descriptor has to stay open until Dispatch has let go of it.
        source?.setCancelHandler { extendLifetime(socket) }
        source?.activate()
    }
    deinit {
        socket?.removeFile()
        source?.cancel()
    }
}
