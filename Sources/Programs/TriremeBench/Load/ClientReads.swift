// A lane's reads through a public client. The thread of the lane's clients.
import CTrireme
import Trireme

/// What the reads need of a client, in a thread or in the reactor.
protocol ReadSink: ~Copyable {
    /// Returns how many it took.
    mutating func submitReads(_ count: Int, of staged: inout StagedCommands) throws(TriremeError) -> Int
    mutating func collectAnswers(_ body: (UInt64, Client.Outcome) -> Void) -> Int
}

extension Client: ReadSink {
    mutating func submitReads(_ count: Int, of staged: inout StagedCommands) throws(TriremeError) -> Int {
        try staged.offer(count) { (query, place) throws(TriremeError) in try submitRead(query, tag: place) }
    }
    @inline(__always) mutating func collectAnswers(_ body: (UInt64, Outcome) -> Void) -> Int { collect(body) }
}
extension AgentClient: ReadSink {
    mutating func submitReads(_ count: Int, of staged: inout StagedCommands) throws(TriremeError) -> Int {
        try staged.submitReads(count, to: &self)
    }
    @inline(__always) mutating func collectAnswers(_ body: (UInt64, Client.Outcome) -> Void) -> Int { collect(body) }
}

/// It needs a client of its own, because a read waits for the earlier commands of its client.
final class ClientReads {
    /// So many fit into a client's queue, which therefore seldom refuses one.
    private static let outstandingMaximum = 12_288

    private let load: ReadLoad
    @exclusivity(unchecked) private var staged: StagedCommands

    init(_ load: ReadLoad) {
        self.load = load
        staged = StagedCommands(load.queries, together: 256)
    }

    /// Submits reads that are due. Returns whether there were any that the replica took.
    func submit(to client: inout some ReadSink & ~Copyable, now: UInt64, commands: UInt64) throws(TriremeError) -> Bool
    {
        let count = min(
            staged.prepare(), load.due(now: now, commands: commands), Self.outstandingMaximum - load.outstanding)
        do {
            let taken = count > 0 ? try client.submitReads(count, of: &staged) : 0
            load.noteSent(taken, now: now)
            return taken > 0
        } catch {
            guard error.code == .overloaded else { throw error }
            return false
        }
    }

    /// Takes the outcomes that have arrived. Returns whether there were any.
    func collect(from client: inout some ReadSink & ~Copyable) -> Bool {
        let load = load
        var answered = 0
        let taken = client.collectAnswers { _, outcome in
            guard case .reply(let answer) = outcome else { return }
            if answer.count != load.answerBytes { load.noteWrongAnswer() }
            answered += 1
        }
        guard taken > 0 else { return false }
        let now = trm_monotonic_nanoseconds()
        load.noteOutcomes(taken - answered, areAnswered: false, now: now)
        load.noteOutcomes(answered, areAnswered: true, now: now)
        return true
    }
}
