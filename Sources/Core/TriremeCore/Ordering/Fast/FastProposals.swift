// The proposals of half 0 that a replica has seen: several may be under way for one slot (PROTOCOL §7).

/// For each slot of a short window the entries proposed in half 0 of the highest fast ballot seen there, in the order of arrival.
/// Storage is taken once: a window's slots times one entry a member.
struct FastProposals: ~Copyable {
    private struct Cell {
        var slot: UInt64 = 0
        var ballot = Ballot.none
        var count = 0
    }
    private let cells: SlotRing<Cell>
    /// Never read beyond a cell's count, so that a cluster without fast rounds touches none of it.
    private let entries: UnsafeMutablePointer<Entry>
    /// What votes for each of them say: in every turn each vote under way is looked up.
    private let hashes: UnsafeMutablePointer<UInt64>
    /// Most entries of a slot. There is room for as many as a cluster can have members.
    private var alternatives: Int

    init(members: Int, windowSlots: Int) {
        cells = SlotRing(capacity: windowSlots, repeating: Cell())
        alternatives = members
        entries = .allocate(capacity: windowSlots * Limits.members)
        hashes = .allocate(capacity: windowSlots * Limits.members)
    }
    deinit {
        entries.deallocate()
        hashes.deallocate()
    }

    mutating func widen(to members: Int) { alternatives = members }

    private func first(_ slot: UInt64) -> Int { Int(slot & cells.mask) * Limits.members }
    private func place(_ slot: UInt64) -> UnsafeMutablePointer<Entry> { entries + first(slot) }
    private func begin(_ place: Int, with entry: @_addressable Entry) {
        (entries + place).initialize(to: entry)
        (hashes + place).initialize(to: entry.hash62)
    }

    /// How many entries are known for a slot in a ballot; ``entry(_:_:)`` gives them.
    func count(_ slot: UInt64, _ ballot: Ballot) -> Int {
        let cell = cells[slot]
        return cell.slot == slot && cell.ballot == ballot ? cell.count : 0
    }
    func entry(_ slot: UInt64, _ index: Int) -> Entry { place(slot)[index] }

    /// Where the entry of a vote is, if it is known.
    func place(_ slot: UInt64, _ ballot: Ballot, _ mark: Mark) -> Int? {
        for i in 0..<count(slot, ballot) where mark.isFor(hash: hashes[first(slot) + i]) { return i }
        return nil
    }
    func entry(_ slot: UInt64, _ ballot: Ballot, _ mark: Mark) -> Entry? {
        place(slot, ballot, mark).map { entry(slot, $0) }
    }

    /// Keeps a proposal. One too many for a slot is dropped (only a proposer that started again makes so many); a lower slot, or a
    /// lower ballot, never replaces a higher one. Returns whether it is new.
    func keep(_ slot: UInt64, _ ballot: Ballot, _ entry: @_addressable Entry) -> Bool {
        let cell = cells[slot]
        guard cell.slot <= slot else { return false }
        if cell.slot < slot || cell.ballot < ballot { cells[slot] = Cell(slot: slot, ballot: ballot, count: 0) }
        guard cells[slot].ballot == ballot, cells[slot].count < alternatives else { return false }
        for i in 0..<cells[slot].count where place(slot)[i] == entry { return false }
        begin(first(slot) + cells[slot].count, with: entry)
        cells[slot].count += 1
        return true
    }
}

extension FastProposals {
    /// Cells of lower ballots are not read any more, but cost no error.
    func walk(_ w: inout StateWalk) {
        for place in 0..<UInt64(cells.capacity) {
            w.visit(&cells[place].slot)
            w.visit(&cells[place].ballot)
            w.visit(&cells[place].count)
            for i in first(place)..<first(place) + cells[place].count {
                if w.isReading { (entries + i).initialize(to: .nothing) }
                w.visit(&entries[i])
                // They follow from the entries.
                if w.isReading { (hashes + i).initialize(to: entries[i].hash62) }
            }
        }
    }
}
