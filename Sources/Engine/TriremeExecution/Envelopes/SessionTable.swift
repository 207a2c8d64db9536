// Which sessions there are, and which of their numbers are used (PROTOCOL §16). Replicated state. The reactor's thread.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

/// Changes at each batch's place in the order, before any partition sees the batch. Nothing in it depends on replies ◆.
final class SessionTable {
    /// What is known of a number of a session.
    enum Use {
        case new
        case executed
        case expired
        /// It is below the session's floor.
        case retired
    }
    private struct Entry {
        /// 0: the place is free.
        var session: UInt64 = 0
        /// The highest number that its client has named as its oldest unanswered one.
        var floor: UInt64 = 0
        /// No number from here on is used. Those from the floor up to here were executed, unless ``exceptions`` has them.
        var end: UInt64 = 0
        var activeAt: UInt64 = 0
        var idleMicroseconds: UInt64 = 0
        var hasExceptions = false

        /// The first agreed time at which it has expired.
        var expiresAt: UInt64 { min(activeAt, Envelope.numberMaximum) + idleMicroseconds }
        /// Its share of the table's digest; 0 for a free place.
        var digest: UInt64 {
            let words =
                floor &* 0x9E37_79B9_7F4A_7C15 &+ end &* 0xBF58_476D_1CE4_E5B9 &+ activeAt &* 0x94D0_49BB_1331_11EB
            return (words &+ idleMicroseconds) &* (session << 1 | 1)
        }
    }
    private struct Exceptions {
        var unused = RangeSet<UInt64>()
        var expired = RangeSet<UInt64>()

        func digest(of place: Int) -> UInt64 {
            func fold(_ set: RangeSet<UInt64>) -> UInt64 {
                set.ranges.reduce(0) {
                    (($0 ^ $1.lowerBound) &* 0xFF51_AFD7_ED55_8CCD ^ $1.upperBound) &* 0xC4CE_B9FE_1A85_EC53
                }
            }
            return (fold(unused) &+ 3 &* fold(expired)) &* UInt64(2 * place + 1)
        }
    }

    /// A session's number is a count that rises with each opening, above its place ◆. So none is given twice, and finding one takes no search.
    @exclusivity(unchecked) private var openings: UInt64 = 0
    @exclusivity(unchecked) private var entries: UnsafeMutableBufferPointer<Entry> = .init(start: nil, count: 0)
    @exclusivity(unchecked) private var capacity: Int = 0
    private var freePlaces: [Int] = []
    private var exceptions: [Int: Exceptions] = [:]
    /// For each session, a time before which it cannot expire. Commands do not move it, so it differs between replicas.
    private var checks = Timers()
    /// No session expires before this agreed time.
    @exclusivity(unchecked) private(set) var nextCheckAt = UInt64.max

    /// The sum over entries and exceptions. It follows each change, since there may be a million sessions.
    @exclusivity(unchecked) private var sum: UInt64 = 0

    var digest: UInt64 { sum &+ openings }
    var count: Int { checks.count }
    var places: Int { entries.count }
    var isUnused: Bool { openings == 0 }

    static func place(of session: UInt64) -> Int { Int(truncatingIfNeeded: session) & (Limits.sessions - 1) }

    @inline(__always)
    private func update(_ place: Int, _ body: (inout Entry) -> Void) {
        precondition(place < entries.count, "a session has a place beyond the table")
        let entry = entries.baseAddress.unsafelyUnwrapped + place
        let former = entry.pointee.digest
        body(&entry.pointee)
        sum &+= entry.pointee.digest &- former
    }

    /// An array would check for each command whether it is shared.
    private func addPlace() {
        let count = entries.count
        if count == capacity {
            capacity = max(16, 2 * count)
            let larger = UnsafeMutableBufferPointer<Entry>.allocate(capacity: capacity)
            _ = larger.moveInitialize(fromContentsOf: entries)
            exchange(&entries, with: larger).deallocate()
        }
        entries = UnsafeMutableBufferPointer(start: entries.baseAddress, count: count + 1)
        entries.initializeElement(at: count, to: Entry())
    }
    deinit { entries.deallocate() }

