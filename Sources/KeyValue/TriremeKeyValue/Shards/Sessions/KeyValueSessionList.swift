// A shard's sessions as snapshots and moves carry them. It is flat, since ranges are frozen while it is encoded and decoded.
import Trireme

struct KeyValueSessionList {
    private struct Entry {
        let name: KeyValueSessions.Name
        let floor: UInt64
        let knownFrom: UInt64
        let usedAt: UInt64
        /// A place among the sets; negative for one of the shard's own sessions.
        let ranges: Int32
        let outcomes: UInt32
    }
    private struct Kept {
        let number: UInt64
        let outcome: KeyValueSessions.Outcome
    }

    private var entries: [Entry] = []
    /// In the order of the entries.
    private var outcomes: [Kept] = []
    private(set) var sets: [KeyRanges] = []

    init() {}

    /// It is the same at every replica, whatever order the sessions and the sets have.
    init(_ sessions: [(key: KeyValueSessions.Name, value: KeyValueSessions.Session)], sets all: [KeyRanges]) {
        let renumbered = Self.renumber(all, used: sessions.lazy.compactMap(\.value.ranges))
        sets = renumbered.sets
        for (name, place) in sessions.enumerated().map({ ($1.key, $0) }).sorted(by: { $0.0 < $1.0 }) {
            let session = sessions[place].value
            entries.append(
                Entry(
                    name: name, floor: session.floor, knownFrom: session.knownFrom, usedAt: session.usedAt,
                    ranges: Int32(session.isOwn ? -1 : session.ranges.flatMap { renumbered.places[$0] } ?? -1),
                    outcomes: UInt32(session.outcomes.count)))
            guard !session.outcomes.isEmpty else { continue }
            outcomes += session.outcomes.map { Kept(number: $0, outcome: $1) }.sorted { $0.number < $1.number }
        }
    }

    /// The sets that are used, once each and in an order that all replicas share, and the new place of each.
    static func renumber(_ sets: [KeyRanges], used: some Sequence<Int>) -> (sets: [KeyRanges], places: [Int?]) {
        var isUsed = [Bool](repeating: false, count: sets.count)
        for place in used { isUsed[place] = true }
        let kept = Set(zip(sets, isUsed).filter(\.1).map(\.0)).map { (text: $0.description, set: $0) }.sorted {
            $0.text < $1.text
        }.map(\.set)
        let places = Dictionary(uniqueKeysWithValues: zip(kept, 0...))
        return (kept, sets.map { places[$0] })
    }

    var count: Int { entries.count }
    var isEmpty: Bool { entries.isEmpty }
    /// Ask this of decoded bytes before anything else.
    var isWellFormed: Bool {
        sets.allSatisfy(\.isWellFormed) && entries.allSatisfy { $0.ranges < sets.count }
            && entries.reduce(0) { $0 + Int($1.outcomes) } == outcomes.count
    }

    func visit(_ body: (KeyValueSessions.Name, KeyValueSessions.Session) -> Void) {
        var rest = outcomes[...]
        for entry in entries {
            var session = KeyValueSessions.Session(
                floor: entry.floor, knownFrom: entry.knownFrom, usedAt: entry.usedAt, isOwn: entry.ranges < 0,
                ranges: entry.ranges < 0 ? nil : Int(entry.ranges))
            for kept in rest.prefix(Int(entry.outcomes)) { session.outcomes[kept.number] = kept.outcome }
            rest = rest.dropFirst(Int(entry.outcomes))
            body(entry.name, session)
        }
    }
}
