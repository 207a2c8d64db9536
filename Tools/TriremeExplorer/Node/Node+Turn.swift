// What an engine does in a turn, without its limits: effects are carried out, what became durable leaves, a status goes out.
import TriremeCore
import TriremeSimulator

extension Node {
    /// Each sequencer's clock shows another time in each ballot, so that no two of them propose equal entries by chance.
    var wallClock: UInt64 { 1_000 + UInt64(core.election.currentBallot.round) * 16 + UInt64(id.rawValue) }

    func step(_ event: Event) {
        core.step(event, into: &effects)
        steps?.stepped(event, effects: effects, from: 0, core: core)
    }
    /// For what the core has done without an event.
    func carryOutOwnStep() {
        steps?.stepped(nil, effects: effects, from: 0, core: core)
        carryOut()
    }

    func receive(_ message: Message) {
        if let batch = message.batch { return receive(batch) }
        if message.kind == .snapshotOffer { return install(message) }
        reader.echoes = message.asksForEchoes
        message.body.withUnsafeBytes {
            step(.message(message.kind, from: message.from, body: $0))
        }
        carryOut()
    }

    /// The log is durable one record further.
    func advance() {
        durable += 1
        step(.durable(core.durable + 1))
        settle()
        carryOut()
    }

    /// Time passes, and nothing else happens meanwhile.
    func pass(_ nanoseconds: UInt64) {
        step(.tick(now: core.now + nanoseconds, wallClock: wallClock))
        carryOut()
        core.endTurn(into: &effects)
        carryOutOwnStep()
        // The same moment as before, as for everybody else.
        reload()
    }

    /// What makes a status worth sending: its votes, what is decided, and that it may be sent at all.
    struct Told: Equatable {
        var votes: VoteRun
        var marks: VoteMarks
        var anyFrom: UInt64
        var commitIndex: UInt64
        var isProven: Bool
        var isForgetful: Bool
        /// Where ``Bounds/tellsStarts``.
        var epoch: UInt32
        var knownStarts: UInt64
        /// Where members change: only a learner that has executed enough is promoted.
        var executedSlot: UInt64
    }
    var whatIsTold: Told {
        Told(
            votes: core.reportedVotes, marks: core.ownMarks(), anyFrom: core.anyFrom,
            commitIndex: core.learner.commitIndex,
            isProven: core.recalling.isProven, isForgetful: core.isForgetful,
            epoch: bounds.tellsStarts ? core.epochs.current.epoch : 0,
            knownStarts: bounds.tellsStarts ? core.knownStarts : 0,
            executedSlot: bounds.hasChanges ? core.executor.slot : 0)
    }

    /// What shows that a round of a turn has done something.
    private struct Activity: Equatable {
        var appended: LogIndex
        var durable: LogIndex
        var sent: Int
        var commitIndex: UInt64
        var executed: UInt64
        var role: Role
        var step: Readmission.Step
        var isProven: Bool
    }
    private var activity: Activity {
        Activity(
            appended: core.appended, durable: core.durable, sent: sent.count, commitIndex: core.learner.commitIndex,
            executed: core.executor.slot, role: core.election.role, step: core.readmission.step,
            isProven: core.recalling.isProven)
    }

    /// Turns until two rounds in a row do nothing; then a status, if it would tell more than `told`.
    func finishTurn(_ told: Told) {
        var (rounds, idle) = (0, 0)
        while idle < 2, core.fatal == nil {
            rounds += 1
            precondition(rounds < 64, "a replica that finds no rest")
            let before = activity
            step(.tick(now: core.now, wallClock: wallClock))
            carryOut()
            core.endTurn(into: &effects)
            carryOutOwnStep()
            // A sequencer gives its slots away as soon as it has nothing else to propose.
            if idle == 1, bounds.rounds.ordering(id) == .rotating {
                core.rotate(among: core.membership.acceptors, isScheduled: false, into: &effects)
                carryOutOwnStep()
            }
            execute()
            writeSuperblock()
            // Without a crash to come nobody sees that a record is not durable yet.
            while !keepsOrder, durable < log.count { advance() }
            idle = activity == before ? idle + 1 : 0
        }
        serveReads()
        sendStatus(ifMoreThan: told)
        (reader.asks, reader.echoes) = (false, false)
        checkCore()
    }

    /// The superblock is written at once: a crash before that is one before the record was durable.
    private func writeSuperblock() {
        guard core.readmission.step == .recorded else { return }
        // §9: it holds every slot that a forgotten vote may have decided. Above that, no such vote counts any more.
        let held = core.learner.commitIndex
        void = Set(void + lost.filter { vocabulary.records[Int($0)].votedSlot ?? 0 > held }).sorted()
        lost.removeAll(where: void.contains)
        if frozenCountsThrough == .max { frozenCountsThrough = held }
        isForgetful = false
        step(.readmitted)
        carryOut()
    }

