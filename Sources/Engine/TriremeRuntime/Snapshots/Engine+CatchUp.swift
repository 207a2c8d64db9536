// Connects the engine to the parts that catch up by another replica's snapshot and stream, and to those that give this replica's own
// (PROTOCOL §8).
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

extension EngineSettings {
    /// Bytes of a snapshot that one datagram's batch carries.
    var pieceBytes: Int { batchBytes - Limits.headerBytes }
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Nothing is executed while another state is on its way in, or while the snapshot has to keep up with what it changes.
    var executionWaits: Bool {
        transfer.fetcher.holdsExecution || core.snapshot.isLost || core.snapshot.isRejected
            || snapshots.holdsExecution || files.isDamaged || awaitsSaveBeforeVersion
            || states.isProving && isBetweenSlots && states.awaitsProof(after: core.executor.slot)
    }
    /// A new version's migration has to wait for the files that are being saved. If execution came so far, the reactor would wait, and not vote.
    private var awaitsSaveBeforeVersion: Bool {
        snapshots.isTaking && files.isUsed && core.learner.committed.versions.machine != execution.followed.machine
    }
    /// The last slot whose state the application has whole.
    public var restoredSlot: UInt64? {
        transfer.fetcher.phase == .restoring || core.snapshot.isLost ? nil : core.executor.slot
    }

    mutating func catchUp() {
        defer { core.note(.restoresSnapshot(transfer.fetcher.phase == .restoring || transfer.fetcher.takesShortcut)) }
        let mayBegin = mayBeginSnapshot
        guard transfer.fetcher.phase == .restoring else {
            feeds.note(isFetching: transfer.fetcher.isActive, states: states, core: core)
            transfer.fetcher.shortcut.review(
                core, stateBytes: stateBytes, isAllowed: !states.comparison.hasDispute, now: now)
            // The batches stay away because nobody requests them.
            if transfer.fetcher.takesShortcut { core.note(.decidedBatchArrived) }
            if let slot = transfer.fetcher.foreignSlot { return fail(foreignSlot: slot) }
            transfer.fetcher.donors = states.resync.donors ?? bypass.donors
            if core.isStranded { bypass.noteStranded(core: core, now: now) }
            transfer.fetcher.leastSlot = bypass.leastSlot
            transfer.fetcher.isPressed = brake.pressed.contains(settings.core.me)
            transfer.fetcher.turn(now: now, mayBegin: mayBegin, core: &core, log: &log, network: &network)
            // Damage that is found during a fetch interrupts it, and the next round checks all files again.
            guard let obstacle = transfer.fetcher.takeObstacle(), obstacle.code != .interrupted else { return }
            guard obstacle.code == .full else {
                failure = EngineFailure(obstacle.sentence)
                return
            }
            return snapshots.refuse(0, obstacle, now: now, tally: &tally)
        }
        guard failure == nil else { return }
        do throws(EngineFailure) {
            if let warning = try transfer.fetcher.restore(into: application, log: &log) { note(warning) }
        } catch {
            failure = error
        }
    }
    mutating func serveSnapshot() {
        if let (place, ok) = transfer.server.takeFileRead() { snapshotRead(for: .server(place: place), ok: ok) }
        var whole = core.membership.acceptors
        for member in core.membership.otherAcceptors where transfer.server.isActive {
            if !isHeard(member, within: hearingNanoseconds) || core.status(of: member).pointee.flags.contains(.stranded)
            {
                whole.remove(member)
            }
        }
        let isUrgent = !core.membership.quorums.isClassic(whole) || !brake.pressed.isEmpty
        transfer.server.turn(
            now: now, members: .first(core.membership.width), isUrgent: isUrgent, log: &log, network: &network,
            counters: &tally.counters)
    }

    /// A replica without a disk keeps a snapshot only while another one may fetch it.
    mutating func discardSnapshots() {
        guard !log.device.isDurable, transfer.isAtRest(now: now) else { return }
        snapshots.discard(now: now, log: &log)
    }

    /// When snapshots want the next turn.
    var snapshotDue: UInt64 {
        min(
            transfer.nextDue(now: now, log: log),
            snapshots.nextDue(now: now, core: core, store: batches.store, log: log))
    }

    // MARK: Streams

    mutating func followStream() {
        guard rounds.isByClock || transfer.receiver.isActive || transfer.fetcher.isActive, failure == nil else {
            return
        }
        let cursor = execution.cursor
        let lacks =
            cursor.isActive
            ? batches.store.cell(cursor.lane, cursor.generation, cursor.next) == nil
            : core.executor.slot == core.learner.commitIndex
        let hasWork = transfer.fetcher.holdsExecution || replayStream() || !lacks || executionWaits
        transfer.receiver.turn(
            need: hasWork ? .nothing : .order, fetcher: transfer.fetcher, now: now, core: &core, network: &network)
    }

