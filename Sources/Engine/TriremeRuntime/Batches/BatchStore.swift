// Where the bytes of every batch are that this replica holds: in a buffer, in its log, or both (PROTOCOL §8).
import TriremeCore
import TriremeStorage

/// One batch that the log holds.
public struct StoredBatch {
    public var batch: BatchDescriptor
    /// Its place in the log's stream.
    public var offset: UInt64
    /// The buffer that still holds it.
    public var buffer: UInt32?
    /// Its record is damaged: nothing can be read there.
    public var isDamaged = false
    /// Without a disk: ``offset`` is its place in the ``MemoryBacklog``.
    var isInBacklog: Bool = false
    /// When an own batch was sealed, in nanoseconds.
    public var sealedAt: UInt64

    package init(
        batch: BatchDescriptor, offset: UInt64, buffer: UInt32? = nil, isDamaged: Bool = false, sealedAt: UInt64
    ) {
        self.batch = batch
        self.offset = offset
        self.buffer = buffer
        self.isDamaged = isDamaged
        self.sealedAt = sealedAt
    }
}

/// Per lane and generation a ring of the latest batches. Older ones may still lie in the log, but nobody can name
/// their place: the engine takes a snapshot before it needs them.
package struct BatchStore: ~Copyable {
    private struct Track {
        var generation = Generation.zero
        var cells: UnsafeMutablePointer<StoredBatch>?
        /// One less than the cells.
        var mask: UInt64 = 0
        var first: UInt64 = 1
        var last: UInt64 = 0
        /// The last slot that executed one of its batches.
        var lastSlot: UInt64 = 0
    }
    /// What grows or rises while the store is used through a constant.
    private struct Table {
        var tracks: UnsafeMutablePointer<Track>
        /// How many batches of a generation may follow the snapshot.
        var capacity: UInt64
        /// The most cells of any ring.
        var mostCells: UInt64
        var perLane = Limits.generationsPerLane
        /// The highest lane that has had a batch, plus one.
        var width = 0
        /// Batches of slots up to this one may have lost their ring: nobody can have them from here.
        var forgottenSlot: UInt64 = 0
        /// Of the largest batch that was seen.
        var frameBytes = 0
        /// A member that catches up needs the batches above this cut.
        var kept: Cut?
    }
    private let leastCapacity: UInt64
    var capacity: UInt64 { table.pointee.capacity }
    private var width: Int { table.pointee.width }
    private let table: UnsafeMutablePointer<Table>
    private var tracks: UnsafeMutablePointer<Track> { table.pointee.tracks }

    /// - Parameter capacity: batches remembered per lane and generation, a power of two. A generation takes its ring when its
    ///   first batch comes, which is when a member has started: never on the hot path.
    package init(capacity: Int) {
        precondition(capacity.nonzeroBitCount == 1)
        leastCapacity = UInt64(capacity)

        table = .allocate(capacity: 1)
        table.initialize(
            to: Table(
                tracks: Self.makeTracks(Limits.members * Limits.generationsPerLane), capacity: leastCapacity,
                mostCells: leastCapacity))
    }
    deinit {
        for i in 0..<Limits.members * table.pointee.perLane { tracks[i].cells?.deallocate() }
        tracks.deallocate()
        table.deallocate()
    }
    private static func makeTracks(_ count: Int) -> UnsafeMutablePointer<Track> {
        let tracks = UnsafeMutablePointer<Track>.allocate(capacity: count)
        tracks.initialize(repeating: Track(), count: count)
        return tracks
    }
    /// Lets the rings grow to so many times their first size.
    func allow(growth: Int) { table.pointee.capacity = max(leastCapacity * UInt64(growth), table.pointee.mostCells) }
    /// The rings grow up to their ``capacity`` before they forget a batch above this cut, even if the snapshot covers it.
    func keep(above cut: Cut?) { table.pointee.kept = cut }

    var forgotten: UInt64 { table.pointee.forgottenSlot }
    /// Bytes of the largest record of a batch that was seen, in whole pages. Other members' batches may be larger than this replica's own.
    var largestFrameBytes: Int { table.pointee.frameBytes }
    func noteSize(_ batch: BatchDescriptor) {
        let bytes = roundedToPages(Limits.headerBytes + Int(batch.payloadBytes))
        if bytes > table.pointee.frameBytes { table.pointee.frameBytes = bytes }
    }
    func executed(_ lane: ReplicaID, _ generation: Generation, slot: UInt64) {
        find(lane, generation)?.pointee.lastSlot = slot
    }
    /// Most generations of a lane that `cut` has not passed.
    func mostGenerations(above cut: @_addressable Cut) -> Int {
        var most = 0
        for lane in 0..<width {
            let reached = cut[lane].generation
            var count = 0
            for i in inUse(ReplicaID(lane)) where tracks[i].generation >= reached { count += 1 }
            most = max(most, count)
        }
        return most
    }

    private func slots(_ lane: ReplicaID) -> Range<Int> {
        lane.index * table.pointee.perLane..<(lane.index + 1) * table.pointee.perLane
    }
    /// The places that have a ring. Rings are taken in order and never given back, so these are the first ones.
    private func inUse(_ lane: ReplicaID) -> Range<Int> { slots(lane).prefix { tracks[$0].cells != nil } }
    private func find(_ lane: ReplicaID, _ generation: Generation) -> UnsafeMutablePointer<Track>? {
        for i in slots(lane) where tracks[i].cells != nil && tracks[i].generation == generation { return tracks + i }
        return nil
    }

    /// - Parameter lanes: knows what the durable snapshot covers.
    package func insert(_ stored: StoredBatch, lanes: borrowing Lanes) {
        let batch = stored.batch
        noteSize(batch)
        let track = find(batch.lane, batch.generation) ?? open(batch.lane, batch.generation, lanes)
        // A ring has no gaps. After a start there may be one before what was carried forward: what lies below it is covered.
        if batch.sequence != track.pointee.last + 1 { track.pointee.first = batch.sequence }
        if batch.sequence - track.pointee.first > track.pointee.mask {
            let covered = lanes.covered(batch.lane)
            let kept = track.pointee.mask + 1 < capacity ? table.pointee.kept?[batch.lane.index] : nil
            makeRoom(in: track, covered: min(covered, kept ?? covered))
        }
        track.pointee.cells![Int(batch.sequence & track.pointee.mask)] = stored
        track.pointee.last = batch.sequence
    }

    /// A full ring forgets its first batch if the snapshot covers that, and otherwise doubles. A start needs that whatever the capacity is ◆.
    private func makeRoom(in track: UnsafeMutablePointer<Track>, covered: Position) {
        let (former, count) = (track.pointee, 2 * (track.pointee.mask + 1))
        guard (covered.generation, covered.sequence) < (former.generation, former.first),
            count <= leastCapacity * UInt64(Limits.indexGrowthMaximum), let cells = former.cells
        else {
            track.pointee.first += 1
            return
        }
        let larger = UnsafeMutablePointer<StoredBatch>.allocate(capacity: Int(count))
        for sequence in former.first...former.last {
            (larger + Int(sequence & (count - 1))).initialize(to: cells[Int(sequence & former.mask)])
        }
        cells.deallocate()
        (track.pointee.cells, track.pointee.mask) = (larger, count - 1)
        (table.pointee.mostCells, table.pointee.capacity) = (max(table.pointee.mostCells, count), max(capacity, count))
    }

    /// A new generation takes a free ring, or that of the lowest generation that the durable snapshot has passed. No other may go:
    /// a start executes everything above the snapshot again, and what is not covered is carried forward from here.
    private func open(
        _ lane: ReplicaID, _ generation: Generation, _ lanes: borrowing Lanes
    ) -> UnsafeMutablePointer<Track> {
        table.pointee.width = max(width, lane.index + 1)
        let covered = lanes.covered(lane).generation
        var victim: Int?
        for i in slots(lane) {
            if tracks[i].cells == nil {
                victim = i
                break
            }
            if tracks[i].generation < covered,
                victim == nil || tracks[i].generation < tracks[victim!].generation
            {
                victim = i
            }
        }
        // Growing moves the table.
        let place = victim ?? grow(lane)
        let track = tracks + place
        if track.pointee.cells == nil {
            // Cells are read only from `first` to `last`; the others take no memory.
            (track.pointee.cells, track.pointee.mask) = (.allocate(capacity: Int(leastCapacity)), leastCapacity - 1)
        }
        track.pointee.generation = generation
        track.pointee.first = 1
        track.pointee.last = 0
        table.pointee.forgottenSlot = max(forgotten, track.pointee.lastSlot)
        track.pointee.lastSlot = 0
        return track
    }
    /// Adds places to every lane. Returns the first new one of `lane`.
    private func grow(_ lane: ReplicaID) -> Int {
        let before = table.pointee.perLane
        let perLane = 2 * before
        let larger = Self.makeTracks(Limits.members * perLane)
        for lane in 0..<width { (larger + lane * perLane).update(from: tracks + lane * before, count: before) }
        tracks.deallocate()
        table.pointee.tracks = larger
        table.pointee.perLane = perLane
        return lane.index * perLane + before
    }

    /// Whether a batch can be remembered at no other's cost: behind the last one of its generation, or in a free ring.
    func hasPlace(_ batch: BatchDescriptor) -> Bool {
        guard let track = find(batch.lane, batch.generation) else {
            return slots(batch.lane).contains { tracks[$0].cells == nil }
        }
        return track.pointee.last == 0 || batch.sequence == track.pointee.last + 1
    }

    /// The batch, if its place is known.
    package func cell(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> UnsafeMutablePointer<
        StoredBatch
    >? {
        guard let track = find(lane, generation), sequence >= track.pointee.first, sequence <= track.pointee.last else {
            return nil
        }
        return track.pointee.cells! + Int(sequence & track.pointee.mask)
    }

    /// The lowest stream offset of a batch that `cut` does not cover, if there is one.
    func lowestOffset(notCoveredBy cut: Cut) -> UInt64? {
        var lowest: UInt64?
        forEach(notCoveredBy: cut) { cell in
            lowest = min(lowest ?? cell.pointee.offset, cell.pointee.offset)
            return true
        }
        return lowest
    }
    /// Calls `body` with every batch that `cut` does not cover, until it returns false.
    func forEach(notCoveredBy cut: Cut, _ body: (UnsafeMutablePointer<StoredBatch>) -> Bool) {
        for lane in 0..<width {
            for i in slots(ReplicaID(lane)) where tracks[i].cells != nil && tracks[i].last > 0 {
                let track = tracks[i]
                guard track.generation >= cut[lane].generation else { continue }
                let next = track.generation == cut[lane].generation ? cut[lane].sequence + 1 : track.first
                var sequence = max(next, track.first)
                while sequence <= track.last {
                    guard body(track.cells! + Int(sequence & track.mask)) else { return }
                    sequence += 1
                }
            }
        }
    }

    /// A batch of the lane's generations below `generation` that lies in a buffer of which `isMeant` is true.
    func firstCell(
        _ lane: ReplicaID, below generation: Generation, _ isMeant: (UInt32) -> Bool
    ) -> UnsafeMutablePointer<StoredBatch>? {
        for i in slots(lane) where tracks[i].cells != nil && tracks[i].generation < generation {
            let track = tracks[i]
            guard track.first <= track.last else { continue }
            for sequence in track.first...track.last {
                let cell = track.cells! + Int(sequence & track.mask)
                if let buffer = cell.pointee.buffer, isMeant(buffer) { return cell }
            }
        }
        return nil
    }

    /// Calls `body` with every batch that `cut` covers or has passed and that lies in a buffer.
    func forEachBuffered(coveredBy cut: Cut, _ body: (UnsafeMutablePointer<StoredBatch>) -> Void) {
        for lane in 0..<width {
            for i in slots(ReplicaID(lane)) where tracks[i].cells != nil && tracks[i].generation <= cut[lane].generation
            {
                let track = tracks[i]
                let last = track.generation < cut[lane].generation ? track.last : min(track.last, cut[lane].sequence)
                guard track.first <= last else { continue }
                for sequence in track.first...last {
                    let cell = track.cells! + Int(sequence & track.mask)
                    if cell.pointee.buffer != nil { body(cell) }
                }
            }
        }
    }

    /// Most batches of any generation above what `cut` covers: how close the rings are to forgetting what is needed.
    func mostUncovered(by cut: @_addressable Cut) -> UInt64 {
        var most: UInt64 = 0
        for lane in 0..<width {
            let reached = cut[lane]
            for i in inUse(ReplicaID(lane)) {
                let covered = tracks[i].generation == reached.generation ? reached.sequence : 0
                if tracks[i].last > covered, tracks[i].generation >= reached.generation {
                    most = max(most, tracks[i].last - covered)
                }
            }
        }
        return most
    }
}
