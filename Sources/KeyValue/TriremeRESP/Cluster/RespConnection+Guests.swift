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
        waiting.hasCommandsBefore = route.way(isRead: false) == .later
        guard !waiting.hasCommandsBefore else { return false }
        let bytes = KeyValueSessionCommand(
            session: envelope.session, shard: sessions.foreignShard ?? node.shard, number: envelope.number,
            oldestUnanswered: envelope.oldestUnanswered, isGuest: isGuest
        ).bytes(around: command)
        let refusal = bytes.withUnsafeBytes { loop.submit($0, isGuest ? nil : envelope, tag: nextTag) }
        if refusal == nil, isGuest {
            sessions.guests[submitted] = sessions.foreignShard
        } else if refusal == nil {
            sessions.spares[submitted] = (bytes, ranges)
            if sessions.alone > 0 { (route.fence, sessions.alone) = (submitted, sessions.alone - 1) }
        }
        return finishSubmitting(refusal, .log, isRead: false)
    }

    /// A session repeats its first reply for good. If that is a refusal, the keys may have come back since, or the command may have been
    /// executed elsewhere ◆. And a session that has ended here may have lived on with its keys. So the command is sent once more without
    /// the session's envelope. Returns whether it is.
    @inline(never)
    func repeatsAsGuest(_ number: UInt32, after outcome: CommandOutcome) -> Bool {
        let refusal = outcome.reply.flatMap(KeyValueRefusal.init)
        switch (refusal, outcome) {
        case (.moved, _), (.split, _), (.overdue, _), (.unnumbered, _), (_, .refused(.ruledOut(.sessionEnded))): break
        default: return false
        }
        guard let spare = sessions.spares.removeValue(forKey: number), let node = loop.configuration.node,
            refusal == .unnumbered || spare.ranges.contains(where: node.ranges.hasSeenMove)
        else { return false }
        // ◆ It must not be executed after a later command of its pipeline, nor such a one's second copy before it.
        guard submitted == number &+ 1, sessions.doubtful.isEmpty else {
            sessions.doubtful.insert(number)
            sessions.alone += 1
            return false
        }
        sessions.guests[number] = node.shard
        route.fence = number
        // Outcomes are being collected, and nothing may be submitted meanwhile.
        node.host.post(to: loop.eventLoop) { [loop, index] in
            loop.resubmit(KeyValueSessionCommand.asGuest(spare.bytes), as: number, ofConnection: index)
        }
        return true
    }
}