    // MARK: Beginning and end

    func open(idleMicroseconds: UInt64, at time: UInt64) -> UInt64 {
        let place = freePlaces.popLast() ?? entries.count
        precondition(place < Limits.sessions, "more sessions were opened than there are places")
        if place == entries.count { addPlace() }
        // With the time in it, a cluster that has lost an opening does not give that number again.
        openings = max(openings + 1, time / 1_000)
        let session = openings &* UInt64(Limits.sessions) | UInt64(place)
        update(place) { $0 = Entry(session: session, activeAt: time, idleMicroseconds: idleMicroseconds) }
        scheduleCheck(of: place)
        return session
    }
    func end(_ session: UInt64) {
        let place = Self.place(of: session)
        precondition(place < entries.count && entries[place].session == session, "a session ended twice")
        update(place) { $0 = Entry() }
        sum &-= exceptions.removeValue(forKey: place)?.digest(of: place) ?? 0
        freePlaces.append(place)
        checks.cancel(session)
        nextCheckAt = checks.next ?? .max
        guard checks.isEmpty else { return }
        entries.deallocate()
        (entries, capacity, freePlaces) = (.init(start: nil, count: 0), 0, [])
    }
    /// Ends the sessions that have been idle for too long, and returns them. Their order follows from the replicated state alone ◆.
    func expire(at time: UInt64) -> [UInt64] {
        var due: [(at: UInt64, session: UInt64)] = []
        while let session = checks.takeDue(at: time) {
            let entry = entries[Self.place(of: session)]
            if entry.expiresAt <= time { due.append((entry.expiresAt, session)) }
            // Also for one that is due: the table is empty only when the last of them has ended.
            checks.set(session, at: max(entry.expiresAt, time &+ 1))
        }
        nextCheckAt = checks.next ?? .max
        let sessions = due.sorted(by: <).map(\.session)
        for session in sessions { end(session) }
        return sessions
    }
    private func scheduleCheck(of place: Int) {
        checks.set(entries[place].session, at: entries[place].expiresAt)
        nextCheckAt = checks.next ?? .max
    }

    // MARK: Numbers

    /// Notes that a session's client is there, and how far it has its answers.
    ///
    /// - Returns: the session's floor; `nil` for a session that is not open, which is never opened again ◆.
    func touch(_ session: UInt64, oldestUnanswered: UInt64, at time: UInt64) -> UInt64? {
        guard let entry = touched(session, oldestUnanswered: oldestUnanswered, at: time) else { return nil }
        update(Self.place(of: session)) { $0 = entry }
        if entry.hasExceptions { change(Self.place(of: session)) { _ in } }
        return entry.floor
    }
    @inline(__always)
    private func touched(_ session: UInt64, oldestUnanswered: UInt64, at time: UInt64) -> Entry? {
        let place = Self.place(of: session)
        guard session != 0, place < entries.count else { return nil }
        var entry = entries[place]
        guard entry.session == session else { return nil }
        entry.activeAt = time
        entry.floor = max(entry.floor, oldestUnanswered)
        entry.end = max(entry.end, entry.floor)
        return entry
    }

    /// The usual case, in one step: touches the session, and notes numbers as executed that follow the last used one.
    ///
    /// - Returns: the session's floor; `nil` in any other case, and then nothing has changed.
    @inline(__always)
    func useNext(_ numbers: Range<UInt64>, of session: UInt64, oldestUnanswered: UInt64, at time: UInt64) -> UInt64? {
        guard let entry = touched(session, oldestUnanswered: oldestUnanswered, at: time), !entry.hasExceptions,
            entry.end == numbers.lowerBound
        else { return nil }
        update(Self.place(of: session)) {
            ($0.activeAt, $0.floor, $0.end) = (entry.activeAt, entry.floor, numbers.upperBound)
        }
        return entry.floor
    }

