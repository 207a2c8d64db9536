// Connects the engine to the fetcher, which takes another replica's snapshot, and to the server, which gives this replica's own
// (PROTOCOL §8).
import TriremeCore
import TriremeStorage
import TriremeTransport

extension EngineSettings {
    /// Bytes of a snapshot that one datagram's batch carries.
    var pieceBytes: Int { batchBytes - Limits.headerBytes }

    /// What a working disk needs for a block at most.
    private static var blockNanosecondsMaximum: UInt64 { 100_000_000 }
    /// How long the disk is left to the log after it was busy for so long with a block that another replica gets, or that came from
    /// another: so it has the share of its time that the link has for them. A stall is no work.
    ///
    /// - Parameter outlived: snapshots that were replaced before all of them was there. Each halves the pause, or a large state would
    ///   never get through a slow disk.
    func catchUpPause(after nanoseconds: UInt64, outlived: Int, now: UInt64) -> UInt64 {
        let percent = UInt64(catchUpPercent)
        let whole = 100 * (diskSharers?.divisor(ofPercent: percent, now: now) ?? 1)
        let pause = min(nanoseconds, Self.blockNanosecondsMaximum) * (whole - percent) / percent
        return pause >> UInt64(min(outlived, 32))
    }
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Nothing is executed while another state is on its way in, or while the snapshot has to keep up with what it changes.
    var executionWaits: Bool {
        transfer.fetcher.holdsExecution || core.snapshot.isLost || core.snapshot.isRejected
            || snapshots.holdsExecution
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
                core, stateBytes: log.snapshotDescription?.lengthBytes ?? 0, isAllowed: !states.comparison.hasDispute,
                now: now)
            // The batches stay away because nobody requests them.
            if transfer.fetcher.takesShortcut { core.note(.decidedBatchArrived) }
            if let slot = transfer.fetcher.foreignSlot { return fail(foreignSlot: slot) }
            transfer.fetcher.donors = states.resync.donors ?? bypass.donors
            if core.isStranded { bypass.noteStranded(core: core, now: now) }
            transfer.fetcher.leastSlot = bypass.leastSlot
            return transfer.fetcher.turn(now: now, mayBegin: mayBegin, core: &core, log: &log, network: &network)
        }
        do throws(EngineFailure) {
            if let warning = try transfer.fetcher.restore(into: application, log: &log) { note(warning) }
        } catch {
            failure = error
        }
    }
    mutating func serveSnapshot() {
        var whole = core.membership.acceptors
        for member in core.membership.otherAcceptors where transfer.server.isActive {
            if !isHeard(member, within: hearingNanoseconds) || core.status(of: member).pointee.flags.contains(.stranded)
            {
                whole.remove(member)
            }
        }
        let isUrgent = !core.membership.quorums.isClassic(whole)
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

    // MARK: What arrives

    mutating func takeSnapshotMessage(_ kind: DatagramKind, from: ReplicaID, _ body: UnsafeRawBufferPointer) {

        // A state that a majority has outvoted must not spread ◆.
        guard kind == .snapshotOffer || !states.comparison.verdict.differs else { return }
        switch kind {
        case .snapshotRequest: if let request = SnapshotRequest.decode(body) { serve(request, to: from) }
        case .snapshotPull:
            guard let pull = SnapshotPull.decode(body) else { return }
            let mayOffer = !core.snapshot.isLost
            transfer.server.serve(
                pull, to: from, now: now, mayOffer: mayOffer, founders: settings.core.members, log: log,
                network: &network)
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
        // One that is nearly written lasts longer than one that the next will soon replace.
        guard !core.snapshot.isLost, !(snapshots.inFlight != nil && snapshots.isLogSmall(log)),
            !transfer.server.offer(
                above: request.above, to: member, founders: settings.core.members, log: log, network: &network)
        else { return }
        // No log still has the batches that the member needs, so a new snapshot is taken.
        let isNewer = core.executor.slot > core.snapshot.slot || !log.device.isDurable
        if !settings.core.isWitness, core.executor.slot > request.above, isNewer, mayBeginSnapshot,
            !transfer.fetcher.isActive,
            transfer.server.mayTake(now: now)
        {
            snapshots.wantForOthers()
        }
    }
    mutating func receive(_ piece: SnapshotPiece, bytes: Int, frame: UnsafeRawPointer) {
        let payload = UnsafeRawBufferPointer(start: frame + Limits.headerBytes, count: bytes)
        if transfer.fetcher.receive(piece, payload, now: now, core: &core, log: &log) {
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
        case .batch: preconditionFailure("a batch is stored in the log, not in a snapshot")
        }
    }
    /// The replica has ended: memory whose reads are over may be freed.
    mutating func endReads() {
        feeds.keeper?.close()
        while let event = log.next() {
            switch event {
            case .read(.scrubber, _), .snapshotRead(.scrubber, _): scrubber.forgetRead()
            case .snapshotRead(.fetcher, _): transfer.fetcher.forgetRead()
            case .snapshotRead(.server(let place), _): transfer.server.forgetRead(place: place)
            default: continue
            }
        }
    }
}
