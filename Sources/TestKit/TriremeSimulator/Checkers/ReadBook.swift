// Every read of a run: what it had to see when it began, held against what it saw (PROTOCOL §11).
import TriremeCore
import TriremeRuntime

package final class ReadBook {
    /// What a reply or an answer has shown to some client.
    package struct Sighting {
        package var slot: UInt64
        /// So many commands were executed.
        package var commands: Int
        package init(slot: UInt64, commands: Int) { (self.slot, self.commands) = (slot, commands) }
    }
    package enum Strength {
        case linearizable, local
        case atLeast(Sighting)
        /// It names a position that no run reaches.
        case beyond

        var mode: ReadMode {
            switch self {
            case .linearizable: .linearizable
            case .local: .local
            case .atLeast(let sighting): ReadMode(atLeast: sighting.slot)
            case .beyond: ReadMode(atLeast: 1 << 32)
            }
        }
    }
    /// What a replica's engine says of itself between two turns.
    package struct Standing {
        /// The agreed time; 0 while it has none.
        package var clock: UInt64 = 0
        /// Own batches, the empty ones too.
        var sealed: UInt64 = 0
        var executed: UInt64 = 0
        var epoch: UInt32 = 0
        package init() {}
    }
    private struct Read {
        var replica: ReplicaID
        var strength: Strength
        /// When it began: what any client had been shown, the highest decided slot, and its replica.
        var commands: Int
        var timestamp: UInt64
        var decided: UInt64
        var standing: Standing
        /// How often the state machine has answered it, and the agreed time at the last of these.
        var runs = 0
        var clock: UInt64 = 0
        var hasOutcome = false
    }

    private let ledger: Ledger
    private let entries: DecidedEntries
    private let referee: Referee
    private var reads: [Read] = []
    private var shownCommands = 0
    private var shownTimestamp: UInt64 = 0
    /// What clients were shown last, at any replica.
    private(set) var latest = Sighting(slot: 0, commands: 0)
    package private(set) var counts = ReadCounts()

    package init(ledger: Ledger, entries: DecidedEntries, referee: Referee) {
        self.ledger = ledger
        self.entries = entries
        self.referee = referee
    }
    /// The number of the next read.
    package var count: Int { reads.count }

    /// A client was shown a state. Linearizable reads that begin from now on must see it.
    package func show(_ sighting: Sighting, timestamp: UInt64) {
        latest = sighting
        shownCommands = max(shownCommands, sighting.commands)
        shownTimestamp = max(shownTimestamp, timestamp)
    }

    /// A port has taken the read with the number ``count``.
    package func begin(_ strength: Strength, at replica: ReplicaID, _ standing: Standing) {
        reads.append(
            Read(
                replica: replica, strength: strength, commands: shownCommands, timestamp: shownTimestamp,
                decided: entries.highest, standing: standing))
    }
    /// The state machine has answered a read while its replica's agreed time was at least `clock`.
    package func ran(_ id: Int, clock: UInt64) {
        guard reads.indices.contains(id) else { return referee.report("read \(id) runs, and nobody submitted it") }
        reads[id].runs += 1
        reads[id].clock = clock
    }

    package func refuse(_ id: Int, _ refusal: CommandOutcome.Refusal, _ standing: Standing) {
        let read = finish(id)
        counts.refused += 1
        if refusal == .unread(.catchingUp), standing.executed > read.standing.sealed { counts.skipped += 1 }
        if case .beyond = read.strength { return }
        referee.demand(
            refusal != .unknownPosition, "replica \(read.replica) refuses read \(id), whose position is in the order")
    }

    /// - Parameter slot: the position that came with the answer.
    package func answer(_ id: Int, _ answer: ReadAnswer, slot: UInt64, _ standing: Standing) {
        let read = finish(id)
        var name: String { "read \(id) at replica \(read.replica)" }
        guard answer.id == id else { return referee.report("\(name) gets the answer to read \(answer.id)") }
        guard !answer.isPartial else { return referee.report("\(name) sees a part of a state, during a restore") }
        guard answer.batches <= ledger.items.count, ledger.chain(at: answer.batches) == answer.chain else {
            return referee.report("\(name) sees a state that is not a prefix of the order")
        }
        // Its slot has begun, and may not be over.
        let (last, next) = (ledger.items[..<answer.batches].last, ledger.items[answer.batches...].first)
        referee.demand(
            last?.slot ?? 0 <= slot && slot <= next?.slot ?? .max && last?.timestamp ?? 0 <= answer.timestamp
                && answer.timestamp <= next?.timestamp ?? .max,
            "\(name) sees \(answer.batches) batches, which is not the state of its slot \(slot) and its time")
        switch read.strength {
        case .linearizable:
            checkLinearizable(read, answer, slot: slot, name: name)
            if standing.executed > read.standing.sealed { counts.byBatch += 1 } else { counts.byRound += 1 }
            if read.standing.epoch != 0, standing.epoch > read.standing.epoch { counts.acrossEpochs += 1 }
        case .atLeast(let position):
            referee.demand(
                answer.commands >= position.commands,
                "\(name) sees \(answer.commands) commands, and its position is after \(position.commands)")
            counts.atLeast += 1
        case .local: counts.local += 1
        case .beyond: referee.report("\(name) is answered, and its position is not in the order")
        }
        if read.runs > 1 { counts.repeated += 1 }
        show(Sighting(slot: slot, commands: answer.commands), timestamp: answer.timestamp)
    }

    private func checkLinearizable(_ read: Read, _ answer: ReadAnswer, slot: UInt64, name: @autoclosure () -> String) {
        referee.demand(
            answer.commands >= read.commands,
            "linearizable \(name()) sees \(answer.commands) commands, after a client was shown \(read.commands)")
        referee.demand(
            answer.timestamp >= read.timestamp,
            "linearizable \(name()) sees an earlier time than a client was shown before")
        // The time of a slot that was decided after the read began is as good as a command's.
        referee.demand(
            answer.expiresAt > read.clock || slot > read.decided,
            "linearizable \(name()) gets an answer that expired \(read.clock - answer.expiresAt) µs before")
    }

    private func finish(_ id: Int) -> Read {
        referee.demand(!reads[id].hasOutcome, "replica \(reads[id].replica) gives read \(id) a second outcome")
        reads[id].hasOutcome = true
        return reads[id]
    }
}

/// How the reads of one run ended, or those of many.
package struct ReadCounts: Sendable {
    /// Linearizable reads: answered before execution reached a later own batch, and the others.
    package var byRound = 0
    package var byBatch = 0
    package var acrossEpochs = 0
    package var atLeast = 0
    package var local = 0
    /// Their first answer had expired.
    package var repeated = 0
    package var refused = 0
    /// Refused because a snapshot skipped the own batch that they had to precede.
    package var skipped = 0
}
