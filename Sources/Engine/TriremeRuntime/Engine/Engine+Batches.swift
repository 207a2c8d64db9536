// The turn's part in the lanes: sealing own batches, and taking others' (PROTOCOL §3; ARCHITECTURE, principles 5 and 6).
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Own batches per turn: few, so that receiving keeps pace with sending. In `trireme bench`, 2 took 3 % more processor time, and 8 only added latency.
    /// A client's thread has filled its buffers already: taking all of them saves 3 % of the processor time of `trireme bench --clients threads`.
    private var sealsPerTurn: Int { turnState.isFedByThreads ? ClientPort.buffers : 4 }

    var maySealPartial: Bool { own.maySealPartial(core: core) && !snapshots.taker.pace.isPacking(now: now) }
    /// Whether this replica's clients wait for nothing but echoes, or for a decision that no slow disk delays.
    public var expectsDecisionSoon: Bool {
        if reads.expectsEchoes { return true }
        return own.inFlight <= OwnLane.fewBatches && !own.isDecided(core: core)
            && reporting.disks[settings.core.me.index].nanoseconds(now: now) < Self.quickDiskNanoseconds
    }
    /// Polling for slower writes cost a quarter more processor time, and left the latency as it was.
    private static var quickDiskNanoseconds: UInt64 { 300_000 }
    /// When the last batch was executed, as long as the load is light and the log is in memory (``Idling``). On a virtual machine's disk, naps cost
    /// `trireme bench` a tenth of its throughput, and raised the 99th percentile with `--rate 1000` to 6 ms.
    public var lightLoadAt: UInt64? {
        log.device.isDurable || own.inFlight > OwnLane.fewBatches ? nil : turnState.executedAt
    }

    /// Seals what the gateway has. A partial batch goes out at once when all own batches are decided; otherwise when it is
    /// full or has waited for its bound (Nagle's rule by completion).
    mutating func seal() {
        if !turnState.isShort { own.review(core: core, diskNanoseconds: log.travelNanoseconds, now: now) }
        turnState.sealIsBlocked = false
        turnState.hasMoreToSeal = false
        tellFullDisk()
        gateway.tell(core.clock.time.map(AgreedTime.known) ?? .unknown(hearsQuorum ? .undecided : .noQuorum), now: now)
        // The agreed time may have run slower than this host's clock.
        if execution.timers.dueAt <= now { reviewTimers() }
        if schemas.hasLimits, rounds.isNow || schemas.holdsCommands {
            sealNote()
            guard failure == nil else { return }
        }
        // Asking for room costs more than asking the clients.
        if own.inFlight <= OwnLane.fewBatches, !wantsEmptyBatch, !agents.wantRoom, gateway.isEmpty(now: now) { return }
        for _ in 0..<sealsPerTurn {
            if paceHolds { snapshots.noteHeldClients(now: now) }
            guard maySeal else { return }
            if agents.wantRoom { agents.offerRoom() }
            let waited = gateway.pendingSince.map { now >= sealDueAt(pendingSince: min(now, $0)) } ?? false
            let mustSeal = maySealPartial || waited
            guard let submission = gateway.poll(now: now, mustSeal: mustSeal, pool: pool) else {
                turnState.sealIsBlocked = waited
                if wantsEmptyBatch { sealEmptyBatch() }
                return
            }
            turnState.isFedByThreads = !submission.isOfAgent && gateway.isFedByThreads
            seal(submission)
            // Its client waits while this replica looks for more.
            if lone.sequences?.upperBound == own.sealed, !agents.wantRoom, gateway.pendingSince == nil, !gateway.hasWork
            {
                return
            }
        }
        turnState.hasMoreToSeal = maySeal
    }

    var wantsEmptyBatch: Bool { (reads.wantsBatch || execution.timers.dueAt <= now) && own.maySealEmpty }
    private mutating func sealEmptyBatch() {
        guard let buffer = pool.take(.own) else { return }
        pool.hold(buffer, .filling)
        gateway.sealedEmptyBatch()
        if execution.timers.dueAt <= now { execution.timers.noteSealed(now: now) }
        seal(Submission(buffer: buffer, payloadBytes: 0, count: 0, stride: 0))
    }

    /// A note counts as an empty batch, so one is in flight at most.
    private mutating func sealNote() {
        let isInTouch = hearsQuorum && !executionWaits
        schemas.review(core: core, isInTouch: isInTouch, now: now)
        guard heedSchema(), own.maySealEmpty, pool.freeCount(.own) > 0, hasRoomToSeal,
            let note = schemas.nextNote(
                core: core, start: settings.generation, bytesMaximum: settings.batchBytes - Limits.headerBytes, now: now
            ),
            let buffer = pool.take(.own)
        else { return }
        pool.hold(buffer, .filling)
        pool.payload(buffer).copyMemory(from: note, byteCount: note.count)
        gateway.sealedEmptyBatch()
        seal(Submission(buffer: buffer, payloadBytes: note.count, count: 0, stride: 0, form: .note))
    }

    func sealDueAt(pendingSince since: UInt64) -> UInt64 {
        let wait = snapshots.taker.pace.sealAfter(settings.sealAfterNanoseconds, now: now)
        return own.sealDueAt(waitedAt: max(since + wait, core.ownTurnAt), decisionRoundTrip: core.decisionRoundTrip)
    }

    /// A log that is full for a moment holds clients up; one that stays full, since its disk takes no snapshot, refuses them
    /// (ARCHITECTURE, storage rule 4). Where several members share a full disk, the log of one of them has room for a while longer than the
    /// others', and what it takes then stays undecided.
    private mutating func tellFullDisk() {
        let isFull =
            snapshots.taker.isDiskFull
            && (!log.canAppend(settings.batchBytes) || own.isStalled(core: core, store: batches.store, now: now))
        if gate.note(diskIsFull: isFull) { gateway.tell(diskIsFull: isFull) }
    }

    public var maySeal: Bool { maySealButForPace && snapshots.taker.pace.writes.isOpen }
    private var maySealButForPace: Bool { !schemas.holdsCommands && gate.isOpen(now: now) && hasRoomToSeal }
    private var hasRoomToSeal: Bool {
        !network.isBackedUp && gate.hasRoom(own: own, core: core, log: log, batches: batches, now: now)
    }
    /// Whether clients wait for nothing but the pace of the log.
    var paceHolds: Bool {
        !snapshots.taker.pace.writes.isOpen && (gateway.pendingSince != nil || gateway.hasWork) && maySealButForPace
    }

    /// Only once compression is in force: the batch then gets a later slot than that entry, which no member without LZ4 executes (PROTOCOL §10 ◆).
    private mutating func compress(_ submission: inout Submission) {
        guard core.versions.compresses, submission.form != .note else { return }
        // Batches fill up when they wait, and a disk that writes all the while is the likely reason.
        var isBottleneck = network.linkBytesPerSecond > 0
        if log.device.isDurable, submission.payloadBytes > settings.batchBytes / 2 {
            for member in core.membership.acceptors where reporting.disks[member.index].isWriting(now: now) {
                isBottleneck = true
            }
        }
        compressor.compress(&submission, payload: pool.payload(submission.buffer), isBottleneck: isBottleneck, now: now)
        guard let original = submission.originalBytes else { return }
        tally.counters.compressedBatches += 1
        tally.counters.compressionSavedBytes += UInt64(original - submission.payloadBytes)
    }

    private mutating func seal(_ submission: Submission) {
        var submission = submission
        if compressor.isWanted { compress(&submission) }
        reads.admit(sealed: own.sealed, now: now)
        reads.noteSealed(isEmpty: submission.isEmpty)
        var batch = own.seal(
            submission, payload: pool.payload(submission.buffer), fullBytes: pool.fullPayloadBytes(commandBytes: 0),
            now: now)
        batch.due = core.nextBatchDue
        core.note(.sent(sequence: batch.sequence))
        tally.counters.ownBatches += 1
        tally.counters.ownCommands += UInt64(submission.count)
        tally.counters.ownPayloadBytes += UInt64(submission.payloadBytes)
        let isLone = sendLone(batch, submission)
        if !isLone, !core.membership.isAlone { disseminate(batch, buffer: submission.buffer) }
        append(batch, buffer: submission.buffer, isLone: isLone)
        own.noteAppended(
            originalBytes: submission.originalBytes ?? submission.payloadBytes, recordsWaiting: log.recordsWaiting)
        snapshots.noteSealed(bytes: roundedToPages(Limits.headerBytes + submission.payloadBytes))
        gate.noteSealed(now: now)
        _ = pool.drop(submission.buffer, .filling)
    }

    /// Returns whether an own batch has left as a lone one. A reply that waits for more copies needs the positions of all members.
    private mutating func sendLone(_ batch: BatchDescriptor, _ submission: Submission) -> Bool {
        let (me, roundTrip) = (settings.core.me, core.timeouts.roundTrip(to: core.election.currentBallot.owner))
        guard lone.admits(batch, inFlight: own.inFlight, roundTrip: max(roundTrip, core.timeouts.quorumRoundTrip)),
            !submission.awaitsCopies, !core.membership.isAlone, let sequencer = core.loneSequencer, core.mayVote,
            !ring.carries(me, core: core, now: now)
        else { return false }
        outbox.send(
            LoneBatch(batch, payload: pool.payload(submission.buffer)), to: sequencer == me ? .all : .one(sequencer),
            network: &network)
        lone.noteSent(
            batch.sequence, to: sequencer, index: core.appended + 1, roundTrip: sequencer == me ? nil : roundTrip,
            now: now)
        tally.counters.loneBatches += 1
        return true
    }

    /// Lone batches may be lost, so they take the usual way too.
    mutating func repeatLone() {
        for sequence in lone.noteSetback(executed: own.executed) {
            guard let stored = batches.store.cell(settings.core.me, settings.generation, sequence)?.pointee,
                let buffer = stored.buffer,
                batches.isStillWhole(stored.batch, in: buffer, tally: &tally)
            else { continue }
            tally.counters.loneBatchesRepeated += 1
            disseminate(stored.batch, buffer: buffer)
        }
    }

    /// The sequencer passes a lone batch on, ahead of the cut that this turn makes for it.
    mutating func receiveLone(_ body: UnsafeRawBufferPointer, from: ReplicaID) {
        guard let message = LoneBatch.decode(body), case let batch = message.batch,
            batch.lane.index < core.membership.width
        else { return }
        guard batch.lane != settings.core.me else {
            if batch.generation == settings.generation { lone.noteReturn(of: batch.sequence, now: now) }
            return
        }
        repair.noteLone(of: batch.lane, now: now)
        guard trm_crc32c(0, message.payload, Int(batch.payloadBytes)) == batch.payloadChecksum,
            let buffer = network.takeBuffer()
        else { return }
        pool.payload(buffer).copyMemory(from: message.payload, byteCount: Int(batch.payloadBytes))
        receive(batch, buffer: buffer, frame: pool.frame(buffer), isLone: true)
        if from == batch.lane, core.election.role == .sequencer { outbox.send(message, to: .all, network: &network) }
    }

    /// Sends an own batch to all others, or on its way along the ring.
    private mutating func disseminate(_ batch: BatchDescriptor, buffer: UInt32) {
        guard !ring.carries(settings.core.me, core: core, now: now) else { return passOn(batch, buffer: buffer) }
        pool.holdForSend(buffer)
        network.multicast(batch, payload: pool.payload(buffer), token: SendToken.buffer(buffer).word)
    }
    private mutating func passOn(_ batch: BatchDescriptor, buffer: UInt32) {
        guard ring.carries(batch.lane, core: core, now: now) else { return }
        let (pool, isOwn) = (pool, batch.lane == settings.core.me)
        let next = ring.nextMembers(for: batch, core: core, store: batches.store, packets: network.packets, now: now)
        for place in 0..<next.count {
            let (member, token) = (next.members[place], SendToken.buffer(buffer).word)
            let isBehind = next.behind.contains(member)
            // A member that cannot keep up requests the rest.
            if isBehind, network.packets?.backlog(of: member) ?? 0 >= PacketTransport.catchUpBatches { continue }
            pool.holdForSend(buffer)
            tally.counters.batchesPassedOn += isOwn ? 0 : 1
            if isBehind {
                network.send(batch, payload: pool.payload(buffer), to: member, token: token)
            } else {
                network.pass(batch, payload: pool.payload(buffer), to: member, token: token)
            }
        }
    }

    /// Appends a batch to the log, from the buffer that it lies in.
    ///
    /// - Parameter keeping: whether it stays in the buffer until it is executed; else it is read back from the log.
    private mutating func append(_ batch: BatchDescriptor, buffer: UInt32, keeping: Bool = true, isLone: Bool) {
        let isWritten = keeping && log.count(batch)
        batches.hold(buffer, of: batch.lane, keeping: keeping, isWritten: isWritten)
        if !isWritten { _ = log.append(batch, frame: pool.frame(buffer), buffer: buffer) }
        let offset = log.lastOffset
        step(isLone ? .appendedLone(batch, isInMemory: !log.device.isDurable) : .appended(batch))
        batches.store.insert(
            StoredBatch(batch: batch, offset: offset, buffer: keeping ? buffer : nil, sealedAt: now), lanes: core.lanes)
        if batches.store.forgotten >= core.learner.oldestEntry {
            core.note(.releasedSlots(below: batches.store.forgotten + 1))
        }
    }

    /// A verified batch arrived, its buffer belongs to the engine.
    mutating func receive(
        _ batch: BatchDescriptor, buffer: UInt32, frame: UnsafeMutableRawPointer, isLone: Bool = false
    ) {
        batches.store.noteSize(batch)
        ring.noteArrival(now: now)
        tally.counters.receivedPayloadBytes += UInt64(batch.payloadBytes)
        if disk.awaits(batch) {
            let isAppended = disk.append(
                batch, buffer: buffer, pool: pool, now: now, core: &core, log: &log, tally: &tally)
            if isAppended { outbox.observer?.repaired(batch, core: core) } else { giveBack(buffer) }
            return
        }
        let mine = batch.lane == settings.core.me && batch.generation == settings.generation
        let verdict =
            mine
            ? .duplicate
            : core.lanes.arriving(
                batch.lane, batch.generation, batch.sequence, committed: core.learner.committed[batch.lane.index])
        switch verdict {
        case .next:
            let admission = admission(batch.lane, batch.generation, batch.sequence)
            guard admission != .refused else { return refuse(buffer) }
            guard accept(batch, buffer: buffer, admission, isLone: isLone) else { return }
            takeEarly(batch.lane, batch.generation, from: batch.sequence + 1)
        case .refused: refuse(buffer)
        case .duplicate:
            tally.counters.duplicates += 1
            giveBack(buffer)
        case .early: keepEarly(batch, buffer: buffer)
        }
    }

    private mutating func refuse(_ buffer: UInt32) {
        tally.counters.refusedBatches += 1
        giveBack(buffer)
    }

    func admission(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> Admission {
        batches.admission(
            lane, generation, sequence, cursor: execution.cursor, wantsBuffers: network.wantsBuffers, core: core,
            log: log)
    }

    mutating func drop(_ buffer: UInt32, _ hold: Hold) { batches.drop(buffer, hold, network: &network) }
    /// A buffer that nobody holds goes back to where it came from.
    mutating func giveBack(_ buffer: UInt32) { drop(buffer, []) }

    /// Takes the next batch of its generation, if its digest continues the chain. Returns false if it was refused.
    private mutating func accept(_ batch: BatchDescriptor, buffer: UInt32, _ admission: Admission, isLone: Bool = false)
        -> Bool
    {
        let before =
            core.lanes.track(batch.lane, batch.generation).flatMap {
                $0.appended == 0 ? 0 : core.lanes.position(batch.lane, batch.generation, $0.appended)?.digest
            } ?? 0
        guard
            batch.digest
                == BatchDescriptor.chain(before, checksum: batch.payloadChecksum, payloadBytes: batch.payloadBytes)
        else {
            tally.counters.wrongDigests += 1
            giveBack(buffer)
            return false
        }
        repair.noteArrival(batch, core: core)
        if network.packets != nil, isCatchUp(batch) {
            core.note(.decidedBatchArrived)
            catchUp.noteDecidedBatch(bytes: batch.payloadBytes, now: now)
        }
        append(batch, buffer: buffer, keeping: admission == .buffered, isLone: isLone)
        passOn(batch, buffer: buffer)
        return true
    }

    /// Whether execution waits for a batch, or it was decided long ago. A new batch may also arrive just after its decision.
    private func isCatchUp(_ batch: BatchDescriptor) -> Bool {
        var later = batch
        later.sequence &+= UInt64(settings.inFlightMaximum)
        return execution.cursor.awaits(batch.lane, batch.generation, batch.sequence)
            || later.position < core.learner.committed[batch.lane.index]
    }

    private mutating func keepEarly(_ batch: BatchDescriptor, buffer: UInt32) {
        let cell = batches.early.cell(batch.lane, batch.sequence)
        if cell.pointee.isFull {
            // The one that is needed sooner stays.
            let kept = cell.pointee.batch
            if kept.generation == batch.generation, kept.sequence <= batch.sequence {
                tally.counters.duplicates += 1
                giveBack(buffer)
                return
            }
            giveBack(cell.pointee.buffer)
        }
        tally.counters.early += 1
        cell.pointee = EarlyBatches.Cell(batch: batch, buffer: buffer, isFull: true)
        cell.pointee.batch.due.noteHeldUp()
        core.note(.batchExists(batch.lane, batch.generation, batch.sequence))
    }

    /// Those that waited for the batch before `first` follow it, as far as there is room.
    private mutating func takeEarly(_ lane: ReplicaID, _ generation: Generation, from first: UInt64) {
        var sequence = first
        while batches.early.holds(lane, generation, sequence) {
            let admission = admission(lane, generation, sequence)
            guard admission != .refused else {
                batches.earlyWaits = true
                return
            }
            let cell = batches.early.cell(lane, sequence)
            cell.pointee.isFull = false
            guard accept(cell.pointee.batch, buffer: cell.pointee.buffer, admission) else { return }
            sequence += 1
        }
    }

    /// Batches that came early found no room when their turn came: nobody is asked for them, so they are tried again.
    mutating func takeWaiting() {
        guard batches.earlyWaits else { return }
        batches.earlyWaits = false
        for lane in 0..<core.membership.width {
            let id = ReplicaID(lane)
            var next: InlineArray<32, (Generation, UInt64)?> = InlineArray(repeating: nil)
            var count = 0
            core.lanes.forEach(id) {
                if count < next.count, batches.early.holds(id, $0.generation, $0.appended + 1) {
                    next[count] = ($0.generation, $0.appended + 1)
                    count += 1
                }
            }
            for i in 0..<count { if let (generation, sequence) = next[i] { takeEarly(id, generation, from: sequence) } }
        }
    }
}
