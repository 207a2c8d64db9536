// Replies that a client does not read. Many clients write all their commands before they read the first reply, so commands are taken
// on and the replies kept, up to a bound.
import NIOCore

/// What a connection knows of the replies that its socket does not take. Not touched while the socket takes them.
struct RespUnread {
    /// A full connection reads so far ahead. That lets a client finish a pipeline that is nearly written.
    static var readAheadBytes: Int { 1 << 20 }
    /// A client that has more to write, and reads nothing for this long, waits in its write. Libraries time out after 3 s or more.
    fileprivate static var blockedTimeout: TimeAmount { .seconds(1) }

    /// There are too many: nothing more is executed until the client has read most of them.
    var isFull = false
    /// Bytes that went to the channel while its socket was full. Less what still waits there, it tells whether the client reads.
    var given = 0
    /// Bytes that waited there when it was last looked at: this connection's part of the loop's sum.
    var counted = 0
    var patience: Scheduled<Void>?
    fileprivate var blockedTimer: Scheduled<Void>?
    /// Bytes of commands that have come since.
    var received: Int = 0
    /// Such a client may be blocked in writing, and read only once all its commands are taken.
    var isStillWriting: Bool { received >= 256 << 10 }
    /// While any are counted. A connection that has ended may still hold replies.
    var channel: (any Channel)?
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
        let wasCrowded = loop.replyRoom.isCrowded
        unread.channel = channel
        count(unread: buffered(channel))
        // Others wait from now on, so nobody may sit on replies.
        if loop.replyRoom.isCrowded, !wasCrowded { for connection in loop.connections { connection?.stopUntilRead() } }
        if isAtBound { stopUntilRead() }
    }

    private var ownBound: Int {
        max(
            loop.configuration.unreadBytesMaximum,
            unread.isStillWriting ? loop.configuration.unreadBytesOfAllMaximum / 4 * 3 : 0)
    }
    private var isAtBound: Bool { unread.counted >= ownBound || loop.replyRoom.isScarce }

    /// Commands have come while replies wait.
    func noteUnread(inputBytes: Int) {
        unread.received += inputBytes
        guard unread.isFull, unread.isStillWriting, !isAtBound else { return }
        unread.isFull = false
        unread.patience.take()?.cancel()
    }

    private func stopUntilRead() {
        if let channel = unread.channel, !exchange(&unread.isFull, with: true) { watchUnread(channel) }
    }

    /// The connection is full, and has stopped reading. A client that waits in a write would time out, and send its pipeline again.
    func watchBlockedWriter() {
        guard unread.blockedTimer == nil, let channel = unread.channel else { return }
        let taken = unread.given - buffered(channel)
        unread.blockedTimer = loop.eventLoop.assumeIsolated().scheduleTask(in: RespUnread.blockedTimeout) {
            self.unread.blockedTimer = nil
            guard self.unread.isFull, self.unread.given - self.buffered(channel) == taken else { return self.resume() }
            self.refuseRest(with: RespError.unreadReplies)
        }
    }

    /// Only replies that were not foreseen can come this far.
    @inline(__always)
    func mustDrop(replyBytes: Int) -> Bool {
        replyBytes > 4_096
            && (unread.counted + output.readableBytes >= ownBound + (192 << 20)
                || loop.replyRoom.isExhausted && (replyBytes > Self.storageBytes || unread.counted > 0))
    }

    private func count(unread bytes: Int) {
        loop.replyRoom.add(unreadBytes: bytes - unread.counted, on: loop.eventLoop)
        unread.counted = bytes
        if loop.replyRoom.canServe, !loop.isClosed { loop.eventLoop.execute { [loop] in loop.replyRoom.serve() } }
    }

    private func watchUnread(_ channel: any Channel, idleSeconds: Int = 0) {
        let taken = unread.given - buffered(channel)
        unread.patience = loop.eventLoop.assumeIsolated().scheduleTask(
            in: .seconds(Int64(loop.configuration.unreadSeconds))
        ) {
            guard self.unread.isFull else { return }
            let buffered = self.buffered(channel)
            self.count(unread: buffered)
            // Others may have given room back, and this client may wait in a write.
            if !self.isClosed { self.noteUnread(inputBytes: 0) }
            defer { self.resume() }
            guard self.unread.isFull else { return }
            // A trickle must not keep the others waiting.
            let least = self.loop.replyRoom.isCrowded ? 1 << 20 : 1
            guard self.unread.given - buffered - taken < least else { return self.watchUnread(channel) }
            // A slow reader's system takes bytes in large steps.
            if case let idle = idleSeconds + self.loop.configuration.unreadSeconds,
                idle < self.loop.configuration.calmUnreadSeconds, !self.loop.replyRoom.isScarce
            {
                return self.watchUnread(channel, idleSeconds: idle)
            }
            defer { channel.close(promise: nil) }
            guard self.loop.replyRoom.mayWarn(at: self.loop.eventLoop.now) else { return }
            self.loop.logger.warning(
                "RESP: a client's connection was closed, since it sent commands and did not read the replies",
                metadata: ["client": "\(self.address)", "unreadBytes": "\(buffered)"])
        }
    }

    /// The socket takes replies again.
    func endUnread() {
        count(unread: 0)
        unread.isFull = false
        (unread.channel, unread.received) = (nil, 0)
        unread.patience?.cancel()
        unread.patience = nil
        unread.blockedTimer.take()?.cancel()
    }

    func buffered(_ channel: any Channel) -> Int {
        (try? channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
    }
}
