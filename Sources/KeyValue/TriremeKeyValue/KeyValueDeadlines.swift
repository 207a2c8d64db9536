// Which keys expire next: the records that have a deadline, earliest first.

/// A heap of records by deadline. Each record knows its place here, so that any of them can go or get another deadline.
///
/// The order is the same at every replica, however its heap came about: records of one millisecond stand in the order of their hashes, and of
/// their keys where those are equal. Cost: nothing without deadlines, some cache misses for each that is set.
struct KeyValueDeadlines: ~Copyable {
    private struct Entry {
        var deadline: UInt64
        var hash: UInt64
        var record: KeyValueRecord

        @inline(__always) func isBefore(_ other: Entry) -> Bool {
            if deadline != other.deadline { return deadline < other.deadline }
            if hash != other.hash { return hash < other.hash }
            return record.key.lexicographicallyPrecedes(other.record.key)
        }
    }
    /// Entries lie in pieces, so that a growing heap is never copied.
    private static let pieceShift = 12
    private var pieces: [UnsafeMutablePointer<Entry>] = []

    private(set) var count = 0
    /// The earliest deadline; the highest number without any.
    private(set) var next = UInt64.max

    init() {}
    deinit { for piece in pieces { Self.giveBack(piece) } }
    private static var pieceBytes: Int { MemoryLayout<Entry>.stride << pieceShift }
    private static func giveBack(_ piece: UnsafeMutablePointer<Entry>) {
        KeyValuePages.giveBack(piece, bytes: pieceBytes)
    }

    /// Gives one piece back. Returns whether there was one. It can only be ended afterwards.
    mutating func removePiece() -> Bool {
        guard let piece = pieces.popLast() else { return false }
        Self.giveBack(piece)
        return true
    }

    private subscript(place: Int) -> Entry {
        get { pieces[place >> Self.pieceShift][place & (1 << Self.pieceShift - 1)] }
        nonmutating set {
            pieces[place >> Self.pieceShift][place & (1 << Self.pieceShift - 1)] = newValue
            newValue.record.deadlinePlace = place
        }
    }

    /// The record that expires first, and the hash of its key.
    var first: (record: KeyValueRecord, hash: UInt64)? { count == 0 ? nil : (self[0].record, self[0].hash) }

    /// Adds a record that has its deadline and is not here.
    mutating func insert(_ record: KeyValueRecord, _ hash: UInt64) {
        if count >> Self.pieceShift == pieces.count {
            pieces.append(
                KeyValuePages.take(Self.pieceBytes).bindMemory(to: Entry.self, capacity: 1 << Self.pieceShift))
        }
        count += 1
        rise(Entry(deadline: record.deadline, hash: hash, record: record), from: count - 1)
        next = self[0].deadline
    }
    mutating func remove(at place: Int) {
        count -= 1
        if place < count { settle(self[count], at: place) }
        // One piece is kept beyond those in use.
        if pieces.count > count >> Self.pieceShift + 2 { Self.giveBack(pieces.removeLast()) }
        next = count == 0 ? .max : self[0].deadline
    }
    /// The record lies elsewhere now, or has another deadline.
    mutating func update(at place: Int, _ record: KeyValueRecord) {
        settle(Entry(deadline: record.deadline, hash: self[place].hash, record: record), at: place)
        next = self[0].deadline
    }

    private func settle(_ entry: Entry, at place: Int) {
        if place > 0, entry.isBefore(self[(place - 1) / 4]) {
            rise(entry, from: place)
        } else {
            sink(entry, from: place)
        }
    }
    private func rise(_ entry: Entry, from start: Int) {
        var place = start
        while place > 0 {
            let parent = self[(place - 1) / 4]
            guard entry.isBefore(parent) else { break }
            self[place] = parent
            place = (place - 1) / 4
        }
        self[place] = entry
    }
    private func sink(_ entry: Entry, from start: Int) {
        var place = start
        while place * 4 + 1 < count {
            var least = place * 4 + 1
            for child in least + 1..<max(least + 1, min(least + 4, count)) where self[child].isBefore(self[least]) {
                least = child
            }
            guard self[least].isBefore(entry) else { break }
            self[place] = self[least]
            place = least
        }
        self[place] = entry
    }

    /// The earliest deadline that has not passed; the highest number without any. Where many have passed, it gives up and answers `now`.
    func first(notBefore now: UInt64) -> UInt64 {
        var looks = 256
        func first(from place: Int) -> UInt64 {
            guard place < count else { return .max }
            guard self[place].deadline < now else { return self[place].deadline }
            looks -= 1
            return looks < 0 ? now : (1...4).reduce(.max) { min($0, first(from: place * 4 + $1)) }
        }
        return first(from: 0)
    }

    /// Shows the records that have expired, in an order that differs between replicas. Looks at no others, but for a few.
    func visit(before now: UInt64, from place: Int = 0, _ body: (KeyValueRecord) -> Void) {
        guard place < count, self[place].deadline < now else { return }
        body(self[place].record)
        for child in 1...4 { visit(before: now, from: place * 4 + child, body) }
    }
}