    func carryOut() {
        for i in 0..<effects.count {
            switch effects[i] {
            case .countVote: preconditionFailure("the explorer's logs are on disks")
            case .append(let item): append(.item(item))
            case .immediate(let message, let destination): send(message, to: destination)
            case .afterDurable(let index, let message, let destination):
                let gated = Gated(index: index, message: message, destination: destination)
                // What waits already need not wait twice.
                if !gate.contains(gated) { gate.append(gated) }
            }
        }
        effects.removeAll()
        while let first = gate.first, first.index <= core.durable {
            gate.removeFirst()
            send(first.message, to: first.destination)
        }
    }

    /// Hands out what is decided and held here.
    private func execute() {
        while let entry = core.decidedEntry(core.executor.slot + 1) {
            if entry.kind == .cut,
                core.lanes.possesses(entry.cut, snapshot: snapshotCut, passed: core.executor.cut) != .held
            {
                return
            }
            let slot = core.executor.slot
            while core.executor.slot == slot, let next = core.nextExecution() { steps?.executes(next) }
        }
    }

    // MARK: The log

    func append(_ record: Record) {
        let number = vocabulary.number(record)
        checkAppend(record)
        log.append(number)
        appended.append(number)
    }

    /// What is durable, once no crash comes any more, is a set; of promises only the highest says anything then, and notes nothing.
    func settle() {
        guard !keepsOrder else { return }
        let promise = durablePromise
        let kept = log[..<durable].filter {
            switch vocabulary.records[Int($0)] {
            case .batch, .item(.vote), .item(.closed), .item(.closedStarts), .item(.members): true
            case .item(.promise(let ballot)): ballot == promise
            case .item(.decided), .item(.decidedEntry), .item(.outstanding), .item(.versions): false
            }
        }
        let settled = Set(kept).sorted()
        log.replaceSubrange(..<durable, with: settled)
        durable = settled.count
    }

    // MARK: Snapshots

    /// It is durable at once. The log keeps all its records, as it may until their segments are used again.
    func takeSnapshot() {
        let (slot, cut) = (core.executor.slot, core.executor.cut)
        (snapshotSlot, snapshotEntry) = (slot, vocabulary.number(Entry(cut)))
        step(.snapshotDurable(slot: slot, cut: cut))
        carryOut()
        let name = SnapshotName(origin: id, generation: generation, slot: slot)
        send(SnapshotOffer(name: name, lengthBytes: 0, blockBytes: 0, checksum: 0, cut: cut))
    }
    /// The offer stands for the whole transfer, and may arrive whether or not this replica needs it.
    private func install(_ message: Message) {
        guard let offer = message.body.withUnsafeBytes({ SnapshotOffer.decode($0, members: bounds.founders) }),
            offer.name.slot > core.executor.slot
        else { return }
        (snapshotSlot, snapshotEntry) = (offer.name.slot, vocabulary.number(Entry(offer.cut)))
        markCoveredRecords()
        step(.snapshotInstalled(slot: offer.name.slot, cut: offer.cut))
        carryOut()
    }

    // MARK: Batches

    func seal() {
        sealed += 1
        let name = (UInt32(id.rawValue) << 16 | starts << 8) + UInt32(sealed)
        var batch = BatchDescriptor(
            lane: id, generation: generation, sequence: sealed, payloadBytes: 64, payloadChecksum: name, count: 1,
            stride: 64, digest: 0)
        let before = core.lanes.position(id, generation, sealed - 1)?.digest ?? 0
        batch.digest = BatchDescriptor.chain(before, checksum: name, payloadBytes: 64)
        // Two lanes share a due time, and some clocks reach it only in the next ballot. A lane's third batch has none.
        if core.election.currentBallot.kind == .fast, sealed != 3 {
            batch.due = BatchDue(time: wallClock - UInt64(id.rawValue % 2) + sealed - 1, sealedAt: wallClock)
        }
        send(batch)
        take(batch)
    }
    private func take(_ batch: BatchDescriptor) {
        append(.batch(batch))
        step(.appended(batch))
        carryOut()
    }

    /// As the engine takes a batch; one that comes early is taken for lost, since it may come again.
    private func receive(_ batch: BatchDescriptor) {
        if batch.lane == id, batch.generation >= generation { return }
        let arriving = core.lanes.arriving(
            batch.lane, batch.generation, batch.sequence, committed: core.learner.committed[batch.lane.index])
        guard arriving == .next else { return }
        let before = core.lanes.position(batch.lane, batch.generation, batch.sequence - 1)?.digest ?? 0
        guard batch.digest == BatchDescriptor.chain(before, checksum: batch.payloadChecksum, payloadBytes: 64) else {
            return
        }
        take(batch)
    }
}
