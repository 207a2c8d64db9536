// Connects the engine to ``CatchUp``: when execution waits for it, and how a stream's records reach the core and the log (PROTOCOL §8).
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Nothing is executed while another state is on its way in, or while the snapshot has to keep up with what it changes.
    var executionWaits: Bool {
        catchUp.fetcher.holdsExecution || core.snapshot.isLost || core.snapshot.isRejected
            || snapshots.taker.holdsExecution || snapshots.files.isDamaged || awaitsSaveBeforeVersion
            || states.isProving && isBetweenSlots && states.awaitsProof(after: core.executor.slot)
    }
    /// A new version's migration has to wait for the files that are being saved. If execution came so far, the reactor would wait, and not vote.
    private var awaitsSaveBeforeVersion: Bool {
        snapshots.taker.isTaking && snapshots.files.isUsed
            && core.learner.committed.versions.machine != execution.followed.machine
    }
    /// The last slot whose state the application has whole.
    public var restoredSlot: UInt64? {
        catchUp.fetcher.phase == .restoring || core.snapshot.isLost ? nil : core.executor.slot
    }

    mutating func fetchSnapshot() {
        if catchUp.fetcher.phase != .restoring {
            feeds.note(isFetching: catchUp.fetcher.isActive, states: states, core: core)
            catchUp.fetch(
                now: now, isPressed: gate.brake.pressed.contains(settings.core.me), states: states,
                snapshots: &snapshots, core: &core, log: &log, network: &network, tally: &tally)
        } else if failure == nil {
            catchUp.restore(into: application, log: &log, tally: &tally)
        }
        core.note(.restoresSnapshot(catchUp.fetcher.phase == .restoring || catchUp.fetcher.takesShortcut))
    }

    mutating func serveOthers() {
        catchUp.serveStreams(
            now: now, isByClock: rounds.isByClock, snapshots: &snapshots, gate: &gate, core: &core, batches: &batches,
            log: &log, network: &network, tally: &tally)
        gate.expirePaces(now: now)
        if let (place, ok) = catchUp.takeFileRead() { snapshotRead(for: .server(place: place), ok: ok) }
        catchUp.serveSnapshot(
            now: now, isPressed: !gate.brake.pressed.isEmpty, core: core, log: &log, network: &network,
            counters: &tally.counters)
    }

    // MARK: Streams

    mutating func followStream() {
        guard rounds.isByClock || catchUp.receiver.isActive || catchUp.fetcher.isActive, failure == nil else {
            return
        }
        let cursor = execution.cursor
        let lacks =
            cursor.isActive
            ? batches.store.cell(cursor.lane, cursor.generation, cursor.next) == nil
            : core.executor.slot == core.learner.commitIndex
        let hasWork = catchUp.fetcher.holdsExecution || replayStream() || !lacks || executionWaits
        catchUp.followStream(lacksOrder: !hasWork, now: now, core: &core, network: &network)
    }

    /// Hands the stream's records to the core and the log, as far as they have room. Returns whether the stream has what execution needs.
    private mutating func replayStream() -> Bool {
        // As many slots as the next turn executes and notes.
        for taken in 0..<128 {
            switch catchUp.firstStreamRecord() {
            case .entry(let slot, let body):
                if slot == core.learner.commitIndex + 1, let donor = catchUp.receiver.donor {
                    step(.message(.entries, from: donor, body: body))
                }
                guard slot <= core.learner.commitIndex else { return slot == core.executor.slot + 1 }
            case .batch(let batch):
                guard batch.lane.index < core.membership.width else { return false }
                guard replay(batch) else {
                    return execution.cursor.awaits(batch.lane, batch.generation, batch.sequence)
                        && batch.sequence == execution.cursor.next
                }
            case .malformed, nil: return taken > 0
            }
            catchUp.removeStreamRecord()
            rounds.isWanted = true
        }
        return true
    }

    /// Returns false while the stream's next batch has to wait for room. A batch that is of no use is skipped, and later requested by name.
    private mutating func replay(_ batch: BatchDescriptor) -> Bool {
        let verdict = core.lanes.arriving(
            batch.lane, batch.generation, batch.sequence, committed: core.learner.committed[batch.lane.index])
        guard verdict == .next else { return verdict == .duplicate }
        // The log keeps each buffer until its write ends, and the next chunks need buffers too.
        guard admission(batch.lane, batch.generation, batch.sequence) == .buffered,
            log.recordsQueued < settings.receiveBuffers / 2
        else { return false }
        if network.wantsBuffers {
            guard execution.cursor.awaits(batch.lane, batch.generation, batch.sequence) else { return false }
            batches.relieve(isDurable: log.device.isDurable, core: &core, network: &network)
        }
        guard !network.wantsBuffers || log.isIdle, let buffer = network.takeBuffer() else { return false }
        catchUp.receiver.inbox.copyPayload(to: pool.payload(buffer))
        if trm_crc32c(0, pool.payload(buffer), Int(batch.payloadBytes)) == batch.payloadChecksum {
            receive(batch, buffer: buffer, frame: pool.frame(buffer))
        } else {
            giveBack(buffer)
        }
        return true
    }

    // MARK: Reads

    /// A block of a snapshot, or its header, was read.
    mutating func snapshotRead(for reader: DiskReader, ok: Bool) {
        switch reader {
        case .fetcher: catchUp.endFetchRead(ok: ok, now: now, log: &log, tally: &tally)
        case .server(let place):
            let damaged = catchUp.endServedRead(
                place: place, ok: ok, now: now, snapshots: snapshots, core: core, log: log)
            if let damaged { disk.found(damaged, snapshots: &snapshots, core: core, log: log, tally: &tally) }
        case .scrubber:
            disk.endSnapshotRead(ok: ok, now: now, snapshots: &snapshots, core: core, log: log, tally: &tally)
        case .batch, .stream: preconditionFailure("a batch is stored in the log, not in a snapshot")
        }
    }
    /// The replica has ended: memory whose reads are over may be freed.
    mutating func endReads() {
        feeds.keeper?.close()
        snapshots.files.close()
        if let (place, _) = catchUp.takeFileRead() { catchUp.forgetRead(of: .server(place: place)) }
        while let event = log.next() {
            switch event {
            case .read(.scrubber, _), .snapshotRead(.scrubber, _): disk.forgetRead()
            case .read(let reader, _), .snapshotRead(let reader, _): catchUp.forgetRead(of: reader)
            default: continue
            }
        }
    }
}
