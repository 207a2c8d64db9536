// The replies to sessions' writes, by range, so that they move with their keys (PROTOCOL §20). Replicated state, and pure.
import Trireme

/// A session of another shard is a *guest* in the ranges that have brought it. Elsewhere it is refused ◆, since its replies are missing there.
final class KeyValueSessions {
    struct Name: Hashable, Comparable {
        let shard: UInt16
        let number: UInt64
        /// A stream copies one of 1,024 groups at a time.
        fileprivate var group: UInt64 { (number &* 0x9E37_79B9_7F4A_7C15) >> 54 }
        static func < (a: Name, b: Name) -> Bool { (a.number, a.shard) < (b.number, b.shard) }
    }
    struct Outcome {
        /// `nil` for a command with keys of several.
        let range: UInt16?
        /// `nil` where it is too long.
        var reply: [UInt8]?
        var bytes: Int { 64 + (reply?.count ?? 0) }
    }
    struct Session {
        /// Lower numbers are answered or forgotten.
        var floor: UInt64
        /// The session's shard may have executed lower numbers without an entry here.
        var knownFrom: UInt64
        var usedAt: UInt64
        /// The shard will hear of its end.
        var isOwn: Bool = false
        /// Of a guest: the place among the shard's sets of those that have come with it.
        var ranges: Int?
        var outcomes: [UInt64: Outcome] = [:]
    }

    /// Some sessions as the source of a lean stream has them now.
    struct Update {
        let present: KeyValueSessionList
        /// They have ended, perhaps after a command whose reply the target lacks ◆.
        let gone: [Name]
    }
    static let updates: Wire<Update> = TransactionCoding.wire()

    static var guestMicroseconds: UInt64 { 3_600_000_000 }
    private static var bytesMaximum: Int { 16 << 20 }
    /// Such a reply takes less than its number does.
    private static var shortBytes: Int { 64 }
    private static var replyBytesMaximum: Int { 64 << 10 }

    @exclusivity(unchecked) private var sessions: [Name: Session] = [:]
    private var groups: [UInt64: Set<Name>] = [:]
    /// Most guests have the same ranges, so each set stands once.
    private var guestRanges: [KeyRanges] = []
    /// Of the outcomes.
    @exclusivity(unchecked) private var bytes: Int = 0
    /// The shards that the own sessions name: one, but for a cluster that has begun with another's backup.
    private var ownShards: Set<UInt16> = []

    var stored: KeyValueSessionList { KeyValueSessionList(Array(sessions), sets: guestRanges) }
    var isEmpty: Bool { sessions.isEmpty }

    func restore(_ list: KeyValueSessionList) {
        (sessions, guestRanges, bytes, ownShards) = (Dictionary(minimumCapacity: list.count), list.sets, 0, [])
        groups = [:]
        list.visit { name, session in
            sessions[name] = session
            groups[name.group, default: []].insert(name)
            bytes += session.bytes
            if session.isOwn { ownShards.insert(name.shard) }
        }
    }
    /// The replies follow from the store, so their size will do.
    var digest: UInt64 { (UInt64(bytes) << 24 &+ UInt64(sessions.count)) &* 0x9E37_79B9_7F4A_7C15 }

    // MARK: Commands

    /// The reply to a retry.
    func earlierReply(to command: KeyValueSessionCommand) -> [UInt8]? {
        sessions[command.session]?.outcomes[command.number].map { $0.reply ?? KeyValueRefusal.dropped.reply }
    }

    /// Why a command that has no reply here must not be executed.
    ///
    /// - Parameter hasMoved: whether another shard may have executed it.
    func refusal(of command: KeyValueSessionCommand, in ranges: [Int], hasMoved: Bool, at now: UInt64)
        -> KeyValueRefusal?
    {
        guard let session = sessions[command.session] else { return command.isGuest ? .stranger : nil }
        guard command.isGuest else { return hasMoved && command.number < session.floor ? .retired : nil }
        guard !session.hasExpired(at: now),
            session.isOwn || session.ranges.map({ ranges.allSatisfy(guestRanges[$0].contains) }) == true
        else {
            return .stranger
        }
        return command.number < max(session.floor, session.knownFrom) ? .retired : nil
    }

