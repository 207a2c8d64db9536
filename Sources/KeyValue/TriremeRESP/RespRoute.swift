// Whether a connection's read goes past the log, and how its outcomes are put back in order. Owned by its event loop's thread.
import TriremeRuntime

/// A read that follows an unanswered command of its connection is sent as a command, so it sees that command and waits for nothing (PROTOCOL §11 ◆).
struct RespRoute {
    enum Way: Equatable {
        case log
        case read(ReadMode)
        /// Once those before it have their replies.
        case later
    }
    /// After so many reads in a row, a pipeline that never runs empty is emptied once. Otherwise one write would keep it on the log for ever.
    private static var loggedReadsMaximum: Int { 1_024 }

    /// READMODE LOCAL has come.
    var isLocal = false
    /// The number of the last command that went to the log, while it has no outcome.
    private var lastLogged: UInt32?
    private var loggedReads = 0
    /// The last read, while it has no outcome. Local and linearizable reads have separate queues, so one could overtake the other.
    private var lastRead: (number: UInt32, isLocal: Bool)?

    /// A command that may wait for a lock outside of its keys' queues, while it has no outcome. Nothing may pass it ◆.
    var fence: UInt32?
    var hasLogged: Bool { lastLogged != nil }

    @inline(__always)
    func way(isRead: Bool) -> Way {
        guard fence == nil else { return .later }
        guard isRead else { return .log }
        guard lastLogged == nil else { return loggedReads < Self.loggedReadsMaximum ? .log : .later }
        if let lastRead, lastRead.isLocal != isLocal { return .later }
        return isLocal ? .read(.local) : .read(.linearizable)
    }
    @inline(__always)
    mutating func noteSent(_ number: UInt32, _ way: Way, isRead: Bool) {
        guard way == .log else {
            lastRead = (number, isLocal)
            return
        }
        lastLogged = number
        loggedReads = isRead ? loggedReads &+ 1 : 0
    }
    @inline(__always)
    mutating func noteCompleted(_ number: UInt32) {
        if lastLogged == number { lastLogged = nil }
        if fence == number { fence = nil }
        if lastRead?.number == number { lastRead = nil }
    }
}

/// Outcomes that came before their turn. That is rare: one before them waits for a lock, or a command is refused while a read still waits.
struct RespEarlyOutcomes {
    private var outcomes: [UInt32: (outcome: CommandOutcome, reply: [UInt8]?)] = [:]
    var isEmpty: Bool { outcomes.isEmpty }

    mutating func keep(_ outcome: CommandOutcome, of number: UInt32) {
        outcomes[number] = (outcome, outcome.reply.map(Array.init))
    }
    /// Removes an outcome. Where it has a reply, only the copy is valid.
    mutating func take(_ number: UInt32) -> (outcome: CommandOutcome, reply: [UInt8]?)? {
        outcomes.removeValue(forKey: number)
    }
}
