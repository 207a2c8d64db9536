// The sessions of one lane's load. The thread of the lane's clients; nothing is allocated after they are open.
import Glibc
import Trireme

/// Gives commands to the sessions in turn: command k is number k / n of session k mod n. Outcomes come in that order too, so one count says
/// what each session still waits for.
struct ClientSessions {
    private var sessions: [SessionID] = []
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

    /// Whether commands in a row have one session, so that one call can submit them.
    var isSingle: Bool { sessions.count == 1 }
    var nextID: CommandID {
        CommandID(
            session: sessions[next.turn], number: next.number,
            oldestUnanswered: oldest.number &+ (next.turn < oldest.turn ? 1 : 0))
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
