// Decided entries of the latest slots, kept compactly so that others can fetch them (PROTOCOL §8).

/// A ring of decided entries; a cut takes 24 bytes a lane.
public struct EntryHistory: ~Copyable {
    private struct Head {
        var slot: UInt64 = 0
        var entry = Entry.Header()
    }
    private var heads: SlotRing<Head>
    /// Only the cells of a head with a cut are ever read.
    private var positions: UnsafeMutablePointer<Position>
    private var laneCapacity: Int
    private let prefaults: Bool
    /// Members entries, by their place in the ring. They are rare, and need all of a cut's room.
    private var members: [UInt64: Entry] = [:]
    private let capacityMaximum: UInt64
    /// The ring may grow to so many slots.
    var reach: UInt64 = 0

    init(slots: Int, laneCapacity: Int, prefaults: Bool) {
        heads = SlotRing(capacity: slots, repeating: Head())
        positions = .allocate(capacity: slots * laneCapacity)
        if prefaults { positions.initialize(repeating: .empty, count: slots * laneCapacity) }
        self.laneCapacity = laneCapacity
        self.prefaults = prefaults
        capacityMaximum = UInt64(slots * Limits.indexGrowthMaximum)
    }
    deinit { positions.deallocate() }

    public var capacity: UInt64 { UInt64(heads.capacity) }
    /// How many slots may follow the snapshot.
    public var limit: UInt64 { max(capacity, reach) }
    private func cells(_ slot: UInt64) -> UnsafeMutablePointer<Position> {
        positions + Int(slot & heads.mask) * laneCapacity
    }
    /// Adds lanes. Cost: one copy of the ring.
    mutating func widen(to lanes: Int) {
        let wider = UnsafeMutablePointer<Position>.allocate(capacity: heads.capacity * lanes)
        if prefaults { wider.initialize(repeating: .empty, count: heads.capacity * lanes) }
        for cell in 0..<heads.capacity where positions(heads[UInt64(cell)].slot) != nil {
            (wider + cell * lanes).initialize(repeating: .empty, count: lanes)
            (wider + cell * lanes).update(from: positions + cell * laneCapacity, count: laneCapacity)
        }
        positions.deallocate()
        (positions, laneCapacity) = (wider, lanes)
    }

    /// Grows until so many slots fit. A start needs that whatever the reach is, since an earlier one may have had a longer one ◆.
    @inline(__always) mutating func makeRoom(for slots: UInt64) {
        while slots > capacity, capacity < capacityMaximum { double() }
    }
    @inline(never) private mutating func double() {
        let larger = SlotRing(capacity: 2 * heads.capacity, repeating: Head())
        let moved = UnsafeMutablePointer<Position>.allocate(capacity: larger.capacity * laneCapacity)
        members = Dictionary(uniqueKeysWithValues: members.map { (heads[$0].slot & larger.mask, $1) })
        for cell in 0..<capacity where heads[cell].slot > 0 {
            let slot = heads[cell].slot
            larger[slot] = heads[cell]
            guard let cut = positions(slot) else { continue }
            (moved + Int(slot & larger.mask) * laneCapacity).initialize(from: cut, count: laneCapacity)
        }
        positions.deallocate()
        heads = larger
        positions = moved
    }

    /// A cut must have no more lanes than the ring.
    mutating func store(_ slot: UInt64, _ entry: @_addressable Entry) {
        if entry.kind == .members || heads[slot].entry.kind == .members {
            members[slot & heads.mask] = entry.kind == .members ? entry : nil
        }
        heads[slot] = Head(slot: slot, entry: entry.pack(into: cells(slot), width: laneCapacity))
    }
    /// The decided entry of a slot, unless it was never known or is forgotten.
    public func entry(_ slot: UInt64) -> Entry? {
        let head = heads[slot]
        guard head.slot == slot, slot > 0 else { return nil }
        if head.entry.kind == .members { return members[slot & heads.mask] }
        return Entry(unpacking: head.entry, cells: cells(slot), width: laneCapacity)
    }
    /// The members with which an epoch began, unless their entry is forgotten.
    func membership(of epoch: UInt32) -> Membership? {
        members.filter { $0.value.membersEpoch == epoch }.map { $1.membership(at: heads[$0].slot) }.min {
            $0.slot < $1.slot
        }
    }

    /// Adds what a slot decided to `cut`, as ``Cut/join(_:)`` with its ``entry(_:)`` does; false where that is not known.
    func join(_ slot: UInt64, to cut: inout Cut) -> Bool {
        guard let cells = positions(slot) else {
            guard let entry = entry(slot) else { return false }
            cut.join(entry)
            return true
        }
        for lane in 0..<laneCapacity where cut[lane] < cells[lane] { cut[lane] = cells[lane] }
        cut.timestamp = max(cut.timestamp, heads[slot].entry.timestamp)
        cut.epoch = max(cut.epoch, heads[slot].entry.epoch)
        return true
    }
    /// Whether a slot is known to have decided this.
    func holds(_ slot: UInt64, _ entry: @_addressable Entry) -> Bool {
        guard let cells = positions(slot) else { return self.entry(slot) == entry }
        guard entry.kind == .cut, entry.storage.timestamp == heads[slot].entry.timestamp,
            entry.storage.epoch == heads[slot].entry.epoch
        else {
            return false
        }
        for lane in 0..<laneCapacity where entry.storage[lane] != cells[lane] { return false }
        return true
    }
    /// How far a slot's cut goes in each lane; `nil` where the slot decided none, or is forgotten.
    func positions(_ slot: UInt64) -> UnsafePointer<Position>? {
        let head = heads[slot]
        return head.slot == slot && slot > 0 && head.entry.kind == .cut ? UnsafePointer(cells(slot)) : nil
    }
}

extension EntryHistory {
    /// The entries that are there, in the order of their cells.
    mutating func walk(_ w: inout StateWalk) {
        var present = 0
        for cell in 0..<capacity where heads[cell].slot > 0 {
            present += 1
            if w.isReading { heads[cell].slot = 0 }
        }
        w.visit(&present)
        var cell: UInt64 = 0
        for _ in 0..<present {
            var slot: UInt64 = 0
            var entry = Entry.nothing
            if !w.isReading {
                while heads[cell].slot == 0 { cell += 1 }
                slot = heads[cell].slot
                entry = self.entry(slot) ?? .nothing
                cell += 1
            }
            w.visit(&slot)
            w.visit(&entry)
            if w.isReading { store(slot, entry) }
        }
    }
}
