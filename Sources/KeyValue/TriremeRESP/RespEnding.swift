// When a client's connection ends. Owned by the event loop's thread.

/// The reasons for a connection to end. None of them ends it while a command that it has taken still needs a reply.
struct RespEnding {
    private enum Phase { case serving, retiring, passing, stopped }

    private var phase: Phase = .serving
    /// The client has shut its sending side. The commands that it sent before still run.
    private(set) var isInputClosed: Bool = false

    var takesCommands: Bool { phase != .stopped }
    /// Another server has the port now, and gets the connection once no reply is owed.
    var isPassing: Bool { phase == .passing }

    /// The connection ends the next time that it has answered all of its input.
    mutating func retire() { if phase == .serving { phase = .retiring } }
    mutating func pass() { if phase == .serving { phase = .passing } }
    mutating func stopTakingCommands() { phase = .stopped }
    mutating func noteInputClosed() { isInputClosed = true }

    /// - Parameters:
    ///   - owesReply: a command is in flight, or waits for copies or for another thread.
    ///   - isBlocked: a whole command waits in the input for room.
    ///   - hasInput: the input has bytes, if only part of a command.
    func isDue(owesReply: Bool, isBlocked: Bool, hasInput: Bool) -> Bool {
        guard !owesReply, !isPassing else { return false }
        return phase == .stopped || !isBlocked && (isInputClosed || phase == .retiring && !hasInput)
    }
}
