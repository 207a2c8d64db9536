// Lanes: sealing own batches, taking others', windows (PROTOCOL §3; ARCHITECTURE, principles 5 and 6).
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

/// This replica's own lane in its present generation.
struct OwnLane {
    var sealed: UInt64 = 0
    var executed: UInt64 = 0
    var digest: UInt64 = 0
    var sealedAt: UInt64 = 0
    var inFlight: UInt64 { sealed - executed }
}

/// What becomes of a lane's next batch.
enum Admission: Equatable {
    /// It is logged, and its buffer kept until it is executed.
    case buffered
    /// It is logged, and read back when it is executed.
    case logged
    case refused
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Own batches per turn: few, so that receiving keeps pace with sending. In `trireme bench`, 2 took 3 % more processor time, and 8 only added latency.
    /// A client's thread has filled its buffers already: taking all of them saves 3 % of the processor time of `trireme bench --clients threads`.
    private var sealsPerTurn: Int { isFedByThreads ? ClientPort.buffers : 4 }

    /// With more own batches under way, the processors or the disks limit the cluster, not the time that a decision takes.
    private static var fewBatches: UInt64 { 2 }

    private var areOwnDecided: Bool {
        let decided = core.learner.committed[settings.core.me.index]
        return own.inFlight == 0 || decided.generation == settings.generation && decided.sequence >= own.sealed
    }
    /// Whether a partial batch leaves at once: the others order it while this replica executes those before it. Where execution lags, the batch
    /// fills up instead. It also does so in a fast round, where more proposals collide more often.
    var maySealPartial: Bool {
        let unexecuted = core.election.currentBallot.kind == .classic ? Self.fewBatches : 0
        return own.inFlight <= unexecuted && areOwnDecided && !isPacking
    }
    /// Whether this replica's clients wait for nothing but a decision, and no slow disk delays it.
    public var expectsDecisionSoon: Bool {
        own.inFlight <= Self.fewBatches && !areOwnDecided
            && reporting.disks[settings.core.me.index].nanoseconds(now: now) < Self.quickDiskNanoseconds
    }
    /// Polling for slower writes cost a quarter more processor time, and left the latency as it was.
    private static var quickDiskNanoseconds: UInt64 { 300_000 }
    /// When the last batch was executed, as long as the load is light and the log is in memory (``Idling``). On a virtual machine's disk, naps cost
    /// `trireme bench` a tenth of its throughput, and raised the 99th percentile with `--rate 1000` to 6 ms.
    public var lightLoadAt: UInt64? { log.device.isDurable || own.inFlight > Self.fewBatches ? nil : executedAt }

    /// Seals what the gateway has. A partial batch goes out at once when all own batches are decided; otherwise when it is
    /// full or has waited for its bound (Nagle's rule by completion).
    mutating func seal() {
        laggards.review(sealed: own.sealed, core: core, now: now)
        sealIsBlocked = false
        hasMoreToSeal = false
        tellFullDisk()
        for _ in 0..<sealsPerTurn {
            if paceHolds { snapshots.pace.hadToWait(now: now) }
            guard maySeal else { return }
            let waited = gateway.pendingSince.map { now >= sealDueAt(pendingSince: min(now, $0)) } ?? false
            let mustSeal = maySealPartial || waited
            guard let submission = gateway.poll(now: now, mustSeal: mustSeal, pool: pool) else {
                sealIsBlocked = waited
                return
            }
            seal(submission)
        }
        hasMoreToSeal = maySeal
    }

    /// When a partial batch leaves although others are in flight. Over long distances the window is spread over the time of a decision.
    /// Otherwise it would all leave in the first moments, and later commands would wait for a round trip.
    func sealDueAt(pendingSince since: UInt64) -> UInt64 {
        let window = UInt64(settings.windowBatches)
        guard own.inFlight > window / 4 else { return since + sealAfterNanoseconds }
        return max(since + sealAfterNanoseconds, own.sealedAt + core.decisionRoundTrip / (window - window / 8))
    }

    /// A log that is full for a moment holds clients up; one that stays full, since its disk takes no snapshot, refuses them
    /// (ARCHITECTURE, storage rule 4).
    private mutating func tellFullDisk() {
        let isFull = snapshots.isRefusalTold && (!log.canAppend(settings.batchBytes) || ownBatchWaits)
        guard isFull || diskIsFull else { return }
        diskIsFull = isFull
        gateway.tell(diskIsFull: isFull)
    }

    /// Whether the oldest own batch has been in flight for twice the stuck timeout. Where several members share a full disk, the log of one of
    /// them has room for a while longer than the others', and what it takes then stays undecided.
    private var ownBatchWaits: Bool {
        guard own.inFlight > 0, let oldest = store.cell(settings.core.me, settings.generation, own.executed + 1) else {
            return false
        }
        return now - min(now, oldest.pointee.sealedAt) > 2 * core.timeouts.stuck
    }

