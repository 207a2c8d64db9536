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
        guard let envelope = sessionEnvelope() else { return true }
        return submit(.close, .close, envelope)
    }

    /// SESSION.RUN id number oldest-unanswered command…
    func runInSession() -> Bool {
        guard var envelope = sessionEnvelope() else { return true }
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
        sessions.current = (.run, envelope)
        defer { sessions.current = nil }
        return perform(found)
    }

    /// For the session that the first argument names. `nil`: it names none, and that has been answered.
    private func sessionEnvelope() -> Envelope? {
        guard argument(1).count <= 64, let id = SessionID(text(1)), id.number != 0 else {
            reply(RespError.invalidSession)
            return nil
        }
        // A cluster that has begun with a backup gives the numbers of later sessions again.
        guard id.cluster == loop.configuration.cluster else {
            reply(otherShardsError(id) ?? RespError.foreignSession(id, here: loop.configuration.cluster))
            return nil
        }
        var envelope = Envelope()
        envelope.session = id.number
        return envelope
    }

    private func submit(_ control: SessionControl, _ request: RespSessions.Request, _ envelope: Envelope) -> Bool {
        var envelope = envelope
        envelope.isControl = true
        sessions.current = (request, envelope)
        defer { sessions.current = nil }
        waiting.hasCommandsBefore = false
        return finishSubmitting(control.withBytes { loop.submit($0, envelope, tag: nextTag) }, .log, isRead: false)
    }
}
