// Replies that a client does not read. Many clients write all their commands before they read the first reply, so commands are taken
// on and the replies kept, up to a bound.
import NIOCore

/// What a connection knows of the replies that its socket does not take. Not touched while the socket takes them.
struct RespUnread {
    /// There are too many: nothing more is executed until the client has read most of them.
    var isFull = false
    /// Bytes that went to the channel while its socket was full. Less what still waits there, it tells whether the client reads.
    var given = 0
    /// Bytes that waited there when it was last looked at: this connection's part of the loop's sum.
    var counted = 0
    var patience: Scheduled<Void>?
}

extension RespConnection {
    /// Small replies that wait for the socket share storage of `storageBytes`; they go to the channel once there are `pieceBytes`.
    private static var storageBytes: Int { 65_536 }
    private static var pieceBytes: Int { 49_152 }

    /// The socket is full: whether the output is so large that it goes to the channel all the same.
    func isPiece() -> Bool {
        guard output.readableBytes >= Self.pieceBytes else {
            output.reserveCapacity(Self.storageBytes)
            return false
        }
        unread.given += output.readableBytes
        return true
    }

    /// After such a piece: stops taking commands at the bound. Who reads, if slowly, then goes on later; who reads nothing may be
    /// waiting for the commands to be taken, which cannot end well.
    func boundUnread(_ channel: any Channel) {
        count(unread: buffered(channel))
        let configuration = loop.configuration
        guard !unread.isFull,
            unread.counted >= configuration.unreadBytesMaximum
                || loop.unreadBytes >= configuration.unreadBytesOfAllMaximum
        else { return }
        unread.isFull = true
        watchUnread(channel)
    }

    private func count(unread bytes: Int) {
        loop.unreadBytes += bytes - unread.counted
        unread.counted = bytes
    }

    private func watchUnread(_ channel: any Channel) {
        let taken = unread.given - buffered(channel)
        unread.patience = loop.eventLoop.assumeIsolated().scheduleTask(
            in: .seconds(Int64(loop.configuration.unreadSeconds))
        ) {
            guard self.unread.isFull, !self.isClosed else { return }
            let buffered = self.buffered(channel)
            guard self.unread.given - buffered == taken else { return self.watchUnread(channel) }
            self.loop.logger.warning(
                "RESP: a client's connection was closed, since it sent commands and did not read the replies",
                metadata: ["client": "\(self.address)", "unreadBytes": "\(buffered)"])
            channel.close(promise: nil)
        }
    }

    /// The socket takes replies again.
    func endUnread() {
        count(unread: 0)
        unread.isFull = false
        unread.patience?.cancel()
        unread.patience = nil
    }

    private func buffered(_ channel: any Channel) -> Int {
        (try? channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
    }
}