    /// Call it before the command is executed or waits. A guest stays unknown. Returns whether the shard has one more session of its own.
    func noteUse(_ command: KeyValueSessionCommand, at now: UInt64) -> Bool {
        let name = command.session
        let isNew = !command.isGuest && sessions[name]?.isOwn != true
        if isNew {
            groups[name.group, default: []].insert(name)
            sessions[name, default: Session(floor: 0, knownFrom: command.number, usedAt: now)].isOwn = true
            sessions[name]?.ranges = nil
            ownShards.insert(name.shard)
        }
        guard let index = sessions.index(forKey: name), !sessions.values[index].hasExpired(at: now) else {
            return isNew
        }
        sessions.values[index].usedAt = now
        bytes -= sessions.values[index].raiseFloor(to: min(command.oldestUnanswered, command.number))
        return isNew
    }

    func keep(_ reply: [UInt8], to command: KeyValueSessionCommand, range: Int?, at now: UInt64) {
        guard let index = sessions.index(forKey: command.session), command.number >= sessions.values[index].floor else {
            return
        }
        sessions.values[index].usedAt = now
        let outcome = Outcome(range: range.map(UInt16.init), reply: reply.count <= Self.replyBytesMaximum ? reply : nil)
        bytes +=
            outcome.bytes - (sessions.values[index].outcomes.updateValue(outcome, forKey: command.number)?.bytes ?? 0)
        if bytes > Self.bytesMaximum { makeRoom() }
    }

    /// Long replies go first, and then the numbers of the sessions that were used least recently. Their floors rise, so none of those is
    /// executed again ◆.
    private func makeRoom() {
        let holders = sessions.lazy.filter { !$0.value.outcomes.isEmpty }.map { (time: $0.value.usedAt, name: $0.key) }
            .sorted(by: <)
        for (_, name) in holders where bytes > Self.bytesMaximum / 4 * 3 {
            guard let index = sessions.index(forKey: name) else { continue }
            let long = sessions.values[index].outcomes.filter { $0.value.reply?.count ?? 0 > Self.shortBytes }
            for number in long.keys.sorted() where bytes > Self.bytesMaximum / 4 * 3 {
                bytes -= sessions.values[index].outcomes[number]?.reply.take()?.count ?? 0
            }
        }
        for (_, name) in holders where bytes > Self.bytesMaximum / 4 * 3 {
            guard let index = sessions.index(forKey: name) else { continue }
            for number in sessions.values[index].outcomes.keys.sorted() where bytes > Self.bytesMaximum / 4 * 3 {
                bytes -= sessions.values[index].raiseFloor(to: number == .max ? number : number + 1)
            }
        }
    }

    /// Whether one of this shard's own sessions has sent a command with its number.
    func knows(_ number: UInt64) -> Bool {
        ownShards.contains { sessions[Name(shard: $0, number: number)]?.isOwn == true }
    }

    /// One of this shard's own sessions has ended.
    func end(_ number: UInt64) {
        for name in ownShards.map({ Name(shard: $0, number: number) }) where sessions[name]?.isOwn == true {
            remove(name)
        }
    }
    private func remove(_ name: Name) {
        bytes -= sessions.removeValue(forKey: name)?.bytes ?? 0
        groups[name.group]?.remove(name)
    }

    // MARK: Moves

    /// Whether a guest's command in these ranges may still be retried. Only a stream takes its reply along.
    func hasGuestReplies(in ranges: KeyRanges, at now: UInt64) -> Bool {
        sessions.values.contains { !$0.isOwn && !$0.hasExpired(at: now) && !$0.outcomes(in: ranges).isEmpty }
    }

    /// A session without replies there goes along too, since its floor may stand for a command in these ranges ◆.
    func export(_ ranges: KeyRanges, at now: UInt64) -> KeyValueSessionList { export(sessions, in: ranges, at: now) }
    private func export(_ sessions: some Sequence<(key: Name, value: Session)>, in ranges: KeyRanges, at now: UInt64)
        -> KeyValueSessionList
    {
        let sets = guestRanges.map { $0.intersection(ranges) } + [ranges]
        let leaving: [(key: Name, value: Session)] = sessions.compactMap { name, session in
            guard let place = session.isOwn ? sets.count - 1 : session.ranges, !session.hasExpired(at: now),
                !sets[place].isEmpty
            else { return nil }
            let usedAt = session.isOwn ? now : session.usedAt
            return (
                name,
                Session(
                    floor: session.floor, knownFrom: session.knownFrom, usedAt: usedAt, ranges: place,
                    outcomes: session.outcomes(in: sets[place]))
            )
        }
        return KeyValueSessionList(leaving, sets: sets)
    }

