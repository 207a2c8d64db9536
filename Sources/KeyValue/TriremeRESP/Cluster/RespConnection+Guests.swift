// How a session's commands reach a shard whose ranges may move, so that a retry works at their next owner (PROTOCOL §20).
import Trireme
import TriremeKeyValue
import TriremeRuntime

extension RespConnection {
    /// Submits the command in the encoder with its session and number. Returns `nil` for one without keys in a session of this shard, and
    /// otherwise as ``submit()``.
    func submitCarried(_ envelope: Envelope, at node: RespClusterNode) -> Bool? {
        let (command, isGuest) = (loop.encoder.command, sessions.foreignShard != nil)
        guard let ranges = KeyValueCommand(command)?.ranges, !ranges.isEmpty else {
            return sessions.foreignShard.map { refuse(RespError.sessionOfShard($0, here: node.shard)) }
        }
        guard command.count + KeyValueSessionCommand.headerBytes <= loop.commandBytesMaximum else {
            return refuse(RespError.oversize(limitBytes: loop.commandBytesMaximum - KeyValueSessionCommand.headerBytes))
        }
        waiting.hasCommandsBefore = route.way(isRead: false, mayUseLog: false) == .later
        guard !waiting.hasCommandsBefore else { return false }
        var header = KeyValueSessionCommand(
            session: envelope.session, shard: sessions.foreignShard ?? node.shard, number: envelope.number,
            oldestUnanswered: envelope.oldestUnanswered, isGuest: isGuest)
        let refusal = header.bytes(around: command).withUnsafeBytes {
            loop.submit($0, isGuest ? nil : envelope, tag: nextTag)
        }
        if refusal == nil, isGuest {
            sessions.guests.insert(submitted)
        } else if refusal == nil, ranges.contains(where: node.ranges.hasSeenMove) {
            header.isGuest = true
            sessions.spares[submitted] = header.bytes(around: command)
        }
        return finishSubmitting(refusal, .log, isRead: false)
    }

    /// A session repeats its first reply for good. If that is a refusal, the keys may have come back since, or the command may have been
    /// executed elsewhere ◆. So it is sent once more without the session's envelope. Returns whether it is.
    func repeatsAsGuest(_ number: UInt32, after refusal: KeyValueRefusal) -> Bool {
        switch refusal {
        case .moved, .split, .overdue: break
        default: return false
        }
        guard let spare = sessions.spares.removeValue(forKey: number), let node = loop.configuration.node else {
            return false
        }
        sessions.guests.insert(number)
        // ◆ It must not be executed after a later command of its pipeline.
        guard submitted == number &+ 1 else { return false }
        route.fence = number
        // Outcomes are being collected, and nothing may be submitted meanwhile.
        node.host.post(to: loop.eventLoop) { [loop, index] in loop.resubmit(spare, as: number, ofConnection: index) }
        return true
    }
}
