// The sessions of one lane's load. The thread of the lane's clients; nothing is allocated after the first commands.
import Glibc
import Trireme

/// Gives commands to the sessions in turn: command k is number k / n of session k mod n. Outcomes come in that order too, so one count says
/// what each session still waits for.
struct ClientSessions {
    private var sessions: [SessionID] = []
    /// Room for the ids of one call.
    private var ids: [CommandID] = []
    /// The session of the next command, and that command's number.
    private var next: (turn: Int, number: UInt64) = (0, 0)
    /// The same for the oldest command without an outcome.
    private var oldest: (turn: Int, number: UInt64) = (0, 0)

    /// A lane's part of all sessions. Each lane needs one at least.
    static func share(of all: Int, lane: Int, lanes: Int) -> Int {
        lane < lanes ? max(1, (all + lanes - 1 - lane) / lanes) : 0
    }

    /// Opens the sessions. It tries again while the cluster has no sequencer, unless the run is over.
    init(count: Int, client: inout Client, isOver: () -> Bool) throws(TriremeError) {
        let cluster = client.cluster
        while sessions.count < count, !isOver() {
            var failure: TriremeError?
            do {
                while sessions.count + client.outstanding < count {
                    try client.submitOpenSession(idle: .seconds(7 * 86_400), tag: 0)
                }
            } catch {
                failure = error
            }
            client.collect(waitingAtMost: .milliseconds(50)) { _, outcome in
                switch outcome {
                case .reply(let reply): if let id = SessionID(reply: reply, in: cluster) { sessions.append(id) }
                case .refused(let error), .unknown(let error): failure = error
                }
            }
            guard let failure else { continue }
            guard [.overloaded, .unavailable, .outcomeUnknown].contains(failure.code) else { throw failure }
            usleep(1_000)
        }
    }

    /// Submits commands of one length with one call, and returns how many were taken.
    mutating func submit(_ commands: UnsafeRawBufferPointer, each length: Int, to client: inout Client, tag: UInt64)
        throws(TriremeError) -> Int
    {
        guard sessions.count > 1 else {
            let taken = try client.submit(commands, each: length, id: nextID, tag: tag)
            noteSubmitted(taken)
            return taken
        }
        let count = commands.count / length
        if ids.count < count { ids = Array(repeating: nextID, count: count) }
        var (place, written) = (next, exchange(&ids, with: []))
        written.withUnsafeMutableBufferPointer { ids in
            for index in 0..<count {
                ids[index] = id(at: place)
                place = place.turn &+ 1 == sessions.count ? (0, place.number &+ 1) : (place.turn &+ 1, place.number)
            }
        }
        defer { ids = written }
        let taken = try client.submit(
            commands.bytes, each: length, ids: written.span.extracting(first: count), tag: tag)
        let (rounds, turn) = (next.turn + taken).quotientAndRemainder(dividingBy: sessions.count)
        next = (turn, next.number &+ UInt64(rounds))
        return taken
    }

    var nextID: CommandID { id(at: next) }
    @inline(__always) private func id(at place: (turn: Int, number: UInt64)) -> CommandID {
        CommandID(
            session: sessions[place.turn], number: place.number,
            oldestUnanswered: oldest.number &+ (place.turn < oldest.turn ? 1 : 0))
    }
    /// - Parameter count: above 1 for a single session only.
    mutating func noteSubmitted(_ count: Int) {
        next.turn &+= 1
        if next.turn == sessions.count { next = (0, next.number &+ UInt64(count)) }
    }
    /// - Parameter total: commands with an outcome since the start.
    mutating func noteAnswered(total: UInt64) {
        let (number, turn) = total.quotientAndRemainder(dividingBy: UInt64(sessions.count))
        oldest = (Int(turn), number)
    }

    /// Sends the last number of each session again. The cluster counts a retry only if the session has executed that number, so
    /// `sessionRetries` proves that the load used the sessions.
    func retryLastCommands(client: inout Client) {
        for (turn, session) in sessions.enumerated() where next.number > 0 || turn < next.turn {
            let number = turn < next.turn ? next.number : next.number - 1
            let id = CommandID(session: session, number: number, oldestUnanswered: number)
            withUnsafeBytes(of: number) { client.send($0, id: id, tag: 0) { _, _ in } }
        }
        client.collectAll { _, _ in }
    }
}
