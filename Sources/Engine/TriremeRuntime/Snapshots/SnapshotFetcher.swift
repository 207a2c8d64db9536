// Catching up by another replica's snapshot (PROTOCOL §8): the receiver. It asks the other members for a snapshot, pulls one piece by
// piece into a file of its own, and then feeds the state machine from there. Whatever an interrupted attempt left in the file is kept.
import TriremeCore
import TriremeStorage
import TriremeTransport

struct SnapshotFetcher: ~Copyable {
    private let pinned = Pinned()
    private(set) var phase = FetchPhase.idle
    /// The snapshot that is fetched, as the donor describes it.
    private(set) var file: SnapshotFile
    /// The log is reading back a block that an earlier attempt has left.
    private(set) var isReading = false

    private let settings: EngineSettings
    /// The only members whose snapshots will do; `nil`: anybody's.
    var donors: MemberSet?
    /// No snapshot of an earlier slot will do.
    var leastSlot: UInt64 = 0
    /// Set while a witness needs a snapshot above this slot to free its log.
    var copyAbove: UInt64?
    var shortcut: SnapshotShortcut = SnapshotShortcut()
    /// Whether only the ``shortcut`` wants a snapshot.
    private var isOptional: Bool = false
    private var isCopyOnly: Bool = false
    /// Since when this replica cannot catch up from logs, or since when it can again.
    private var since: UInt64?
    private(set) var donor = ReplicaID(0)
    /// Whether the donor's log runs out, so that the disk makes no pauses.
    var isPressed: Bool = false
    /// The bytes of snapshots that this replica has fetched or found in its file, and those that it has restored.
    private(set) var doneBytes: UInt64 = 0
    private var doneAtBegin: UInt64 = 0
    /// Which bytes of the present block are here, and which were asked for last.
    private var pieces: PieceMap
    private var asked = 0..<0
    private var early: EarlyPieces = EarlyPieces()
    /// The last pull has asked for the whole blocks up to this one, too.
    private var askedThrough: UInt64 = 0
    private var window: PullWindow = PullWindow()
    /// Bytes of the donor's pieces.
    private var pieceBytes = 0
    /// When to ask again.
    private var dueAt: UInt64 = 0
    private var attempts: UInt64 = 0
    private var pace = DonorPace()
    private var search: DonorSearch = DonorSearch()
    /// When the next block may be pulled, so that the log's writes have the disk.
    private var resumeAt: UInt64 = 0
    private var times = BlockTimes()
    private var disk: DiskShare
    /// How many snapshots the donors replaced by newer ones before they were here, since this replica last caught up.
    private var replaced = 0
    /// The last donor that was left after it had given whole blocks.
    private var leftDonor: ReplicaID?
    private var readAt: UInt64 = 0
    /// A later snapshot lacks commands that were executed here. It is of another history, and must not replace this one.
    private(set) var foreignSlot: UInt64?

    private var restorer: SnapshotRestorer

    private var manifestReader: ManifestReader = ManifestReader(level: 0)
    /// `nil` where this replica's state is in memory.
    private let files: FileFetcher?
    /// Why the snapshot cannot be taken: the disk is full, or the replica has to end.
    private var obstacle: StorageError?

    init(settings: EngineSettings, blockBytes: Int, files: SnapshotFiles? = nil) {
        self.settings = settings
        self.files = files.map(FileFetcher.init)
        restorer = SnapshotRestorer(settings, blockBytes: blockBytes)
        pieces = PieceMap(blockBytes: blockBytes)
        disk = DiskShare(settings, blockBytes: blockBytes)
        file = SnapshotFile(
            description: SnapshotDescription(file: 0, slot: 0, cut: Cut(), lengthBytes: 0, checksum: 0),
            name: SnapshotName(origin: ReplicaID(0), generation: .zero, slot: 0), blockBytes: blockBytes)
    }