    func use(of number: UInt64, in session: UInt64) -> Use {
        let place = Self.place(of: session)
        let entry = entries[place]
        if number < entry.floor { return .retired }
        if number >= entry.end { return .new }
        guard entry.hasExceptions, let known = exceptions[place] else { return .executed }
        return known.unused.contains(number) ? .new : known.expired.contains(number) ? .expired : .executed
    }

    /// Notes new numbers as used. Those that they skip stay new: another copy of them may still come ◆.
    func use(_ numbers: Range<UInt64>, of session: UInt64, haveExpired: Bool) {
        let place = Self.place(of: session)
        let end = entries[place].end
        update(place) { $0.end = max(end, numbers.upperBound) }
        change(place) {
            if numbers.lowerBound > end { $0.unused.insert(contentsOf: end..<numbers.lowerBound) }
            $0.unused.remove(contentsOf: numbers)
            if haveExpired { $0.expired.insert(contentsOf: numbers) }
        }
    }

    /// Also forgets the exceptions below the floor.
    @inline(never)
    private func change(_ place: Int, _ body: (inout Exceptions) -> Void) {
        var known = exceptions.removeValue(forKey: place) ?? Exceptions()
        sum &-= known.digest(of: place)
        defer { sum &+= known.digest(of: place) }
        body(&known)
        known.unused.remove(contentsOf: 0..<entries[place].floor)
        known.expired.remove(contentsOf: 0..<entries[place].floor)
        entries[place].hasExceptions = !known.unused.isEmpty || !known.expired.isEmpty
        if entries[place].hasExceptions { exceptions[place] = known }
    }

    // MARK: Snapshots (docs/internals/disk-format.md)

    init() {}

    func write(to writer: inout SnapshotWriter) throws(SnapshotError) {
        try writer.write(openings)
        try writer.write(UInt64(entries.count))
        for (place, entry) in entries.enumerated() {
            try writer.write(entry.session)
            guard entry.session != 0 else { continue }
            for word in [entry.floor, entry.end, entry.activeAt, entry.idleMicroseconds] { try writer.write(word) }
            let known = exceptions[place] ?? Exceptions()
            for set in [known.unused, known.expired] {
                try writer.write(UInt64(set.ranges.count))
                for range in set.ranges {
                    try writer.write(range.lowerBound)
                    try writer.write(range.upperBound)
                }
            }
        }
        for place in freePlaces { try writer.write(UInt32(place)) }
    }

    init(from reader: inout SnapshotReader) throws(SnapshotError) {
        openings = try reader.read()
        for place in 0..<min(Int(clamping: try reader.read(UInt64.self)), Limits.sessions) {
            let session: UInt64 = try reader.read()
            addPlace()
            guard session != 0 else { continue }
            entries[place] = Entry(
                session: session, floor: try reader.read(), end: try reader.read(), activeAt: try reader.read(),
                idleMicroseconds: try reader.read())
            sum &+= entries[place].digest
            guard Self.place(of: session) == place, entries[place].idleMicroseconds <= Envelope.numberMaximum else {
                throw .malformed("session \(session) does not fit place \(place)")
            }
            let known = Exceptions(unused: try Self.ranges(&reader), expired: try Self.ranges(&reader))
            if !known.unused.isEmpty || !known.expired.isEmpty { change(place) { $0 = known } }
            scheduleCheck(of: place)
        }
        for _ in count..<entries.count { freePlaces.append(Int(try reader.read(UInt32.self))) }
        guard freePlaces.sorted() == entries.indices.filter({ entries[$0].session == 0 }) else {
            throw .malformed("its free places for sessions are not those without a session")
        }
    }
    private static func ranges(_ reader: inout SnapshotReader) throws(SnapshotError) -> RangeSet<UInt64> {
        var set = RangeSet<UInt64>()
        for _ in 0..<(try reader.read(UInt64.self)) {
            let (lower, upper): (UInt64, UInt64) = (try reader.read(), try reader.read())
            guard lower < upper else { throw .malformed("a session has the numbers \(lower) up to \(upper)") }
            set.insert(contentsOf: lower..<upper)
        }
        return set
    }
}