    public var maySeal: Bool {
        maySealButForPace && snapshots.pace.isOpen
    }
    private var maySealButForPace: Bool {
        core.recalling.isProven && !network.isBackedUp && windowIsOpen && log.canAppend(settings.batchBytes)
            && laneIsOpen
    }
    /// Whether clients wait for nothing but the pace of the log.
    var paceHolds: Bool {
        !snapshots.pace.isOpen && (gateway.pendingSince != nil || gateway.hasWork) && maySealButForPace
    }

    /// Whether the lane takes one more own batch: after many restarts older generations are decided first
    /// (`Limits.generationsPerLane`), and the undecided part of all generations is bounded (PROTOCOL §3.5): to what every
    /// replica has buffers and log for.
    private var laneIsOpen: Bool {
        let me = settings.core.me
        let committed = core.learner.committed[me.index]
        return core.lanes.undecided(me, committed: committed) < undecidedBatches
            && isNameable(me, settings.generation, own.sealed + 1)
            && core.lanes.arriving(me, settings.generation, own.sealed + 1, committed: committed) == .next
    }
    private var undecidedBatches: UInt64 {
        let share =
            log.device.isDurable ? log.usableBytes / UInt64(2 * settings.core.members * settings.batchBytes) : .max
        return max(1, min(UInt64(settings.unacknowledgedBatches), share))
    }

    private mutating func seal(_ submission: Submission) {
        let payload = pool.payload(submission.buffer)
        let bytes = UnsafeRawBufferPointer(start: payload, count: submission.payloadBytes)
        let checksum = trm_crc32c(0, payload, submission.payloadBytes)
        own.sealed += 1
        own.sealedAt = now
        laggards.noteSealed(payloadBytes: submission.payloadBytes, now: now)
        own.digest = BatchDescriptor.chain(own.digest, checksum: checksum, payloadBytes: UInt32(bytes.count))
        let batch = BatchDescriptor(
            lane: settings.core.me, generation: settings.generation, sequence: own.sealed,
            payloadBytes: UInt32(bytes.count), payloadChecksum: checksum, count: UInt32(submission.count),
            stride: UInt32(submission.stride), digest: own.digest)
        core.reports.sentSequence = own.sealed
        counters.ownBatches += 1
        counters.ownCommands += UInt64(submission.count)
        counters.ownPayloadBytes += UInt64(bytes.count)
        if settings.core.members > 1 {
            disseminate(batch, buffer: submission.buffer)
        }
        append(batch, buffer: submission.buffer)
        snapshots.pace.took(ownBytes: roundedToPages(Limits.headerBytes + submission.payloadBytes))
        _ = pool.drop(submission.buffer, .filling)
    }

    /// Appends a batch to the log, from the buffer that it lies in.
    ///
    /// - Parameter keeping: whether it stays in the buffer until it is executed; else it is read back from the log.
    private mutating func append(_ batch: BatchDescriptor, buffer: UInt32, keeping: Bool = true) {
        pool.hold(buffer, keeping ? [.write, .execution] : .write)
        if keeping, pool.kind(buffer) == .receive { waiting[batch.lane.index] += 1 }
        _ = log.append(batch, frame: pool.frame(buffer), buffer: buffer)
        let offset = log.lastOffset
        step(.appended(batch))
        store.insert(
            StoredBatch(batch: batch, offset: offset, buffer: keeping ? buffer : nil, sealedAt: now), lanes: core.lanes)
        if store.forgotten >= core.learner.oldestEntry { core.released(below: store.forgotten + 1) }
    }

