// Giving a snapshot to a replica that cannot catch up from logs (PROTOCOL §8): the donor. It sends what it is asked for, and takes no
// more than its share of the link and of the disk (`catchUpPercent`).
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

struct SnapshotServer: ~Copyable {
    /// How long after the last pull the former file is kept, and how long in all.
    /// Pulls come a round trip and a write apart. If they take longer, the fetcher starts again with the next snapshot.
    static let keepNanoseconds: UInt64 = 2_000_000_000
    private static let keepLongestNanoseconds: UInt64 = 600_000_000_000
    private static let restNanoseconds: UInt64 = 60_000_000_000
    /// At most one snapshot is taken on request in so long.
    /// It only limits work: the request is repeated.
    private static let takeNanoseconds: UInt64 = 100_000_000

    private struct Block {
        var name: SnapshotName?
        var number: UInt64 = 0
        var isReading = false
        /// Pieces that the network is reading from it.
        var sends = 0
        var usedAt: UInt64 = 0
    }
    private struct Job {
        var isActive = false
        var name = SnapshotName(origin: ReplicaID(0), generation: .zero, slot: 0)
        var block: UInt64 = 0
        var offset = 0
        /// Beyond the block, where later ones were asked for.
        var end = 0
    }
    private let pinned = Pinned()
    private let settings: EngineSettings
    /// A block stays until its pieces are confirmed. Between hosts, there are enough blocks for the largest window.
    private var blocks: [Block]
    private var jobs = InlineArray<16, Job>(repeating: Job())
    private var active = 0
    /// Whether another replica is being given a snapshot.
    var isActive: Bool { active > 0 }
    private var share: LinkShare
    private var disk: DiskShare
    /// When the last read of a block began, and when the next one may.
    private var readAt: UInt64 = 0
    private var resumeAt: UInt64 = 0
    /// How often a member asked for a snapshot that a newer one had replaced, without a minute of rest.
    private var outlived = 0
    /// Blocks of the snapshot being given that nobody has asked for yet.
    private var blocksLeft: UInt64 = 0
    /// When it wants the next turn.
    private(set) var dueAt = UInt64.max
    /// The snapshot being given, since when, and when somebody last asked for some of it.
    private var served: SnapshotName?
    private var servedSince: UInt64 = 0
    private var servedAt: UInt64 = 0
    /// When a snapshot was last taken because a member asked.
    private var takenAt: UInt64 = 0
    private var requestedAt: UInt64 = 0
    /// The member that has pulled last, and until when another one counts as fetching too.
    private var lastPuller: ReplicaID?
    private var sharedUntil: UInt64 = 0
    private let memory: UnsafeMutableRawPointer
    private let blockBytes: Int
    private let files: SnapshotFiles?
    /// The block of a state's file that another thread reads.
    private var fileRead: (place: Int, job: FileJob<Void>)?

    init(settings: EngineSettings, blockBytes: Int, files: SnapshotFiles? = nil) {
        (self.settings, self.files) = (settings, files)
        self.blockBytes = blockBytes
        // Loopback has no receipts to show what is free. Its pace only has to keep the receiver's socket from overflowing.
        share = LinkShare(settings, burstBytes: 256 << 10, leastPercent: settings.isOnLoopback ? 50 : 0)
        disk = DiskShare(settings, blockBytes: blockBytes)
        blocks = Array(repeating: Block(), count: settings.holdsSentBatches ? 6 : 2)
        memory = .allocate(byteCount: blocks.count * blockBytes, alignment: Limits.pageBytes)
    }
    /// Memory that the disk may still write into is never freed.
    deinit { if !isReading { memory.deallocate() } }

    private func base(_ i: Int) -> UnsafeMutableRawPointer { memory + i * blockBytes }
    private var isReading: Bool { blocks.contains(where: \.isReading) }

    /// The place of a block, if it is here or on its way.
    private func place(_ name: SnapshotName, _ number: UInt64) -> Int? {
        blocks.indices.first { blocks[$0].name == name && blocks[$0].number == number }
    }
    /// A place for another block: nobody reads from it, and it was used longest ago.
    private func victim(sparing inUse: Int?) -> Int? {
        blocks.indices.filter { $0 != inUse && !blocks[$0].isReading && blocks[$0].sends == 0 }.min {
            blocks[$0].usedAt < blocks[$1].usedAt
        }
    }
    private mutating func end(_ member: Int) {
        if jobs[member].isActive { active -= 1 }
        jobs[member].isActive = false
    }

    // MARK: What others ask for

