// What the other members have said last, and what follows from enough of them saying it.

struct Peers {
    private struct Peer {
        var status: Status?
        var heardAt: UInt64 = 0
        /// When its decided slot last rose, and when it last sent a new batch of its own.
        var decidedAt: UInt64 = 0
        var deliveredAt: UInt64 = 0
        /// This member's wall clock at its last step before that status.
        var wallClock: UInt64 = 0
        /// The highest that it has told. An honest member's wish never falls, but its statuses may overtake each other.
        var wish: UInt64 = 0
        var mutedUntil: UInt64 = 0
        var helpedAt: UInt64?
        var passedAt: UInt64?
        var invalidMessages: UInt64 = 0
        var lie: Lie?
    }

    private let terms: ClusterTerms
    private var all: [Peer]
    let others: [Int]

    init(_ terms: ClusterTerms, me: Int) {
        (self.terms, all) = (terms, Array(repeating: Peer(), count: terms.members))
        others = all.indices.filter { $0 != me }
    }

    subscript(member: Int) -> Status? { all[member].status }
    func heardAt(_ member: Int) -> UInt64? { all[member].status.map { _ in all[member].heardAt } }

    mutating func note(_ status: Status, of member: Int, now: UInt64, wallClock: UInt64) {
        if status.decidedSlot > all[member].status?.decidedSlot ?? 0 { all[member].decidedAt = now }
        (all[member].status, all[member].heardAt, all[member].wallClock) = (status, now, wallClock)
        all[member].wish = max(all[member].wish, status.wish)
    }

    mutating func noteOwnBatch(of member: Int, now: UInt64) { all[member].deliveredAt = now }
    /// Whether that origin's batches keep coming, and an honest member keeps deciding without this one.
    func isOnlyLate(_ origin: Int, since time: UInt64) -> Bool {
        all[origin].deliveredAt > time && all.count { $0.decidedAt > time } > terms.faults
    }

    func hasOtherClock(_ member: Int, wallClock: UInt64) -> Bool {
        guard let clock = all[member].status?.wallClock else { return false }
        return !ClusterTerms.isNear(clock, from: all[member].wallClock, to: wallClock)
    }

    /// Whether this member may repeat things for that one now.
    mutating func takeTurnToHelp(_ member: Int, now: UInt64, retry: UInt64) -> Bool {
        guard all[member].helpedAt.map({ now - $0 >= retry }) != false else { return false }
        all[member].helpedAt = now
        return true
    }

    func passedBatchesAt(_ member: Int) -> UInt64? { all[member].passedAt }
    mutating func notePassedBatches(to member: Int, now: UInt64) { all[member].passedAt = now }

    // MARK: Counting

    /// The highest view that so many members wish for.
    func wish(of count: Int, own: UInt64) -> UInt64 {
        var best: UInt64 = 0
        func consider(_ view: UInt64) {
            if view > best, all.count(where: { $0.wish >= view }) + (own >= view ? 1 : 0) >= count { best = view }
        }
        consider(own)
        for peer in all { consider(peer.wish) }
        return best
    }
    /// How many of the others have not wished to leave this view.
    func countContent(with view: UInt64) -> Int { all.count { $0.status != nil && $0.wish <= view } }

    /// Whether enough others for a quorum were heard since this member's start.
    var haveStarted: Bool { all.count { $0.status != nil } >= 2 * terms.faults }

    /// How many of the others were heard since then, and have their votes. One whose clock seems wrong from here may still vote.
    func countVoters(since time: UInt64) -> Int { all.count { $0.status?.isRecovering == false && $0.heardAt >= time } }

    /// Whether an honest member was heard since then.
    func areHeard(since time: UInt64) -> Bool { all.count { $0.status != nil && $0.heardAt >= time } > terms.faults }
    /// Whether an honest member has decided beyond this slot.
    func areAhead(of slot: UInt64) -> Bool { all.count { $0.status?.decidedSlot ?? 0 > slot } > terms.faults }

    /// Those that report only their newest slots to a member that has decided this one. It has to ask them for the others.
    func farAhead(of slot: UInt64) -> [Int] {
        others.filter { all[$0].status?.decidedSlot ?? 0 > slot + UInt64(Status.reportedSlots) }
    }
    /// Whether an honest member's reports begin with this slot, so that it still has its block.
    func report(slot: UInt64) -> Bool { all.count { $0.status?.reportedFrom == slot } > terms.faults }
    /// Whether an honest member holds this lane so far.
    func hold(_ mark: LaneMark, of lane: Int) -> Bool {
        all.count { $0.status.map { $0.held[lane] >= mark } == true } > terms.faults
    }

    /// Whether an honest member has gone beyond this snapshot, and cannot give it.
    func haveDropped(snapshot slot: UInt64) -> Bool {
        all.count { $0.status.map { $0.stableSlot > slot && !$0.heldSnapshots.contains(slot) } == true } > terms.faults
    }
    func want(snapshot slot: UInt64) -> Bool { all.contains { $0.status?.wantedSnapshot == slot } }

    /// The newest version of the service that all others have. A proven liar does not hold it back.
    var commonVersion: UInt64 {
        others.map { all[$0].lie == nil ? all[$0].status?.newestVersion ?? 0 : .max }.min() ?? 0
    }

    // MARK: Bad input

    func isMuted(_ member: Int, now: UInt64) -> Bool { now < all[member].mutedUntil }
    func invalidMessages(of member: Int) -> UInt64 { all[member].invalidMessages }

    /// No honest member sends such a thing. Its sender is not heard for a while, so it cannot keep this member busy with signatures.
    mutating func noteInvalid(from member: Int, mutedUntil: UInt64) {
        all[member].invalidMessages += 1
        all[member].mutedUntil = mutedUntil
    }

    func lie(of member: Int) -> Lie? { all[member].lie }
    var lies: [Lie] { all.compactMap(\.lie) }
    var liars: UInt8 { all.indices.reduce(0) { $0 | (all[$1].lie == nil ? 0 : 1 << $1) } }
    mutating func note(_ lie: Lie) { all[lie.member].lie = lie }
}
