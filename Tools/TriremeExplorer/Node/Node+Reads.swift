// The reads of one process in a random walk, served by the production `ReadRounds` (PROTOCOL §11).
import TriremeCore
import TriremeSimulator

/// What an incarnation keeps for reads. It is not part of a saved state, since exhaustive searches have no reads.
struct Reader {
    struct Read {
        let round: UInt64
        /// The slots that were decided anywhere when it arrived.
        let decidedSlots: UInt64
        let arrivedBehind: Bool
    }
    var rounds = ReadRounds()
    var waiting: [Read] = []
    /// The counter of the last status that was sent.
    var statusCounter: UInt64 = 0
    /// Whether this turn's status asks for echoes, and whether it answers another one that did.
    var asks = false
    var echoes = false
    /// Reads whose rounds have passed, and those of them that arrived while this process was behind.
    var served = 0
    var servedBehind = 0
}

extension Node {
    func admitRead(decidedSlots: UInt64) {
        reader.waiting.append(
            Reader.Read(
                round: reader.rounds.next, decidedSlots: decidedSlots, arrivedBehind: core.executor.slot < decidedSlots)
        )
        reader.rounds.want(reader.rounds.next)
        // Clocks stand still, so a new read takes the place of the timeout after which a round asks again.
        reader.asks = reader.rounds.awaitsEchoes
    }

    /// Runs before the turn's status is made, as in the engine.
    func serveReads() {
        guard bounds.hasReads, core.fatal == nil else { return }
        core.resumeStatuses(after: reader.statusCounter)
        if reader.rounds.ask(core) { reader.asks = true }
        steps?.reviewed(reader.rounds, core: core)
        if reader.asks { core.note(.wantsEchoes) }
        while let read = reader.waiting.first, read.round <= reader.rounds.passed {
            reader.waiting.removeFirst()
            reader.served += 1
            if read.arrivedBehind { reader.servedBehind += 1 }
            guard core.executor.slot < read.decidedSlots else { continue }
            find(
                "serves a read at slot \(core.executor.slot), and slot \(read.decidedSlots) was decided before it arrived"
            )
        }
    }

    /// Whether each status that is sent has a higher counter than the last. Reads and heartbeats need that.
    var countsStatuses: Bool { bounds.hasReads || bounds.hasChanges }

    /// The status of this moment.
    func takeStatus() -> StatusMessage {
        guard countsStatuses else { return core.takeStatusByProgress() }
        // Counters that follow progress let a shortened path still send most of the same messages.
        core.resumeStatuses(after: max(reader.statusCounter, core.progress << 8))
        return core.takeStatus()
    }
}
