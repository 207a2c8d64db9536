// The replies to sessions' writes, by range, so that they move with their keys (PROTOCOL §20). Replicated state, and pure.
import Trireme

/// A session of another shard is a *guest* in the ranges that have brought it. Elsewhere it is refused ◆, since its replies are missing there.
final class KeyValueSessions {
    struct Name: Hashable, Comparable {
        let shard: UInt16
        let number: UInt64
        static func < (a: Name, b: Name) -> Bool { (a.number, a.shard) < (b.number, b.shard) }
    }
    struct Outcome {
        /// `nil` for a command with keys of several.
        let range: UInt16?
        /// `nil` where it is too long.
        let reply: [UInt8]?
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
        /// Of a guest: those that have come with it.
        var ranges: KeyRanges = KeyRanges([])
        var outcomes: [UInt64: Outcome] = [:]
    }
    typealias Stored = [Name: Session]

    static var guestMicroseconds: UInt64 { 3_600_000_000 }
    private static var bytesMaximum: Int { 8 << 20 }
    private static var replyBytesMaximum: Int { 64 << 10 }

    @exclusivity(unchecked) private(set) var stored: Stored = [:]
    /// Of the outcomes.
    @exclusivity(unchecked) private var bytes: Int = 0
    /// The shards that the own sessions name: one, but for a cluster that has begun with another's backup.
    private var ownShards: Set<UInt16> = []

    func restore(_ sessions: Stored) {
        stored = sessions
        bytes = sessions.values.reduce(0) { $0 + $1.outcomes.values.reduce(0) { $0 + $1.bytes } }
        ownShards = Set(sessions.lazy.filter(\.value.isOwn).map(\.key.shard))
    }
    /// The replies follow from the store, so their size will do.
    var digest: UInt64 { (UInt64(bytes) << 24 &+ UInt64(stored.count)) &* 0x9E37_79B9_7F4A_7C15 }

    // MARK: Commands

    /// The reply to a retry.
    func earlierReply(to command: KeyValueSessionCommand) -> [UInt8]? {
        stored[command.session]?.outcomes[command.number].map { $0.reply ?? KeyValueRefusal.dropped.reply }
    }

    /// Why a command that has no reply here must not be executed.
    ///
    /// - Parameter hasMoved: whether another shard may have executed it.
    func refusal(of command: KeyValueSessionCommand, in ranges: [Int], hasMoved: Bool, at now: UInt64)
        -> KeyValueRefusal?
    {
        guard let session = stored[command.session] else { return command.isGuest ? .stranger : nil }
        guard command.isGuest else { return hasMoved && command.number < session.floor ? .retired : nil }
        guard !session.hasExpired(at: now), session.isOwn || ranges.allSatisfy(session.ranges.contains) else {
            return .stranger
        }
        return command.number < max(session.floor, session.knownFrom) ? .retired : nil
    }

    /// Call it before the command is executed or waits. A guest stays unknown.
    func noteUse(_ command: KeyValueSessionCommand, at now: UInt64) {
        let name = command.session
        if !command.isGuest, stored[name]?.isOwn != true {
            stored[name, default: Session(floor: 0, knownFrom: command.number, usedAt: now)].isOwn = true
            ownShards.insert(name.shard)
        }
        guard let index = stored.index(forKey: name), !stored.values[index].hasExpired(at: now) else { return }
        stored.values[index].usedAt = now
        bytes -= stored.values[index].raiseFloor(to: min(command.oldestUnanswered, command.number))
    }

    func keep(_ reply: [UInt8], to command: KeyValueSessionCommand, range: Int?) {
        guard let index = stored.index(forKey: command.session), command.number >= stored.values[index].floor else {
            return
        }
        let outcome = Outcome(range: range.map(UInt16.init), reply: reply.count <= Self.replyBytesMaximum ? reply : nil)
        bytes +=
            outcome.bytes - (stored.values[index].outcomes.updateValue(outcome, forKey: command.number)?.bytes ?? 0)
        if bytes > Self.bytesMaximum { makeRoom() }
    }

    /// The sessions that were used least recently lose their replies. Their floors rise, so none of those numbers is executed again ◆.
    private func makeRoom() {
        let holders = stored.lazy.filter { !$0.value.outcomes.isEmpty }.map { (time: $0.value.usedAt, name: $0.key) }
            .sorted(by: <)
        for (_, name) in holders where bytes > Self.bytesMaximum / 4 * 3 {
            guard let index = stored.index(forKey: name) else { continue }
            for number in stored.values[index].outcomes.keys.sorted() where bytes > Self.bytesMaximum / 4 * 3 {
                bytes -= stored.values[index].raiseFloor(to: number == .max ? number : number + 1)
            }
        }
    }

    /// One of this shard's own sessions has ended.
    func end(_ number: UInt64) {
        for name in ownShards.map({ Name(shard: $0, number: number) }) where stored[name]?.isOwn == true {
            bytes -= stored.removeValue(forKey: name)?.outcomes.values.reduce(0) { $0 + $1.bytes } ?? 0
        }
    }

    // MARK: Moves

    /// Whether a guest's command in these ranges may still be retried. Only a stream takes its reply along.
    func hasGuestReplies(in ranges: KeyRanges, at now: UInt64) -> Bool {
        stored.values.contains { !$0.isOwn && !$0.hasExpired(at: now) && !$0.outcomes(in: ranges).isEmpty }
    }

    /// A session without replies there goes along too, since its floor may stand for a command in these ranges ◆.
    func export(_ ranges: KeyRanges, at now: UInt64) -> Stored {
        var shared: Memo = Memo { $0.intersection(ranges) }
        return stored.compactMapValues { session in
            let known = session.isOwn ? ranges : shared[session.ranges]
            guard !session.hasExpired(at: now), !known.isEmpty else { return nil }
            return Session(
                floor: session.floor, knownFrom: session.knownFrom, usedAt: session.isOwn ? now : session.usedAt,
                ranges: known,
                outcomes: session.outcomes(in: known))
        }
    }

    /// The ranges have arrived with these sessions. Only moves bring guests, so this is also where the expired ones go.
    func insert(_ others: Stored, with ranges: KeyRanges, at now: UInt64) {
        var rest: Memo = Memo { $0.subtracting(ranges) }
        var all = stored.mapValues { session in
            var session = session
            session.ranges = rest[session.ranges]
            return session
        }
        all.merge(others) { own, other in
            var joined = own
            (joined.knownFrom, joined.usedAt) = (max(own.knownFrom, other.knownFrom), max(own.usedAt, other.usedAt))
            if !own.isOwn { joined.ranges = own.ranges.union(other.ranges) }
            joined.outcomes.merge(other.outcomes.filter { $0.key >= own.floor }) { first, _ in first }
            _ = joined.raiseFloor(to: other.floor)
            return joined
        }
        restore(all.filter { !$0.value.hasExpired(at: now) })
        if bytes > Self.bytesMaximum { makeRoom() }
    }

    /// Most guests have the same ranges.
    private struct Memo {
        let compute: (KeyRanges) -> KeyRanges
        var known: [KeyRanges: KeyRanges] = [:]
        subscript(ranges: KeyRanges) -> KeyRanges {
            mutating get {
                if known[ranges] == nil { known[ranges] = compute(ranges) }
                return known[ranges] ?? ranges
            }
        }
    }
}

extension KeyValueSessions.Session {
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