    /// Offers the present snapshot to a member, if it has one above that slot.
    func offer<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        above slot: UInt64, to member: ReplicaID, founders: Int, log: borrowing Log<Device>, network: inout Wire
    ) -> Bool {
        guard let file = log.currentSnapshot, file.name.slot > slot else { return false }
        var offer = SnapshotOffer(
            name: file.name, lengthBytes: file.description.lengthBytes, blockBytes: UInt32(file.blockBytes),
            checksum: file.description.checksum, cut: file.description.cut, digest: file.digest)
        offer.members = file.members
        network.send(.snapshotOffer, to: member) { offer.encode(into: &$0, members: founders) }
        return true
    }
    /// A large state takes seconds to write. The requests that come meanwhile keep it from being discarded as soon as it is whole.
    mutating func noteRequest(now: UInt64) { requestedAt = now }
    /// Whether a snapshot may be taken now because a member needs one.
    mutating func mayTake(now: UInt64) -> Bool {
        guard now >= takenAt + Self.takeNanoseconds else { return false }
        takenAt = now
        return true
    }

    /// The snapshot that a member was last given some of.
    func snapshot(givenTo member: ReplicaID) -> SnapshotName { jobs[member.index].name }

    /// A member asks for some of a snapshot's block.
    ///
    /// - Parameter mayOffer: whether the own snapshot is one that others can use.
    mutating func serve<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ pull: SnapshotPull, to member: ReplicaID, now: UInt64, mayOffer: Bool, founders: Int,
        log: borrowing Log<Device>,
        network: inout Wire
    ) {
        if now > servedAt + Self.restNanoseconds { outlived = 0 }
        // The files of the former snapshot go sooner than the rest of it.
        guard let file = snapshot(named: pull.name, log),
            pull.block < file.blocks || pull.name == log.currentSnapshot?.name
        else {
            outlived += 1
            // A newer one has replaced it: the member goes over to that.
            if mayOffer { _ = offer(above: 0, to: member, founders: founders, log: log, network: &network) }
            return
        }
        guard pull.block < file.blocks, Int(pull.offset) < file.bytes(pull.block) else { return }
        if !jobs[member.index].isActive { active += 1 }
        jobs[member.index] = Job(
            isActive: true, name: pull.name, block: pull.block, offset: Int(pull.offset),
            end: Int(pull.offset) + Int(pull.bytes))
        if exchange(&lastPuller, with: member) ?? member != member { sharedUntil = servedAt + Self.keepNanoseconds }
        if served != pull.name {
            served = pull.name
            servedSince = now
        }
        servedAt = now
    }

    /// Whether a member fetches the snapshot before the present one, whose file the next would take.
    func isServingFormer<Device: StorageDevice & ~Copyable>(now: UInt64, log: borrowing Log<Device>) -> Bool {
        guard let former = log.formerSnapshot, served == former.name else { return false }
        return now < servedAt + Self.keepNanoseconds && now < servedSince + Self.keepLongestNanoseconds
    }

    /// Whether nobody has asked for anything for a while.
    func isAtRest(now: UInt64) -> Bool { active == 0 && now >= max(servedAt, requestedAt) + Self.keepNanoseconds }

    // MARK: The turn

    /// Sends what was asked for, as far as the share goes.
    ///
    /// - Parameter isUrgent: the load waits for the transfer, since too few members have the state or the log runs out.
    mutating func turn<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, members: MemberSet, isUrgent: Bool, log: inout Log<Device>, network: inout Wire,
        counters: inout EngineCounters
    ) {
        dueAt = .max
        defer { if fileRead != nil { dueAt = min(dueAt, now + SnapshotFiles.pollNanoseconds) } }
        // On a slow link the pieces of one pull may wait in the transport for many seconds, and the next pull comes only after them.
        if served != nil, blocks.contains(where: { $0.sends > 0 }) { servedAt = now }
        guard active > 0 else { return }
        share.refill(now: now, network, counters, isWhole: isUrgent)
        if isUrgent || (network.packets != nil && log.isIdle) { resumeAt = now }
        for member in members where jobs[member.index].isActive {
            let job = jobs[member.index]
            guard let file = snapshot(named: job.name, log), job.block < file.blocks else {
                end(member.index)
                continue
            }
            guard let i = place(job.name, job.block) else {
                load(job.block, of: file, now, &log)
                continue
            }
            guard !blocks[i].isReading else { continue }
            // The disk reads the next block while this one travels. Several members would take each other's places.
            if now >= sharedUntil, job.block + 1 < file.blocks, place(job.name, job.block + 1) == nil {
                load(job.block + 1, of: file, sparing: i, now, &log)
            }
            send(member.index, from: i, of: file, now, &network, &counters)
        }
    }
    private mutating func load<Device: StorageDevice & ~Copyable>(
        _ block: UInt64, of file: SnapshotBlocks, sparing inUse: Int? = nil, _ now: UInt64, _ log: inout Log<Device>
    ) {
        guard !isReading, let i = victim(sparing: inUse) else { return }
        guard now >= resumeAt else {
            dueAt = min(dueAt, resumeAt)
            return
        }
        readAt = now
        blocksLeft = file.blocks - min(file.blocks, block)
        blocks[i] = Block(name: file.payload.name, number: block, isReading: true, usedAt: now)
        if let files, let ofFile = file.fileBlock(block) {
            fileRead = (i, files.read(ofFile, into: base(i)))
        } else {
            log.readSnapshotBlock(block, of: file.payload, into: base(i), for: .server(place: i))
        }
    }
    private mutating func send<Wire: Network & ~Copyable>(
        _ member: Int, from i: Int, of file: SnapshotBlocks, _ now: UInt64, _ network: inout Wire,
        _ counters: inout EngineCounters
    ) {
        blocks[i].usedAt = now
        let total = file.bytes(jobs[member].block)
        while jobs[member].offset < min(total, jobs[member].end) {
            let job = jobs[member]
            // Each piece that ends brings another turn.
            guard network.packets?.backlog(of: ReplicaID(member)) ?? 0 < 2 * PacketTransport.heldBatches else { return }
            let bytes = min(settings.pieceBytes, min(total, job.end) - job.offset)
            guard network.packets != nil || share.take(bytes) else {
                dueAt = min(dueAt, now + share.wait(for: bytes))
                return
            }
            let payload = base(i) + job.offset
            let piece = SnapshotPiece(tag: job.name.tag, block: job.block, offset: UInt32(job.offset))
            let frame = piece.frame(payloadBytes: bytes, checksum: trm_crc32c(0, payload, bytes))
            jobs[member].offset += bytes
            if network.packets?.isDelivering(frame, to: ReplicaID(member)) == true { continue }
            blocks[i].sends += 1
            counters.snapshotPiecesSent += 1
            counters.snapshotBytesSent += UInt64(bytes)
            network.send(frame, payload: payload, to: ReplicaID(member), token: SendToken.snapshotBlock(i).word)
        }
        guard jobs[member].end > total, jobs[member].block + 1 < file.blocks else { return end(member) }
        (jobs[member].block, jobs[member].offset, jobs[member].end) = (
            jobs[member].block + 1, 0, jobs[member].end - total
        )
        (servedAt, dueAt) = (now, now)
    }
    /// A piece has left.
    mutating func sent(block: Int) { blocks[block].sends -= 1 }

    /// The share yields where the log would have to let the snapshot go before all of it was given: giving it again costs more.
    private func longestPause(_ took: UInt64, untilReplaced left: UInt64) -> UInt64 {
        let block = left / 2 / (blocksLeft + 1)
        return block - min(block, took)
    }

    /// The read of a block is over.
    ///
    /// - Parameter left: how long the log can still keep the snapshot, in nanoseconds.
    /// - Returns: the snapshot, if the disk has lost some of it. A damaged block is given to nobody.
    mutating func readEnded<Device: StorageDevice & ~Copyable>(
        place i: Int, ok: Bool, now: UInt64, untilReplaced left: UInt64, members: MemberSet, log: borrowing Log<Device>
    ) -> SnapshotFile? {
        let block = blocks[i]
        let took = now - readAt
        resumeAt =
            now
            + min(
                disk.pause(after: took, logEnd: log.endOffset, outlived: outlived, now: now),
                longestPause(took, untilReplaced: left))
        blocks[i].isReading = false
        let file = block.name.flatMap { snapshot(named: $0, log) }?.payload
        // The thread that reads a block of a state's file checks it, and reports its damage.
        let isOfFile = block.number >= file?.blocks ?? 0
        if let file, ok, isOfFile || log.content(ofBlock: block.number, of: file, in: base(i)) != nil { return nil }
        blocks[i].name = nil
        for member in members where jobs[member.index].isActive && jobs[member.index].block == block.number {
            end(member.index)
        }
        return isOfFile ? nil : file
    }
    /// The read of a block of a state's file, once it is over.
    mutating func takeFileRead() -> (place: Int, ok: Bool)? {
        guard let (place, job) = fileRead, let outcome = job.outcome else { return nil }
        fileRead = nil
        return (place, (try? outcome.get()) != nil)
    }
    /// The replica ends, and so has a read.
    mutating func forgetRead(place i: Int) { blocks[i].isReading = false }

    /// The present snapshot or the one before, if that is its name.
    private func snapshot<Device: StorageDevice & ~Copyable>(named name: SnapshotName, _ log: borrowing Log<Device>)
        -> SnapshotBlocks?
    {
        guard let payload = log.currentSnapshot?.name == name ? log.currentSnapshot : log.formerSnapshot,
            payload.name == name
        else { return nil }
        return SnapshotBlocks(payload: payload, manifest: files?.manifest(of: name))
    }
}