    /// A verified batch arrived, its buffer belongs to the engine.
    mutating func receive(_ batch: BatchDescriptor, buffer: UInt32, frame: UnsafeMutableRawPointer) {
        store.noteSize(batch)
        batchArrivedAt = now
        counters.receivedPayloadBytes += UInt64(batch.payloadBytes)
        if damage.count > 0, takeRepair(batch, buffer: buffer) { return }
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
            guard accept(batch, buffer: buffer, admission) else { return }
            takeEarly(batch.lane, batch.generation, from: batch.sequence + 1)
        case .refused: refuse(buffer)
        case .duplicate:
            counters.duplicates += 1
            giveBack(buffer)
        case .early: keepEarly(batch, buffer: buffer)
        }
    }

    private mutating func refuse(_ buffer: UInt32) {
        counters.refusedBatches += 1
        giveBack(buffer)
    }

    /// Whether the store can remember where the batch lies until a durable snapshot covers it.
    private func isNameable(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> Bool {
        let covered = core.snapshot.cut[lane.index]
        return sequence - (covered.generation == generation ? min(covered.sequence, sequence) : 0) <= store.capacity
    }

    /// Whether a lane's next batch may take a buffer and room in the log now. One that execution waits for may even where
    /// others may not: only by executing it anything becomes free. While the network's reserve is low a lane keeps one batch
    /// at most: repair comes through the reserve, and a backlog of one lane would take what another one's has to come through.
    /// One that the next vote waits for goes to the log all the same, but keeps no buffer: nothing is decided without it.
    func admission(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> Admission {
        guard isNameable(lane, generation, sequence) else { return .refused }
        if isAwaited(lane, generation, sequence) {
            return log.canAppendAwaited(largestBatchBytes) ? .buffered : .refused
        }
        if waiting[lane.index] < waitingLimit, log.canAppend(largestBatchBytes) { return .buffered }
        // Where the log has no room for votes either, what is left is for what execution waits for.
        return core.awaitsForVote(lane, generation, sequence) && log.device.isDurable && log.canAppendItems
            && log.canAppendAwaited(largestBatchBytes) ? .logged : .refused
    }
    /// What room in the log is judged by: members may send larger batches than this replica does.
    var largestBatchBytes: Int { max(settings.batchBytes, store.largestFrameBytes) }
    var waitingLimit: Int { network.wantsBuffers ? 1 : settings.laneShare }
    func isAwaited(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> Bool {
        cursor.isActive && cursor.lane == lane && cursor.generation == generation && cursor.next <= sequence
            && sequence <= min(cursor.last, cursor.next + 7)
    }

    /// A buffer that nobody holds goes back to where it came from.
    mutating func giveBack(_ buffer: UInt32) { drop(buffer, []) }

    /// Takes the next batch of its generation, if its digest continues the chain. Returns false if it was refused.
    private mutating func accept(_ batch: BatchDescriptor, buffer: UInt32, _ admission: Admission) -> Bool {
        let before =
            core.lanes.track(batch.lane, batch.generation).flatMap {
                $0.appended == 0 ? 0 : core.lanes.position(batch.lane, batch.generation, $0.appended)?.digest
            } ?? 0
        guard
            batch.digest
                == BatchDescriptor.chain(before, checksum: batch.payloadChecksum, payloadBytes: batch.payloadBytes)
        else {
            counters.wrongDigests += 1
            giveBack(buffer)
            return false
        }
        // Only the oldest gap counts: what the owner sends in a later generation is no answer, and would put off the next question.
        if asks[batch.lane.index].dueAt != nil, batch.generation == oldestGap(batch.lane) {
            asks[batch.lane.index].progressed(now: now)
        }
        append(batch, buffer: buffer, keeping: admission == .buffered)
        passOn(batch, buffer: buffer)
        return true
    }

    private mutating func keepEarly(_ batch: BatchDescriptor, buffer: UInt32) {
        let cell = early.cell(batch.lane, batch.sequence)
        if cell.pointee.isFull {
            // The one that is needed sooner stays.
            let kept = cell.pointee.batch
            if kept.generation == batch.generation, kept.sequence <= batch.sequence {
                counters.duplicates += 1
                giveBack(buffer)
                return
            }
            giveBack(cell.pointee.buffer)
        }
        counters.early += 1
        cell.pointee = EarlyBatches.Cell(batch: batch, buffer: buffer, isFull: true)
        core.noteWanted(batch.lane, batch.generation, batch.sequence)
    }

    /// Those that waited for the batch before `first` follow it, as far as there is room.
    private mutating func takeEarly(_ lane: ReplicaID, _ generation: Generation, from first: UInt64) {
        var sequence = first
        while early.holds(lane, generation, sequence) {
            let admission = admission(lane, generation, sequence)
            guard admission != .refused else {
                earlyWaits = true
                return
            }
            let cell = early.cell(lane, sequence)
            cell.pointee.isFull = false
            guard accept(cell.pointee.batch, buffer: cell.pointee.buffer, admission) else { return }
            sequence += 1
        }
    }

    /// Batches that came early found no room when their turn came: nobody is asked for them, so they are tried again.
    mutating func takeWaiting() {
        guard earlyWaits else { return }
        earlyWaits = false
        for lane in 0..<settings.core.members {
            let id = ReplicaID(lane)
            var next: InlineArray<32, (Generation, UInt64)?> = InlineArray(repeating: nil)
            var count = 0
            core.lanes.forEach(id) {
                if count < next.count, early.holds(id, $0.generation, $0.appended + 1) {
                    next[count] = ($0.generation, $0.appended + 1)
                    count += 1
                }
            }
            for i in 0..<count { if let (generation, sequence) = next[i] { takeEarly(id, generation, from: sequence) } }
        }
    }

    // MARK: Windows

    /// Own batches under way at most: as few as keep the disk busy. While 10 records wait behind a write, a fifth of the window is enough, 3 by
    /// default. More batches would only wait longer: with the whole window, the median latency of `make bench` rises by an eighth, and the throughput
    /// stays the same. With 6 records it lost up to 6 % of its throughput; with 4 records and 2 batches, `--replicas 5` lost a sixth.
    private var window: Int {
        let whole = settings.windowBatches
        return log.recordsWaiting < 10 ? whole : min(whole, max(3, whole / 5))
    }

    /// Whether one more own batch may be sealed: own execution is within a window, and no member that counts lags too far.
    private var windowIsOpen: Bool {
        own.inFlight < UInt64(window) && laggards.allowNext(after: own.sealed, core: core, store: store, now: now)
    }
}
