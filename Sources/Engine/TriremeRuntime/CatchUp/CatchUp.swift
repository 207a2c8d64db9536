// Snapshots and streams between members, in both directions (PROTOCOL §8): this replica catches up by another one's, and gives its own.
// The reactor's thread.
import TriremeCore
import TriremeStorage
import TriremeTransport

extension EngineSettings {
    /// Bytes of a snapshot that one datagram's batch carries.
    var pieceBytes: Int { batchBytes - Limits.headerBytes }
}

extension EngineFailure {
    init(foreignSlot slot: UInt64) {
        self.init(
            "this replica has executed commands that are not in another member's snapshot of slot \(slot): one of the two began with a "
                + "backup, and the other with \(.format). Keep a copy of this directory, and \(.run) \(.staleBackup) at another member. "
                + "Then stop all members, empty their directories, and \(.run) \(.restore) for each with the same backup, which discards what that backup lacks"
        )
    }
}

package struct CatchUp: ~Copyable {
    private let pinned: Pinned = Pinned()
    private let founders: Int
    private let isWitness: Bool
    private(set) var fetcher: SnapshotFetcher
    private(set) var receiver: CatchUpReceiver
    private var bypass: ReplayBypass
    private var server: SnapshotServer
    private var donor: CatchUpDonor

    package init(_ settings: EngineSettings, blockBytes: Int, application: any Application) {
        (founders, isWitness) = (settings.core.members, settings.core.isWitness)
        fetcher = SnapshotFetcher(settings: settings, blockBytes: blockBytes, files: application.snapshotFiles)
        server = SnapshotServer(settings: settings, blockBytes: blockBytes, files: application.snapshotFiles)
        receiver = CatchUpReceiver(settings)
        donor = CatchUpDonor(settings)
        bypass = ReplayBypass(settings, application: application)
    }

    /// Whether it needs every turn.
    var hasWork: Bool { fetcher.phase != .idle || server.isActive || receiver.isActive || donor.isStreaming }
    /// Whether no snapshot is being fetched, and no member has asked for one of late.
    package func isAtRest(now: UInt64) -> Bool { !fetcher.isActive && server.isAtRest(now: now) }
    func nextDue<Device: StorageDevice & ~Copyable>(now: UInt64, log: borrowing Log<Device>) -> UInt64 {
        min(min(server.dueAt, fetcher.nextDue(now: now, log: log)), min(receiver.dueAt, donor.dueAt))
    }
    /// Whether the last snapshot is over, and no read that was begun for it may still end in the memory of its blocks.
    func mayBegin<Device: StorageDevice & ~Copyable>(
        beside snapshots: borrowing Snapshots, _ log: borrowing Log<Device>
    ) -> Bool {
        snapshots.taker.inFlight == nil && !log.isWritingSnapshot && !fetcher.isReading
    }

    // MARK: A snapshot in the place of old slots

    /// Returns whether execution waits for a snapshot, since this replica has just joined.
    @inline(__always) mutating func bypassesFirstBatch(core: inout ReplicaCore, now: UInt64) -> Bool {
        bypass.isUndecided && bypass.beginAsJoiner(core: &core, now: now)
    }
    /// The program cannot execute this slot. Returns false where no snapshot can lead past it.
    mutating func bypass(slot: UInt64, because obstacle: String, core: inout ReplicaCore, now: UInt64) -> Bool {
        bypass.begin(past: slot, because: obstacle, core: &core, now: now)
    }
    /// Looks whether a resync or a bypass gets its snapshot.
    mutating func followReplacement<Device: StorageDevice & ~Copyable>(
        now: UInt64, states: inout StateWatch, core: inout ReplicaCore, log: borrowing Log<Device>, tally: inout Tally
    ) {
        guard states.resync.donors != nil || bypass.donors != nil else { return }
        let fetched: UInt64? = fetcher.holdsExecution ? nil : fetcher.progress(log).0
        states.followResync(now: now, fetched: fetched, core: &core, tally: &tally)
        if states.resync.donors == nil, let reason = bypass.turn(fetched: fetched, core: &core, now: now) {
            tally.failure = EngineFailure(reason)
        }
    }

    // MARK: Fetching

    /// For a witness, whose log needs a snapshot.
    mutating func copySnapshot(above slot: UInt64) { fetcher.copyAbove = slot }
    mutating func noteDecidedBatch(bytes: UInt32, now: UInt64) { fetcher.shortcut.noteArrival(bytes: bytes, now: now) }

    /// Each round, unless a snapshot is being restored.
    ///
    /// - Parameter isPressed: this replica's donor runs out of log.
    mutating func fetch<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, isPressed: Bool, states: borrowing StateWatch, snapshots: inout Snapshots, core: inout ReplicaCore,
        log: inout Log<Device>, network: inout Wire, tally: inout Tally
    ) {
        let mayBegin: Bool = mayBegin(beside: snapshots, log)
        fetcher.shortcut.review(
            core, stateBytes: snapshots.stateBytes(log), isAllowed: !states.comparison.hasDispute, now: now)
        // The batches stay away because nobody requests them.
        if fetcher.takesShortcut { core.note(.decidedBatchArrived) }
        if let slot = fetcher.foreignSlot {
            tally.failure = EngineFailure(foreignSlot: slot)
            return
        }
        fetcher.donors = states.resync.donors ?? bypass.donors
        if core.isStranded { bypass.noteStranded(core: core, now: now) }
        (fetcher.leastSlot, fetcher.isPressed) = (bypass.leastSlot, isPressed)
        fetcher.turn(now: now, mayBegin: mayBegin, core: &core, log: &log, network: &network)
        // Damage that is found during a fetch interrupts it, and the next round checks all files again.
        guard let obstacle = fetcher.takeObstacle(), obstacle.code != .interrupted else { return }
        guard obstacle.code != .full else { return snapshots.refuse(0, obstacle, now: now, tally: &tally) }
        tally.failure = EngineFailure(obstacle.sentence)
    }
    /// The disk is full.
    mutating func giveUpFetch<Device: StorageDevice & ~Copyable>(now: UInt64, log: inout Log<Device>) {
        fetcher.refused(now: now, log: &log)
    }

    /// A frame of the lane that no member has: a chunk of a stream, or a piece of a snapshot.
    mutating func take<Device: StorageDevice & ~Copyable>(
        piece: BatchDescriptor, from: ReplicaID, frame: UnsafeRawPointer, now: UInt64, core: inout ReplicaCore,
        log: inout Log<Device>, counters: inout EngineCounters
    ) {
        let payload = UnsafeRawBufferPointer(start: frame + Limits.headerBytes, count: Int(piece.payloadBytes))
        if let chunk = StreamChunk(piece) {
            receiver.take(chunk, payload, from: from)
        } else if fetcher.receive(SnapshotPiece(piece), payload, now: now, core: &core, log: &log) {
            counters.snapshotPiecesReceived += 1
        }
    }

    /// The superblock names the fetched snapshot. Returns it.
    mutating func takeNamed() -> SnapshotFile {
        fetcher.copyAbove = nil
        return fetcher.file
    }
    /// The core has jumped to it.
    mutating func noteInstalled(core: borrowing ReplicaCore) {
        bypass.noteInstalled(core: core)
        fetcher.noteInstalled()
    }
    /// A witness only keeps it.
    mutating func skipRestore() { fetcher.endRestore() }
    mutating func beginRestore(in application: any Application, tally: inout Tally) {
        do { try fetcher.beginRestore(in: application) } catch { tally.failure = error }
    }
    /// Each round until the state machine has the whole snapshot.
    mutating func restore<Device: StorageDevice & ~Copyable>(
        into application: any Application, log: inout Log<Device>, tally: inout Tally
    ) {
        do {
            if let warning = try fetcher.restore(into: application, log: &log) { tally.note(warning) }
        } catch {
            tally.failure = error
        }
    }

    mutating func firstStreamRecord() -> StreamInbox.Record? { receiver.inbox.first() }
    /// The engine has taken it.
    mutating func removeStreamRecord() { receiver.removeFirst() }
    /// - Parameter lacksOrder: execution has nothing to go on with.
    mutating func followStream<Wire: Network & ~Copyable>(
        lacksOrder: Bool, now: UInt64, core: inout ReplicaCore, network: inout Wire
    ) {
        receiver.turn(need: lacksOrder ? .order : .nothing, fetcher: fetcher, now: now, core: &core, network: &network)
    }

    // MARK: Giving

    /// A member that catches up by a stream needs what follows this slot.
    var heldSlot: UInt64 { donor.heldSlot }
    /// Whether a member still needs the snapshot before the present one, or its log.
    func isServingFormer<Device: StorageDevice & ~Copyable>(
        now: UInt64, core: borrowing ReplicaCore, log: borrowing Log<Device>
    ) -> Bool {
        server.isServingFormer(now: now, log: log) || donor.heldSlot < core.snapshot.slot
    }

    /// Sends the next pieces of this replica's snapshot.
    ///
    /// - Parameter isPressed: some donor runs out of log.
    mutating func serveSnapshot<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, isPressed: Bool, core: borrowing ReplicaCore, log: inout Log<Device>, network: inout Wire,
        counters: inout EngineCounters
    ) {
        var whole: MemberSet = core.membership.acceptors
        for member in core.membership.otherAcceptors where server.isActive {
            if !Contact.hears(member, core, now: now) || core.status(of: member).pointee.flags.contains(.stranded) {
                whole.remove(member)
            }
        }
        server.turn(
            now: now, members: .first(core.membership.width),
            isUrgent: !core.membership.quorums.isClassic(whole) || isPressed, log: &log, network: &network,
            counters: &counters)
    }

    mutating func serveStreams<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, isByClock: Bool, snapshots: inout Snapshots, gate: inout SealGate, core: inout ReplicaCore,
        batches: inout BatchCache, log: inout Log<Device>, network: inout Wire, tally: inout Tally
    ) {
        if isByClock { donor.noteSilences(core, now: now) }
        if isByClock, !log.device.isDurable {
            var least: UInt64 = donor.heldSlot
            for member in core.membership.others where Contact.hears(member, core, now: now) {
                least = min(least, core.status(of: member).pointee.executedSlot)
            }
            batches.backlog.lackedAbove = least
        }
        guard donor.isActive, tally.failure == nil else { return }
        donor.turn(
            now: now, snapshots: &snapshots, gate: &gate, core: &core, batches: &batches, log: &log, network: &network,
            tally: &tally)
    }
    mutating func noteSent(block: Int) { server.sent(block: block) }
    mutating func noteSent(chunk place: Int, to member: ReplicaID) { donor.noteSent(place: place, to: member) }

    // MARK: Messages

    /// Takes a request for a snapshot or a stream, or an offer.
    package mutating func take<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, from: ReplicaID, now: UInt64,
        states: borrowing StateWatch, snapshots: inout Snapshots, core: inout ReplicaCore, log: inout Log<Device>,
        network: inout Wire, tally: inout Tally
    ) {
        // A state that a majority has outvoted must not spread, nor one that may come from a damaged file ◆.
        let mayGive: Bool = !states.comparison.verdict.differs && !snapshots.files.isDamaged
        switch kind {
        case .catchUpPull:
            guard let pull = CatchUpPull.decode(body, founders: founders) else { return }
            donor.take(pull, from: from, core: core, packets: network.packets, now: now, tally: &tally)
        case .snapshotRequest:
            guard mayGive, let request = SnapshotRequest.decode(body) else { return }
            serve(request, to: from, now: now, states: states, snapshots: &snapshots, core: core, log: log, &network)
        case .snapshotPull:
            guard mayGive, let pull = SnapshotPull.decode(body) else { return }
            let former = server.snapshot(givenTo: from)
            server.serve(
                pull, to: from, now: now, mayOffer: !core.snapshot.isLost, founders: founders, log: log,
                network: &network)
            // The snapshot replaces the batches that the member has requested before. On a slow link it would wait a second after them.
            if server.snapshot(givenTo: from).slot > former.slot, !core.membership.stateless.contains(from) {
                network.packets?.discardBacklog(of: from)
            }
        default:
            guard let offer = SnapshotOffer.decode(body, members: founders) else { return }
            core.note(.offeredSnapshot(offer.cut.versions))
            guard core.hasNoted(offer.cut.versions) else { return }
            let mayBegin: Bool = mayBegin(beside: snapshots, log)
            let refusal = fetcher.receive(
                offer, from: from, now: now, mayBegin: mayBegin, core: &core, log: &log, notices: &tally.notices)
            if let refusal { snapshots.refuse(offer.lengthBytes, refusal, now: now, tally: &tally) }
        }
    }
    private mutating func serve<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ request: SnapshotRequest, to member: ReplicaID, now: UInt64, states: borrowing StateWatch,
        snapshots: inout Snapshots, core: borrowing ReplicaCore, log: borrowing Log<Device>, _ network: inout Wire
    ) {
        server.noteRequest(now: now)
        // One that is nearly written lasts longer than one that the next will soon replace. But the files of an old one stay useful.
        guard !core.snapshot.isLost,
            !(snapshots.taker.inFlight != nil && snapshots.taker.isLogSmall(log) && snapshots.files.bytes == 0),
            !server.offer(above: request.above, to: member, founders: founders, log: log, network: &network)
        else { return }
        // No log still has the batches that the member needs, so a new snapshot is taken.
        let isNewer: Bool = core.executor.slot > core.snapshot.slot || !log.device.isDurable
        if !isWitness, core.executor.slot > request.above, isNewer, mayBegin(beside: snapshots, log), !fetcher.isActive,
            !states.isProving, server.mayTake(now: now)
        {
            snapshots.wantForOthers()
        }
    }

    // MARK: Reads

    /// A read of a state file has ended, for the piece in this place.
    mutating func takeFileRead() -> (place: Int, ok: Bool)? { server.takeFileRead() }
    /// A block was read for the fetcher.
    mutating func endFetchRead<Device: StorageDevice & ~Copyable>(
        ok: Bool, now: UInt64, log: inout Log<Device>, tally: inout Tally
    ) {
        do { try fetcher.readEnded(ok: ok, now: now, log: &log) } catch { tally.failure = error }
    }
    /// A block was read for another member. Returns the snapshot if it is damaged.
    mutating func endServedRead<Device: StorageDevice & ~Copyable>(
        place: Int, ok: Bool, now: UInt64, snapshots: borrowing Snapshots, core: borrowing ReplicaCore,
        log: borrowing Log<Device>
    ) -> SnapshotFile? {
        let free: UInt64 = log.freeBytes - min(log.freeBytes, snapshots.taker.bytesDuringNext(log))
        return server.readEnded(
            place: place, ok: ok, now: now, untilReplaced: snapshots.taker.pace.writes.nanosecondsUntilFull(free: free),
            members: .first(core.membership.width), log: log)
    }
    mutating func endStreamRead(for member: Int, isWhole: Bool) { donor.endRead(for: member, isWhole: isWhole) }

    /// The replica has ended, and this reader's memory may be freed.
    mutating func forgetRead(of reader: DiskReader) {
        switch reader {
        case .stream(let member): donor.endRead(for: member, isWhole: false)
        case .fetcher: fetcher.forgetRead()
        case .server(let place): server.forgetRead(place: place)
        case .batch, .scrubber: break
        }
    }
}