    /// Hands the stream's records to the core and the log, as far as they have room. Returns whether the stream has what execution needs.
    private mutating func replayStream() -> Bool {
        // As many slots as the next turn executes and notes.
        for taken in 0..<128 {
            switch transfer.receiver.inbox.first() {
            case .entry(let slot, let body):
                if slot == core.learner.commitIndex + 1, let donor = transfer.receiver.donor {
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
            transfer.receiver.removeFirst()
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
        transfer.receiver.inbox.copyPayload(to: pool.payload(buffer))
        if trm_crc32c(0, pool.payload(buffer), Int(batch.payloadBytes)) == batch.payloadChecksum {
            receive(batch, buffer: buffer, frame: pool.frame(buffer))
        } else {
            giveBack(buffer)
        }
        return true
    }

    mutating func serveStreams() {
        if rounds.isByClock { transfer.donor.noteSilences(core, now: now) }
        if rounds.isByClock, !log.device.isDurable {
            var least = UInt64.max
            for member in core.membership.others where isHeard(member, within: hearingNanoseconds) {
                least = min(least, core.status(of: member).pointee.executedSlot)
            }
            batches.backlog.lackedAbove = min(least, transfer.donor.heldSlot)
        }
        guard transfer.donor.isActive, failure == nil else { return }
        transfer.donor.turn(
            now: now, keptFrom: retention.keptFrom, snapshots: &snapshots, brake: &brake, core: &core,
            batches: &batches,
            log: &log, network: &network, tally: &tally)
    }

    // MARK: What arrives

    mutating func takeSnapshotMessage(_ kind: DatagramKind, from: ReplicaID, _ body: UnsafeRawBufferPointer) {
        // A state that a majority has outvoted must not spread, nor one that may come from a damaged file ◆.
        guard kind == .snapshotOffer || !states.comparison.verdict.differs && !files.isDamaged else { return }
        switch kind {
        case .snapshotRequest: if let request = SnapshotRequest.decode(body) { serve(request, to: from) }
        case .snapshotPull:
            guard let pull = SnapshotPull.decode(body) else { return }
            let (mayOffer, former) = (!core.snapshot.isLost, transfer.server.snapshot(givenTo: from))
            transfer.server.serve(
                pull, to: from, now: now, mayOffer: mayOffer, founders: settings.core.members, log: log,
                network: &network)
            // The snapshot replaces the batches that the member has requested before. On a slow link it would wait a second after them.
            if transfer.server.snapshot(givenTo: from).slot > former.slot, !core.membership.stateless.contains(from) {
                network.packets?.discardBacklog(of: from)
            }
        default:
            guard let offer = SnapshotOffer.decode(body, members: settings.core.members) else { return }
            core.note(.offeredSnapshot(offer.cut.versions))
            guard core.hasNoted(offer.cut.versions) else { return }
            let mayBegin = mayBeginSnapshot
            let refusal = transfer.fetcher.receive(
                offer, from: from, now: now, mayBegin: mayBegin, core: &core, log: &log, notices: &tally.notices)
            if let refusal { snapshots.refuse(offer.lengthBytes, refusal, now: now, tally: &tally) }
        }
    }
    private mutating func serve(_ request: SnapshotRequest, to member: ReplicaID) {
        transfer.server.noteRequest(now: now)
        // One that is nearly written lasts longer than one that the next will soon replace. But the files of an old one stay useful.
        guard !core.snapshot.isLost, !(snapshots.inFlight != nil && snapshots.isLogSmall(log) && files.bytes == 0),
            !transfer.server.offer(
                above: request.above, to: member, founders: settings.core.members, log: log, network: &network)
        else { return }
        // No log still has the batches that the member needs, so a new snapshot is taken.
        let isNewer = core.executor.slot > core.snapshot.slot || !log.device.isDurable
        if !settings.core.isWitness, core.executor.slot > request.above, isNewer, mayBeginSnapshot,
            !transfer.fetcher.isActive, !states.isProving,
            transfer.server.mayTake(now: now)
        {
            snapshots.wantForOthers()
        }
    }
    /// A frame of the lane that no member has: a chunk of a stream, or a piece of a snapshot.
    mutating func receivePiece(_ piece: BatchDescriptor, from: ReplicaID, frame: UnsafeRawPointer) {
        let payload = UnsafeRawBufferPointer(start: frame + Limits.headerBytes, count: Int(piece.payloadBytes))
        if let chunk = StreamChunk(piece) {
            transfer.receiver.take(chunk, payload, from: from)
        } else if transfer.fetcher.receive(SnapshotPiece(piece), payload, now: now, core: &core, log: &log) {
            tally.counters.snapshotPiecesReceived += 1
        }
    }

    // MARK: Reads

    /// A block of a snapshot, or its header, was read.
    mutating func snapshotRead(for reader: DiskReader, ok: Bool) {
        switch reader {
        case .fetcher:
            do throws(EngineFailure) {
                try transfer.fetcher.readEnded(ok: ok, now: now, log: &log)
            } catch {
                failure = error
            }
        case .server(let place):
            let free = log.freeBytes - min(log.freeBytes, snapshots.bytesDuringNext(log))
            let left = snapshots.pace.writes.nanosecondsUntilFull(free: free)
            let damaged = transfer.server.readEnded(
                place: place, ok: ok, now: now, untilReplaced: left, members: .first(core.membership.width), log: log)
            if let damaged { foundDamaged(damaged) }
        case .scrubber:
            found(scrubber.snapshotRead(ok: ok, now: now, log: log, counters: &tally.counters))
        case .batch, .stream: preconditionFailure("a batch is stored in the log, not in a snapshot")
        }
    }
    /// The replica has ended: memory whose reads are over may be freed.
    mutating func endReads() {
        feeds.keeper?.close()
        files.close()
        if let (place, _) = transfer.server.takeFileRead() { transfer.server.forgetRead(place: place) }
        while let event = log.next() {
            switch event {
            case .read(.scrubber, _), .snapshotRead(.scrubber, _): scrubber.forgetRead()
            case .read(.stream(let member), _): transfer.donor.endRead(for: member, isWhole: false)
            case .snapshotRead(.fetcher, _): transfer.fetcher.forgetRead()
            case .snapshotRead(.server(let place), _): transfer.server.forgetRead(place: place)
            default: continue
            }
        }
    }
}
