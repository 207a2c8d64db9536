// SESSION.OPEN, SESSION.RUN and SESSION.CLOSE: commands that are executed once, however often and wherever they are sent (PROTOCOL §16).
import Trireme
import TriremeKeyValue
import TriremeRuntime

extension RespConnection {
    func openSession() -> Bool {
        guard let idle = parseInteger(argument(1)),
            let control = try? SessionControl.open(idle: .milliseconds(idle), loop.configuration.sessions)
        else { return refuse(RespError.invalidIdle) }
        return submit(control, .open, Envelope())
    }

    func closeSession() -> Bool {
        guard let envelope = sessionEnvelope(takesGuests: false)?.envelope else { return true }
        return submit(.close, .close, envelope)
    }

    /// SESSION.RUN id number oldest-unanswered command…
    func runInSession() -> Bool {
        guard let session = sessionEnvelope(takesGuests: loop.carriesSessions) else { return true }
        var envelope = session.envelope
        guard let number = parseInteger(argument(2)), let oldest = parseInteger(argument(3)), oldest >= 0,
            oldest <= number, number - oldest < CommandID.window, number < Envelope.numberMaximum / 2
        else { return refuse(RespError.invalidNumbers) }
        (envelope.number, envelope.oldestUnanswered) = (UInt64(number), UInt64(oldest))
        // A command that has to wait is parsed again.
        loop.parser.dropArguments(4)
        guard let found = loop.table.find(argument(0)) else {
            return refuseWhole(RespError.unknownCommand(loop.parser.arguments))
        }
        guard found.verb.isOnKeys else { return refuse(RespError.notForSessions(found.spec.name)) }
        guard found.takes(argumentCount) else { return refuse(RespError.wrongArity(found.spec.name)) }
        if login.isRestricted, refusesCommand() { return true }
        (sessions.current, sessions.foreignShard) = ((.run, envelope), session.shard)
        defer { sessions.current = nil }
        return perform(found)
    }

    /// For the session that the first argument names, with its shard if that is another one. `nil`: it names none, and that has been answered.
    private func sessionEnvelope(takesGuests: Bool) -> (envelope: Envelope, shard: Int?)? {
        guard argument(1).count <= 64, let id = SessionID(text(1)), id.number != 0 else {
            reply(RespError.invalidSession)
            return nil
        }
        var envelope = Envelope()
        envelope.session = id.number
        // A cluster that has begun with a backup gives the numbers of later sessions again.
        guard id.cluster != loop.configuration.cluster else { return (envelope, nil) }
        guard let shard = shard(of: id), let node = loop.configuration.node else {
            reply(RespError.foreignSession(id, here: loop.configuration.cluster))
            return nil
        }
        if takesGuests { return (envelope, shard) }
        // Such a session was closed with its shard.
        reply(
            loop.carriesSessions && node.host.hints.wasRemoved(shard)
                ? "+OK\r\n" : RespError.sessionOfShard(shard, here: node.shard))
        return nil
    }

    private func submit(_ control: SessionControl, _ request: RespSessions.Request, _ envelope: Envelope) -> Bool {
        if pipeline.isRefused { return refuseForOverload() }
        var envelope = envelope
        envelope.isControl = true
        sessions.current = (request, envelope)
        defer { sessions.current = nil }
        waiting.hasCommandsBefore = false
        return finishSubmitting(control.withBytes { loop.submit($0, envelope, tag: nextTag) }, .log, isRead: false)
    }
}
