// What lies on the disks, seen from outside: which replica's image holds which batch, by its own records (PROTOCOL §4 ◆, §8 ◆).
import TriremeCore
import TriremeStorage

/// Follows every change of every disk. An acknowledged command lies under a `Q2` of disks when its client is answered, and from
/// then on at least one log or snapshot has it at every moment.
package final class DurableImages {
    private struct Name: Hashable {
        var lane: ReplicaID
        var generation: Generation
        var sequence: UInt64
    }
    /// Copies of a batch on each replica's disk: carried forward, it lies there twice for a while.
    private struct Holding {
        var copies = SIMD16<UInt8>(repeating: 0)
        /// The slot that executed it, once its clients were answered.
        var slot: UInt64?
        /// Members that had it on a disk which was replaced. Their votes may have decided it.
        var former: MemberSet = MemberSet()
        var set: MemberSet {
            var set = MemberSet()
            for i in 0..<Limits.members where copies[i] > 0 { set.insert(ReplicaID(i)) }
            return set
        }
    }
    /// A whole record of a batch at one place.
    private struct Record {
        var name: Name
        var first: Int
        var pages: Int
    }
    private struct Disk {
        var image: DiskImage
        /// Per segment and page, 1 + the index of the record that lies there.
        var places: [[Int32]]
        var records: [Record] = []
        var free: [Int32] = []
        /// What the superblock says, until it changes.
        var snapshotSlot: UInt64?
        /// The same of the disks that it has replaced.
        var formerSnapshotSlot: UInt64 = 0
    }
    private let referee: Referee
    private let epochs: EpochBook
    private let entries: DecidedEntries
    /// Numbers without a member. The disk of a removed machine counts for nothing.
    private var vacant: MemberSet
    /// The world has damaged their disks: they are not looked at, and pass for holding what they reported.
    private var frail: MemberSet = MemberSet()
    private let witness: Witness
    @exclusivity(unchecked) private var disks: [Disk]
    @exclusivity(unchecked) private var holdings: [Name: Holding] = [:]
    /// Answered batches that no log holds any more, while a range is looked at.
    private var orphans: [Name] = []
    package private(set) var acknowledged = 0

    init(referee: Referee, epochs: EpochBook, entries: DecidedEntries, witness: Witness, images: [DiskImage]) {
        self.referee = referee
        self.epochs = epochs
        self.entries = entries
        vacant = MemberSet.first(images.count).subtracting(epochs.newest.shape.members)
        self.witness = witness
        disks = images.map { image in
            Disk(
                image: image,
                places: image.files[3...].map { [Int32](repeating: 0, count: $0.bytes.count / Limits.pageBytes) })
        }
    }

    /// Follows the disk of a member from now on. It holds no batch yet.
    func watch(_ image: DiskImage, of replica: ReplicaID) {
        vacant.remove(replica)
        frail.remove(replica)
        (disks[replica.index].image, disks[replica.index].snapshotSlot) = (image, nil)
        image.changed = { [self] in changed(replica, $0, $1) }
    }

    /// A member is removed. The others must hold everything without it.
    func drop(_ replica: ReplicaID) {
        vacant.insert(replica)
        forget(replica.index)
    }

    /// The world damages a member's disk.
    func distrust(_ replica: ReplicaID) {
        frail.insert(replica)
        forget(replica.index)
    }

    /// A member's disk is about to be replaced by an empty one. The others must hold what was acknowledged.
    func replace(_ replica: ReplicaID, by image: DiskImage) {
        let i = replica.index
        for (name, holding) in holdings where holding.copies[i] > 0 || frail.contains(replica) {
            holdings[name]?.former.insert(replica)
        }
        disks[i].formerSnapshotSlot = max(disks[i].formerSnapshotSlot, snapshotSlot(i))
        drop(replica)
        watch(image, of: replica)
    }

    private func forget(_ i: Int) {
        disks[i].image.changed = nil
        for segment in disks[i].places.indices {
            for page in disks[i].places[segment].indices where disks[i].places[segment][page] != 0 {
                remove(i, segment, page)
            }
        }
        for name in exchange(&orphans, with: []) { checkOrphan(name, i) }
    }

    /// An epoch has decided its first slot. So a quorum of its own holds every command that was acknowledged before (PROTOCOL §10 ◆).
    func checkTakenOver(by epoch: EpochBook.Epoch) {
        let missed = holdings.values.compactMap { holding -> UInt64? in
            guard let slot = holding.slot, slot < epoch.membership.slot else { return nil }
            let set = holding.set.union(holding.former).union(everCovering(slot))
            return epoch.quorums.isClassic(set) || epoch.quorums.isFast(set) ? nil : slot
        }
        guard let slot = missed.min() else { return }
        referee.report("epoch \(epoch.number) decides a slot, and no quorum of it holds the batches of slot \(slot)")
    }

    /// Bytes of a replica's file may have changed.
    private func changed(_ replica: ReplicaID, _ file: Int, _ range: Range<Int>) {
        let i = replica.index
        guard file > 2 else {
            if file == 0 { disks[i].snapshotSlot = nil }
            return
        }
        let segment = file - 3
        let pages = range.lowerBound / Limits.pageBytes..<(range.upperBound + Limits.pageBytes - 1) / Limits.pageBytes
        for page in pages where disks[i].places[segment][page] != 0 { remove(i, segment, page) }
        var page = pages.lowerBound
        while page < pages.upperBound { page += add(i, segment, page) }
        guard !orphans.isEmpty else { return }
        for name in orphans { checkOrphan(name, i) }
        orphans.removeAll(keepingCapacity: true)
    }
    /// No log holds it any more: some durable snapshot covers it. So few disks are bad that of each Q2 one is not.
    private func checkOrphan(_ name: Name, _ i: Int) {
        guard let holding = holdings[name], let slot = holding.slot, holding.set.bits == 0 else { return }
        referee.demand(
            !covering(slot).subtracting(frail).isEmpty,
            "the last log that held batch \(name.lane)/\(name.generation):\(name.sequence) of slot \(slot), whose clients were "
                + "answered, loses it at replica \(i), and no snapshot covers it")
    }

    /// Notes the record that begins at a page, if a whole batch does. Returns how many pages to go on by.
    private func add(_ i: Int, _ segment: Int, _ page: Int) -> Int {
        let found: (Name, Int)? = disks[i].image.files[3 + segment].bytes.withUnsafeBytes { bytes in
            let base = bytes.baseAddress! + page * Limits.pageBytes
            guard RecordHeader.hasMagic(base), let header = RecordHeader(base), header.kind == .batch,
                Int(header.offset % UInt64(bytes.count)) == page * Limits.pageBytes,
                page * Limits.pageBytes + header.recordBytes <= bytes.count, header.payloadHolds(base)
            else { return nil }
            let batch = header.content
            return (
                Name(lane: batch.lane, generation: batch.generation, sequence: batch.sequence),
                header.recordBytes / Limits.pageBytes
            )
        }
        guard let (name, pages) = found else { return 1 }
        for p in page..<page + pages where disks[i].places[segment][p] != 0 { remove(i, segment, p) }
        let record = Record(name: name, first: page, pages: pages)
        let index: Int32
        if let free = disks[i].free.popLast() {
            index = free
            disks[i].records[Int(index)] = record
        } else {
            index = Int32(disks[i].records.count)
            disks[i].records.append(record)
        }
        for p in page..<page + pages { disks[i].places[segment][p] = index + 1 }
        holdings[name, default: Holding()].copies[i] += 1
        return pages
    }

    private func remove(_ i: Int, _ segment: Int, _ page: Int) {
        let index = disks[i].places[segment][page] - 1
        let record = disks[i].records[Int(index)]
        for p in record.first..<record.first + record.pages { disks[i].places[segment][p] = 0 }
        disks[i].free.append(index)
        holdings[record.name]!.copies[i] -= 1
        let left = holdings[record.name]!
        if left.slot != nil, left.set.bits == 0 { orphans.append(record.name) }
    }

    /// The slot of the snapshot that the newest readable copy of a disk's superblock names.
    private func snapshotSlot(_ i: Int) -> UInt64 {
        if let known = disks[i].snapshotSlot { return known }
        var newest: Superblock?
        for copy in 0..<4 {
            let read: Superblock? = withUnsafeTemporaryAllocation(byteCount: Limits.pageBytes, alignment: 16) { page in
                disks[i].image.files[0].bytes.withUnsafeBytes {
                    page.baseAddress!.copyMemory(
                        from: $0.baseAddress! + copy * Limits.pageBytes, byteCount: Limits.pageBytes)
                }
                return Superblock(page.baseAddress!)
            }
            if let read, read.sequence >= newest?.sequence ?? 0 { newest = read }
        }
        let slot = newest?.snapshot?.slot ?? 0
        disks[i].snapshotSlot = slot
        return slot
    }

    /// Members whose snapshot covers a slot, or whose disk is bad.
    private func covering(_ slot: UInt64) -> MemberSet {
        var set = frail
        for i in disks.indices where snapshotSlot(i) >= slot { set.insert(ReplicaID(i)) }
        return set.subtracting(vacant)
    }

    /// The same with disks that were replaced, and with those of frozen processes whose votes count for the slot.
    private func everCovering(_ slot: UInt64) -> MemberSet {
        let former = disks.indices.filter {
            disks[$0].formerSnapshotSlot >= slot || witness.frozenCounts(ReplicaID($0), for: slot)
        }
        return covering(slot).union(MemberSet(former))
    }

    /// Whether a replica's log has the batch at a position. Bad disks pass for having it.
    func holds(_ lane: Int, _ position: Position, at replica: ReplicaID) -> Bool {
        let name = Name(lane: ReplicaID(lane), generation: position.generation, sequence: position.sequence)
        return frail.union(vacant).contains(replica) || holdings[name]?.set.contains(replica) == true
    }

    /// The clients of a batch are answered, who wanted so many copies of it; 0: a quorum's.
    func answered(_ batch: BatchDescriptor, slot: UInt64, copies: Int = 0, by replica: ReplicaID) {
        acknowledged += 1
        let name = Name(lane: batch.lane, generation: batch.generation, sequence: batch.sequence)
        var set = holdings[name]?.set ?? MemberSet()
        // The members of the slot's epoch may have left since.
        let systems = epochs.quorums(from: entries.cut(slot - 1).epoch)
        func isQuorum(_ set: MemberSet) -> Bool {
            systems.contains { $0.isClassic(set) || $0.isFast(set) } && set.count >= copies
        }
        if !isQuorum(set) { set = set.union(holdings[name]?.former ?? MemberSet()).union(everCovering(slot)) }
        referee.demand(
            isQuorum(set),
            "replica \(replica) answers the clients of batch \(batch.name) of slot \(slot), which is stored on the disks of \(set) "
                + "alone" + (copies > 0 ? "; they wanted \(copies)" : ""))
        holdings[name, default: Holding()].slot = slot
    }
}
