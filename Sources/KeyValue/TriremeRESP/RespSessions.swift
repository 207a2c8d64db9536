// Which of a connection's commands in flight belong to sessions, and how their outcomes are worded. Owned by its event loop's thread.
import Trireme
import TriremeRuntime

/// The sessions themselves are the cluster's. A connection holds none, so a client may go on at any replica.
struct RespSessions {
    enum Request { case open, run, close }

    /// Set while a session's command is submitted.
    var current: (request: Request, envelope: Envelope)?
    /// The shard of that session, where it is another one.
    var foreignShard: Int?
    /// The commands that went without an envelope, with their sessions' shards.
    var guests: [UInt32: Int] = [:]
    /// By command: a copy with its ranges, for the case that the session repeats a refusal which a move has outdated.
    var spares: [UInt32: (bytes: [UInt8], ranges: [Int])] = [:]
    /// The commands whose refusals may be outdated, and that could not be sent again. They stay until nothing is in flight.
    var doubtful: Set<UInt32> = []
    /// So many of the next commands go one at a time, since such a refusal has met a pipeline.
    var alone: Int = 0
    private var inFlight: [UInt32: Request] = [:]
    var isEmpty: Bool { inFlight.isEmpty }
    func isRunning(_ number: UInt32) -> Bool { inFlight[number] == .run }

    @inline(__always)
    mutating func noteSent(_ number: UInt32) { if let current { inFlight[number] = current.request } }

    /// Returns the reply, where it differs from that to a command without a session.
    mutating func complete(_ number: UInt32, _ outcome: CommandOutcome, in cluster: ClusterID) -> String? {
        guard let request = inFlight.removeValue(forKey: number) else { return nil }
        guests[number] = nil
        spares[number] = nil
        if inFlight.isEmpty { doubtful = [] }
        switch (request, outcome) {
        case (.open, .executed(let reply)):
            return SessionID(reply: reply, in: cluster).map { "$\($0.description.utf8.count)\r\n\($0)\r\n" }
        case (.close, .executed), (.close, .refused(.ruledOut(.sessionEnded))): return "+OK\r\n"
        case (_, .refused(.ruledOut(.sessionEnded))): return RespError.sessionEnded
        case (_, .refused(.ruledOut(.numberRetired))): return RespError.numberRetired
        case (_, .refused(.ruledOut(.tooManySessions))): return RespError.tooManySessions
        case (_, .unknown(.faulty(.dropped))): return RespError.replyDropped
        default: return nil
        }
    }
}

extension RespError {
    static let sessionEnded =
        "-NOSESSION the session is closed or has expired, so nothing more of it is executed: open a new one\r\n"
    static let numberRetired =
        "-ERR the number is below an oldest-unanswered that the session has sent, so its outcome is forgotten: read the keys to learn it\r\n"
    static let tooManySessions =
        "-ERR the cluster has as many sessions as it allows: close some, or wait until idle ones expire\r\n"
    static let replyDropped =
        "-REPLYDROPPED the command was executed before, and its reply is not kept: read the keys, and raise oldest-unanswered as replies come\r\n"
    static let sessionInTransaction =
        "-ERR a transaction cannot contain the commands of sessions: send them outside MULTI\r\n"
    static let invalidIdle = "-ERR the idle timeout must be 10 to 2592000000 milliseconds (30 days)\r\n"
    static let invalidSession = "-ERR that is not a session's ID: use the reply of SESSION.OPEN\r\n"
    static let invalidNumbers =
        "-ERR oldest-unanswered must be 0 or more, and the number 0 to \(CommandID.window - 1) above it and below 2^61\r\n"

    static func foreignSession(_ session: SessionID, here: ClusterID) -> String {
        "-NOSESSION the session is of cluster \(session.cluster), and this is cluster \(here): open a new one here\r\n"
    }
    static func notForSessions(_ name: String) -> String {
        "-ERR a session takes commands on keys, and '\(name)' is not one: send it without a session\r\n"
    }
}
