// Orders batches without commands for the subscribers at one replica, one at a time, as `Replica.advanceFeeds` does.
import TriremeExecution
import TriremeRuntime

final class EmptyBatchClient {
    private var port: PortClient

    init?(_ gateway: ClientGateway) {
        guard let port = gateway.makePort(capacity: 1, replyBytes: 4_096) else { return nil }
        self.port = PortClient(port: port, capacity: 1)
    }
    deinit { port.leave() }

    /// Returns false while the last one is in flight, or the replica refuses.
    func order() -> Bool {
        port.collect { _, _ in }
        var envelope = Envelope()
        envelope.isControl = true
        return HoldControl.nothing.bytes.withUnsafeBytes { port.submit($0, envelope, tag: 0) } == nil
    }
}
