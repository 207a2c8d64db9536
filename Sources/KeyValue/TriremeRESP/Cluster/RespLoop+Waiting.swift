// The way back for the reply to a command that waits for a lock. The event loop's thread.
import NIOCore
import Trireme
import TriremeKeyValue

extension RespLoop {
    /// The command stays in flight until its ticket has a reply. Later replies of its connection wait behind it.
    func awaitReply(_ ticket: UInt64, to number: UInt32, ofConnection index: Int) {
        guard let node = configuration.node else { preconditionFailure("a command waits without shards") }
        let (late, isRead) = (node.lateReplies, ticket > KeyValueRefusal.readTicketsAfter)
        // The shard itself ends a command's wait sooner, unless it has lost its quorum.
        let timeout = TimeAmount.microseconds(Int64(LockQueue.timeoutMicroseconds)) + .seconds(isRead ? 0 : 3)
        let timer = eventLoop.scheduleTask(in: timeout) { late.giveUp(ticket) }
        let finish: @Sendable ([UInt8]) -> Void = { [self] reply in
            node.host.post(to: eventLoop) { [self] in
                timer.cancel()
                endWait(of: number, ofConnection: index, reply)
            }
        }
        let isKnown = late.listen(to: ticket) { finish($0 ?? (isRead ? KeyValueRefusal.overdue : .lost).reply) }
        if !isKnown { finish((isRead ? KeyValueRefusal.overdue : .forgotten).reply) }
    }

    func resubmit(_ command: [UInt8], as number: UInt32, ofConnection index: Int) {
        guard command.withUnsafeBytes({ submit($0, tag: UInt64(index) << 32 | UInt64(number)) }) != nil else { return }
        endWait(of: number, ofConnection: index, KeyValueRefusal.overdue.reply)
    }

    private func endWait(of number: UInt32, ofConnection index: Int, _ reply: [UInt8]) {
        guard let connection = connections[index] else {
            preconditionFailure("a wait has ended for a connection that is gone")
        }
        reply.withUnsafeBytes { connection.complete(number, .executed($0)) }
        goOn(with: connection)
    }
}