    /// Whether it writes a file, or is about to.
    var isActive: Bool { phase != .idle && phase != .asking }
    /// Whether the snapshot needs the link more than batches do.
    var takesShortcut: Bool { isOptional && isActive }
    /// Whether execution will go on after the snapshot's slot. A witness that only copies one keeps its own place in the order.
    var replacesOrder: Bool { isActive && !isCopyOnly }

    /// The work that is left, and at least 1. A restore usually takes a fraction of the transfer's time.
    var bytesLeft: UInt64 {
        let length = file.description.lengthBytes
        return 1 + length - min(length, doneBytes - doneAtBegin) + (phase == .restoring ? 0 : length / 4)
            + (activeFiles?.missingBytes ?? 0)
    }
    mutating func takeObstacle() -> StorageError? { obstacle.take() }

    // MARK: Where blocks go

    /// Set once the payload is here, if the snapshot has files.
    private var activeFiles: FileFetcher? { files?.manifest == nil ? nil : files }
    private var blocks: SnapshotBlocks { SnapshotBlocks(payload: file, manifest: files?.manifest) }
    private func nextBlock<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>) -> UInt64 {
        activeFiles.map { file.blocks + $0.wanted.lowerBound } ?? log.snapshotBlocks.taken
    }
    /// The blocks from the next one up to this one are all missing.
    private var endOfWanted: UInt64 { file.blocks + (activeFiles?.wanted.upperBound ?? 0) }
    /// Of the next block; `nil` while it waits for the disk.
    private func memory<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>)
        -> UnsafeMutableRawBufferPointer?
    {
        if let activeFiles { activeFiles.memory } else { log.snapshotBlock }
    }
    private func blockCounts<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>) -> (
        taken: UInt64, durable: UInt64
    ) {
        (
            log.snapshotBlocks.taken + (files?.counts.taken ?? 0),
            log.snapshotBlocks.durable + (files?.counts.written ?? 0)
        )
    }
    /// Returns false for a block that is not whole, or not the next one.
    private mutating func takeBlock<Device: StorageDevice & ~Copyable>(isStored: Bool, _ log: inout Log<Device>) -> Bool
    {
        if let activeFiles { return activeFiles.takeBlock() }
        let block = log.snapshotBlocks.taken
        let bytes = file.contentBytes(block)
        guard let memory = log.snapshotBlock,
            isStored ? log.keepSnapshotBlock(contentBytes: bytes) : log.takeSnapshotBlock(contentBytes: bytes)
        else { return false }
        let content = UnsafeRawBufferPointer(rebasing: memory[SnapshotBlock.headerBytes...].prefix(bytes))
        do { _ = try manifestReader.take(content, isLast: block + 1 == file.blocks) } catch { obstacle = error }
        return true
    }

    private func isNeeded(_ core: borrowing ReplicaCore) -> Bool { core.isStranded || copyAbove != nil }
    /// Nothing is executed while another state is on its way in.
    var holdsExecution: Bool { phase == .naming || phase == .restoring }

    /// The core has waited for the logs already when it says "stranded", so this only lets a flicker pass.
    private static var patienceNanoseconds: UInt64 { 20_000_000 }
    /// A pull is repeated after so long without a piece. The wait doubles each time, up to sixteen times; then another donor is asked.
    private func pullTimeout(_ core: borrowing ReplicaCore) -> UInt64 {
        50_000_000 + core.timeouts.roundTrip(to: donor) + min(core.timeouts.disk, 1_000_000_000)
    }
    /// Pulls come at least so often while a silent donor is worth waiting for, since it keeps its snapshot only for a member that pulls.
    private static var waitingPullNanoseconds: UInt64 { 500_000_000 }
    private static var attemptsMaximum: UInt64 { 5 }
    /// Attempts with a donor that has given nothing yet: its disk may stand still, and going to another one loses nothing.
    private static var firstAttemptsMaximum: UInt64 { 2 }
    private static var replacedUntilNotice: Int { 3 }

    /// The slot above which a snapshot is of use: the last one executed; where the own snapshot is lost, one as new as that (§9 ◆).
    private func wantedAbove(_ core: borrowing ReplicaCore) -> UInt64 {
        if core.snapshot.isLost { return core.snapshot.slot - 1 }
        if leastSlot > core.executor.slot { return leastSlot - 1 }
        if let copyAbove, !core.isStranded { return copyAbove }
        if let wish = shortcut.wish, phase == .asking, isOptional { return max(wish.slot, core.executor.slot) }
        // A rejected state is replaced by one of the same slot, too: an idle cluster has no later one.
        let isReplaced = core.snapshot.isRejected && core.executor.isBetweenSlots && core.executor.slot > 0
        return core.executor.slot - (isReplaced ? 1 : 0)
    }

    // MARK: The turn

    /// Goes on, if only by waiting.
    ///
    /// - Parameter mayBegin: whether the log can take a snapshot now: no other one is being written.
    mutating func turn<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, mayBegin: Bool, core: inout ReplicaCore, log: inout Log<Device>, network: inout Wire
    ) {
        switch phase {
        case .idle: considerFetching(now, &core, log)
        case .asking: if stillNeeds(now, core, &log) { ask(now, mayBegin, core, &network) }
        case .resuming: if stillNeeds(now, core, &log) { readStored(now, &core, &log) }
        case .pulling: if stillNeeds(now, core, &log) { pull(now, &core, &log, &network) }
        case .naming, .restoring: break
        }
    }
    /// When it wants the next turn.
    func nextDue<Device: StorageDevice & ~Copyable>(now: UInt64, log: borrowing Log<Device>) -> UInt64 {
        switch phase {
        case .idle: since.map { $0 + Self.patienceNanoseconds } ?? .max
        case .asking: dueAt
        case .resuming: isReading ? .max : max(now, dueAt)
        case .pulling where memory(log) == nil: activeFiles == nil ? .max : now + SnapshotFiles.pollNanoseconds
        case .pulling: asked.isEmpty ? resumeAt : dueAt
        case .naming: .max
        case .restoring: restorer.nextDue(now: now)
        }
    }

    private mutating func considerFetching<Device: StorageDevice & ~Copyable>(
        _ now: UInt64, _ core: inout ReplicaCore, _ log: borrowing Log<Device>
    ) {
        guard isNeeded(core) || shortcut.wish != nil, !core.membership.isAlone else {
            since = nil
            replaced = 0
            pace = DonorPace()
            files?.renewPatience()
            return
        }
        let stranded = since ?? now
        since = stranded
        guard now >= stranded + Self.patienceNanoseconds else { return }
        since = nil
        (search, leftDonor) = (DonorSearch(), nil)
        isOptional = !isNeeded(core)
        beginAsking(now, &core)
    }
    private mutating func beginAsking(_ now: UInt64, _ core: inout ReplicaCore) {
        phase = .asking
        search.begin(&core)
        dueAt = now
    }

    /// Gives up if logs, or another snapshot, have brought this replica further meanwhile.
    private mutating func stillNeeds<Device: StorageDevice & ~Copyable>(
        _ now: UInt64, _ core: borrowing ReplicaCore, _ log: inout Log<Device>
    ) -> Bool {
        if isNeeded(core) { isOptional = false }
        isCopyOnly = copyAbove != nil && !core.isStranded
        if isNeeded(core) || isOptional { since = nil } else { since = since ?? now }
        let isPassed = isActive && file.name.slot <= wantedAbove(core) || isOptional && shortcut.wish == nil
        let isNeedless = since.map { now - $0 > 10 * Self.patienceNanoseconds } ?? false
        guard isPassed || isNeedless && !isWorthWaiting(now, core) else { return true }
        since = nil
        end(&log)
        return false
    }
    private func isWorthWaiting(_ now: UInt64, _ core: borrowing ReplicaCore) -> Bool {
        phase == .pulling && core.membership.others.contains(donor) && pace.outlasts(pauseSince: since, now: now)
    }
    /// What is in the file stays there; the next attempt looks at it.
    private mutating func end<Device: StorageDevice & ~Copyable>(_ log: inout Log<Device>) {
        if isActive, log.isWritingSnapshot { log.abandonSnapshot() }
        files?.end()
        phase = .idle
    }
    /// The disk has no room for the snapshot: another attempt follows a while later.
    mutating func refused<Device: StorageDevice & ~Copyable>(now: UInt64, log: inout Log<Device>) {
        end(&log)
        shortcut.decline(bytes: .max)
        since = now + SnapshotTaker.retryNanoseconds
    }
    private mutating func askAnother<Device: StorageDevice & ~Copyable>(
        _ now: UInt64, _ core: inout ReplicaCore, _ log: inout Log<Device>
    ) {
        if log.snapshotBlocks.taken > 0 { leftDonor = donor }
        search.shun(donor)
        end(&log)
        beginAsking(now, &core)
    }

    // MARK: Who has one

    private mutating func ask<Wire: Network & ~Copyable>(
        _ now: UInt64, _ mayBegin: Bool, _ core: borrowing ReplicaCore, _ network: inout Wire
    ) {
        guard dueAt <= now else { return }
        // A snapshot that is still being written, or was just given up, ends first.
        guard mayBegin else {
            dueAt = now + DonorSearch.askNanoseconds / 20
            return
        }
        var others = core.membership.others.intersection(donors ?? core.membership.all)
        if let kept = files?.keptDonor(now: now), others.contains(kept) { others = MemberSet(only: kept) }
        guard !others.isEmpty else {
            dueAt = now + DonorSearch.askNanoseconds
            return
        }
        let (member, wait) = search.next(among: others, core)
        let request = SnapshotRequest(above: wantedAbove(core))
        network.send(.snapshotRequest, to: member) { request.encode(into: &$0) }
        dueAt = now + wait
    }

    /// A member offers a snapshot.
    ///
    /// - Returns: why the disk has no room for it, if it has none.
    mutating func receive<Device: StorageDevice & ~Copyable>(
        _ offer: SnapshotOffer, from member: ReplicaID, now: UInt64, mayBegin: Bool, core: inout ReplicaCore,
        log: inout Log<Device>, notices: inout Notices
    ) -> StorageError? {
        guard offer.name.slot > wantedAbove(core), Int(offer.blockBytes) == log.snapshotBlockBytes else { return nil }
        switch phase {
        case .asking:
            guard mayBegin, donors?.contains(member) ?? true else { return nil }
            if isOptional, offer.lengthBytes > shortcut.wish?.bytes ?? 0 {
                shortcut.decline(bytes: offer.lengthBytes)
                return nil
            }
            if let left = leftDonor.take(), offer.name != file.name {
                notices.add(
                    "catch-up: the transfer begins again from member \(member), since the snapshot of member \(left) came too slowly, or not whole; if that member still runs, check its disk and this replica's link"
                )
            }
            return begin(offer, from: member, now, &core, &log)
        case .pulling where member == donor && offer.name != file.name: startOver(now, &core, &log, &notices)
        case .idle, .resuming, .pulling, .naming, .restoring: break
        }
        return nil
    }
    private mutating func begin<Device: StorageDevice & ~Copyable>(
        _ offer: SnapshotOffer, from member: ReplicaID, _ now: UInt64, _ core: inout ReplicaCore,
        _ log: inout Log<Device>
    ) -> StorageError? {
        if let refusal = log.snapshotRefusal(lengthBytes: offer.lengthBytes) {
            refused(now: now, log: &log)
            return isOptional ? nil : refusal
        }
        log.beginSnapshot(name: offer.name, cut: offer.cut)
        (donor, doneAtBegin) = (member, doneBytes)
        file = SnapshotFile(
            description: SnapshotDescription(
                file: log.writtenSnapshot.description.file, slot: offer.name.slot, cut: offer.cut,
                lengthBytes: offer.lengthBytes, checksum: offer.checksum),
            name: offer.name, blockBytes: Int(offer.blockBytes), digest: offer.digest)
        (file.members, manifestReader) = (offer.members, ManifestReader(level: offer.cut.versions.level))
        (askedThrough, window) = (0, PullWindow())
        early.removeAll()
        pieces.clear()
        pieceBytes = settings.pieceBytes
        asked = 0..<0
        attempts = 0
        pace.begin(isDurable: log.device.isDurable)
        dueAt = now
        phase = .resuming
        readStored(now, &core, &log)
        return nil
    }
    /// The donor has taken a newer snapshot, and the one that is being fetched is gone. If that happens time and again, snapshots do not
    /// last as long as their way takes.
    private mutating func startOver<Device: StorageDevice & ~Copyable>(
        _ now: UInt64, _ core: inout ReplicaCore, _ log: inout Log<Device>, _ notices: inout Notices
    ) {
        replaced += 1
        // Each new offer begins the count of attempts again. So a donor whose pieces never arrive would be asked for ever.
        if !pace.hasGiven, attempts > 0 { search.shun(donor) }
        if attempts == 0 { files?.renewPatience() }
        // The files that have come stay, so each round is shorter than the last.
        if replaced == Self.replacedUntilNotice * (files == nil ? 1 : 10) {
            notices.add(
                "catch-up: \(replaced) snapshots were replaced by newer ones, the last at member \(donor), before they were here; "
                    + "the load is more than this replica's link or disk carries, or the logs are too small: lower the load, or raise "
                    + "\(.segments) at the other members")
        }
        end(&log)
        beginAsking(now, &core)
    }

    // MARK: What is there already

    private mutating func readStored<Device: StorageDevice & ~Copyable>(
        _ now: UInt64, _ core: inout ReplicaCore, _ log: inout Log<Device>
    ) {
        guard !isReading, dueAt <= now else { return }
        let block = log.snapshotBlocks.taken
        guard block < file.blocks else { return finish(now, &core, &log) }
        guard let memory = log.snapshotBlock?.baseAddress else { return }
        readAt = now
        isReading = true
        log.readSnapshotBlock(block, of: file, into: memory, for: .fetcher)
    }
    /// A read is over: of a block that an earlier attempt has left, or of one for the state machine.
    ///
    /// - Throws: if the disk has lost what was just fetched.
    mutating func readEnded<Device: StorageDevice & ~Copyable>(
        ok: Bool, now: UInt64, log: inout Log<Device>
    ) throws(EngineFailure) {
        isReading = false
        switch phase {
        case .resuming: took(ok: ok, now, &log)
        case .restoring: try restorer.readEnded(file, ok: ok, log: log)
        case .idle, .asking, .pulling, .naming: break
        }
    }
    private mutating func took<Device: StorageDevice & ~Copyable>(ok: Bool, _ now: UInt64, _ log: inout Log<Device>) {
        let block = log.snapshotBlocks.taken
        guard !ok || !takeBlock(isStored: true, &log) else {
            doneBytes += UInt64(file.bytes(block))
            dueAt = now + pause(after: now - readAt, logEnd: log.endOffset, now)
            return
        }
        phase = .pulling
        dueAt = now
        resumeAt = now
        times = BlockTimes()
        _ = times.note(blockCounts(log), now: now)
    }

    private mutating func pause(after nanoseconds: UInt64, logEnd: UInt64, _ now: UInt64) -> UInt64 {
        isPressed ? 0 : disk.pause(after: nanoseconds, logEnd: logEnd, outlived: replaced, now: now)
    }

    // MARK: Pieces

    private mutating func pull<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ now: UInt64, _ core: inout ReplicaCore, _ log: inout Log<Device>, _ network: inout Wire
    ) {
        if let activeFiles {
            do {
                guard try !activeFiles.isWhole() else { return finish(now, &core, &log) }
            } catch {
                obstacle = error
                return refused(now: now, log: &log)
            }
        }
        if let took = times.note(blockCounts(log), now: now), !log.isIdle {
            resumeAt = max(now, resumeAt) + pause(after: took, logEnd: log.endOffset, now)
        }
        while memory(log) != nil, let (piece, bytes) = early.take(through: nextBlock(log)) {
            _ = receive(piece, bytes, now: now, core: &core, log: &log)
            guard phase == .pulling else { return }
        }
        // The receiver's disk sets the pace where it is the slowest, and has its pauses.
        guard memory(log) != nil, !asked.isEmpty || now >= resumeAt else { return }
        if pieces.firstMissing(in: asked) != nil {
            // On a slow link a piece takes longer than the timeout, and each repair of a packet takes a round trip.
            if let packets = network.packets {
                dueAt = max(
                    dueAt,
                    packets.lastPacket(of: ReplicaID(Limits.snapshotLane)).at + pullTimeout(core) + 3
                        * core.timeouts.roundTrip(to: donor))
                // The pieces wait behind the batches that were requested before.
                if isOptional { dueAt = max(dueAt, shortcut.lastArrivalAt + 4 * pullTimeout(core)) }
            }
            guard dueAt <= now else { return }
            attempts += 1
            window.noteLoss()
            pace.requestedAgain(attempts: attempts)
            let isSilent = now - core.heardAt(donor) > 4 * core.timeouts.absence
            let maximum = pace.hasGiven ? Self.attemptsMaximum : Self.firstAttemptsMaximum
            guard attempts <= maximum && !isSilent || isWorthWaiting(now, core) else {
                return askAnother(now, &core, &log)
            }
        } else if pace.hasGiven {
            window.noteWhole()
        }
        let (block, blocks) = (nextBlock(log), blocks)
        let total = blocks.bytes(block)
        guard let first = pieces.firstMissing(in: 0..<total) else { return }
        let wanted = window.nextBytes(
            pieceBytes: pieceBytes, linkBytesPerSecond: settings.catchUpLinkBytesPerSecond,
            roundTripNanoseconds: core.timeouts.roundTrip(to: donor))
        let most = min(first + wanted, total)
        asked = first..<(pieces.firstHeld(in: first..<most) ?? most)
        var bytes = asked.count
        askedThrough = block
        if window.isWide, asked.upperBound == total {
            while askedThrough + 1 < endOfWanted, bytes + blocks.bytes(askedThrough + 1) <= wanted,
                !early.holds(block: askedThrough + 1)
            {
                askedThrough += 1
                bytes += blocks.bytes(askedThrough)
            }
        }
        let pull = SnapshotPull(name: file.name, block: block, offset: UInt32(first), bytes: UInt32(bytes))
        network.send(.snapshotPull, to: donor) { pull.encode(into: &$0) }
        let longest = isWorthWaiting(now, core) ? max(pullTimeout(core), Self.waitingPullNanoseconds) : .max
        dueAt = now + min(pullTimeout(core) << min(attempts, 4), longest)
    }

    /// A piece has come.
    ///
    /// - Returns: whether it was one that is needed.
    mutating func receive<Device: StorageDevice & ~Copyable>(
        _ piece: SnapshotPiece, _ bytes: UnsafeRawBufferPointer, now: UInt64, core: inout ReplicaCore,
        log: inout Log<Device>
    ) -> Bool {
        guard phase == .pulling, piece.tag == file.name.tag, piece.block >= nextBlock(log), piece.block < endOfWanted
        else { return false }
        guard piece.block == nextBlock(log), let block = memory(log) else { return early.keep(piece, bytes) }
        let total = blocks.bytes(piece.block)
        let place = Int(piece.offset)..<Int(piece.offset) + bytes.count
        guard pieces.mark(place, of: total) else { return false }
        UnsafeMutableRawBufferPointer(rebasing: block[place]).copyMemory(from: bytes)
        pace.notePiece(now: now)
        doneBytes += UInt64(bytes.count)
        attempts = 0
        dueAt = now + pullTimeout(core)
        // A donor with smaller batches sends more pieces for the same bytes: fewer bytes are asked for then.
        if place.upperBound < asked.upperBound {
            pieceBytes = min(pieceBytes, max(bytes.count, Limits.batchBytesMinimum - Limits.headerBytes))
        }
        guard pieces.firstMissing(in: 0..<total) == nil else { return true }
        pieces.clear()
        asked = 0..<(piece.block < askedThrough ? blocks.bytes(piece.block + 1) : 0)
        // Each block is verified before it goes to the disk.
        if !takeBlock(isStored: false, &log) {
            askAnother(now, &core, &log)
        } else if piece.block + 1 == file.blocks {
            finish(now, &core, &log)
        } else if core.membership.all.count > 2, files?.donor == nil, pace.endBlock() {
            // Another donor has other files, so one whose files have begun to come is not left for being slow.
            askAnother(now, &core, &log)
        }
        return true
    }

    /// All blocks are here: the whole is verified before the superblock may name it (◆).
    private mutating func finish<Device: StorageDevice & ~Copyable>(
        _ now: UInt64, _ core: inout ReplicaCore, _ log: inout Log<Device>
    ) {
        guard log.writtenSnapshot.description == file.description else { return askAnother(now, &core, &log) }
        if file.name.slot > core.executor.slot, !file.description.cut.covers(core.executor.cut) {
            foreignSlot = file.name.slot
            return askAnother(now, &core, &log)
        }
        guard obstacle == nil else { return end(&log) }
        if let manifest = manifestReader.manifest, activeFiles == nil { return beginFiles(manifest, now, &log) }
        files?.finish()
        phase = .naming
        log.note(isCopy: !settings.core.isWitness)
        log.finishSnapshot(digest: file.digest, members: file.members)
    }

    private mutating func beginFiles<Device: StorageDevice & ~Copyable>(
        _ manifest: FileManifest, _ now: UInt64, _ log: inout Log<Device>
    ) {
        guard let files, manifest.blockBytes == file.blockBytes else {
            obstacle = StorageError(
                .stateMachine,
                "the snapshot of member \(donor) has files, and this replica keeps none: run the same program as that member, and not as a witness"
            )
            return end(&log)
        }
        if isOptional, manifest.bytes > shortcut.wish?.bytes ?? 0 {
            shortcut.decline(bytes: manifest.bytes)
            return end(&log)
        }
        files.begin(manifest, from: donor)
        (phase, asked, times) = (.pulling, 0..<0, BlockTimes())
        _ = times.note(blockCounts(log), now: now)
    }

    // MARK: For others

    /// The superblock names the snapshot, and the core has taken it.
    mutating func noteInstalled() { (phase, doneAtBegin, since) = (.restoring, doneBytes, nil) }
    mutating func beginRestore(in application: any Application) throws(EngineFailure) {
        try restorer.begin(file, in: application)
    }
    /// Each turn in which ``phase`` is `restoring`. Returns a warning for the log, if there is one.
    mutating func restore<Device: StorageDevice & ~Copyable>(
        into application: any Application, log: inout Log<Device>
    ) throws(EngineFailure) -> Sentence? {
        switch try restorer.turn(file, into: application, log: &log) {
        case .fed(let bytes):
            doneBytes += UInt64(bytes)
            return nil
        case .finished(let warning):
            endRestore()
            return warning
        }
    }
    mutating func endRestore() { phase = .idle }
    /// The replica ends, and so has a read.
    mutating func forgetRead() { restorer.forgetRead() }

    /// Bytes of the snapshot that are here, and its length; 0 of 0 while none is fetched.
    func progress<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>) -> (UInt64, UInt64) {
        guard isActive else { return (0, 0) }
        let total = file.description.lengthBytes + (manifestReader.manifest?.bytes ?? 0)
        guard phase == .pulling || phase == .resuming else { return (total, total) }
        // A block takes many seconds on a slow link.
        let ofNextBlock = UInt64(pieces.firstMissing(in: 0..<file.blockBytes) ?? 0)
        let whole = activeFiles.map { total - $0.missingBytes } ?? log.snapshotBlocks.taken * UInt64(file.blockBytes)
        return (min(total, whole + ofNextBlock), total)
    }
}