    var groupNumbers: [UInt64] { groups.filter { !$1.isEmpty }.keys.sorted() }
    func names(inGroup number: UInt64) -> [Name] { groups[number]?.sorted() ?? [] }

    func update(of names: [Name], in ranges: KeyRanges, at now: UInt64) -> Update {
        Update(
            present: export(
                names.compactMap { name in sessions[name].map { (key: name, value: $0) } }, in: ranges, at: now),
            gone: names.filter { sessions[$0]?.hasExpired(at: now) != false })
    }
    func apply(_ update: Update, in ranges: KeyRanges) {
        merge(update.present)
        for name in update.gone {
            guard let former = sessions[name]?.ranges else { continue }
            sessions[name]?.ranges = place(of: guestRanges[former].subtracting(ranges))
        }
        if bytes > Self.bytesMaximum { makeRoom() }
    }

    private func place(of set: KeyRanges) -> Int {
        if let place = guestRanges.lastIndex(of: set) { return place }
        guestRanges.append(set)
        return guestRanges.count - 1
    }

    private func merge(_ others: KeyValueSessionList) {
        var unions: [SIMD2<Int>: Int] = [:]
        others.visit { name, other in
            var own = sessions.removeValue(forKey: name) ?? Session(floor: 0, knownFrom: 0, usedAt: 0)
            let pair = SIMD2(own.ranges ?? -1, other.ranges ?? -1)
            if unions[pair] == nil {
                let former = own.ranges.map { guestRanges[$0] } ?? KeyRanges([])
                unions[pair] = place(of: former.union(other.ranges.map { others.sets[$0] } ?? KeyRanges([])))
            }
            bytes -= own.bytes
            own.merge(other, ranges: own.isOwn ? nil : unions[pair])
            bytes += own.bytes
            sessions[name] = own
            groups[name.group, default: []].insert(name)
        }
    }

    /// The ranges have arrived with these sessions. Only moves bring guests, so this is also where the expired ones go.
    func insert(_ others: KeyValueSessionList, with ranges: KeyRanges, at now: UInt64) {
        guestRanges = guestRanges.map { $0.subtracting(ranges) }
        merge(others)
        for name in sessions.compactMap({ $1.hasExpired(at: now) ? $0 : nil }) { remove(name) }
        let renumbered = KeyValueSessionList.renumber(guestRanges, used: sessions.values.lazy.compactMap(\.ranges))
        var index = sessions.startIndex
        while index != sessions.endIndex {
            if let place = sessions.values[index].ranges { sessions.values[index].ranges = renumbered.places[place] }
            sessions.formIndex(after: &index)
        }
        guestRanges = renumbered.sets
        if bytes > Self.bytesMaximum { makeRoom() }
    }
}

extension KeyValueSessions.Session {
    fileprivate var bytes: Int { outcomes.values.reduce(0) { $0 + $1.bytes } }

    fileprivate mutating func merge(_ other: Self, ranges: Int?) {
        (knownFrom, usedAt, self.ranges) = (max(knownFrom, other.knownFrom), max(usedAt, other.usedAt), ranges)
        for (number, outcome) in other.outcomes where number >= floor && outcomes[number] == nil {
            outcomes[number] = outcome
        }
        _ = raiseFloor(to: other.floor)
    }

    fileprivate func hasExpired(at now: UInt64) -> Bool {
        !isOwn && now - min(now, usedAt) > KeyValueSessions.guestMicroseconds
    }

    fileprivate func outcomes(in ranges: KeyRanges) -> [UInt64: KeyValueSessions.Outcome] {
        outcomes.filter { $0.value.range.map { ranges.contains(range: Int($0)) } ?? true }
    }

    /// Returns the bytes that it has freed.
    fileprivate mutating func raiseFloor(to next: UInt64) -> Int {
        guard next > floor else { return 0 }
        let old = next - floor <= outcomes.count ? Array(floor..<next) : outcomes.keys.filter { $0 < next }
        floor = next
        return old.reduce(0) { $0 + (outcomes.removeValue(forKey: $1)?.bytes ?? 0) }
    }
}
