// One shard's votes and locks (PROTOCOL §19). Replicated state, and pure: it knows commands and replies only as bytes.

import TriremeConfiguration

struct VoteTable {
    typealias Prepared = PreparedVote
    struct Finished {
        let id: TransactionHeader.ID
        let number: UInt64
        let deadline: UInt64
        /// `nil` after an abort.
        let replies: [[UInt8]]?
        /// The shards that may still ask for a commit.
        let partners: [Int]

        /// About what it takes in memory.
        var bytes: Int { 200 + (replies?.reduce(0) { $0 + 48 + $1.count } ?? 0) }
    }
    /// The table in a snapshot, in an order that every replica shares.
    struct Stored {
        var prepared: [Prepared] = []
        var finished: [Finished] = []
        var finishedCount: UInt64 = 0
    }
    /// It bounds the memory while the shard's time stalls, or nobody sweeps.
    private static let finishedBytesMaximum: Int = 256 << 20
    private static let preparedMaximum: Int = 10_000
    private static let horizonMicroseconds: UInt64 = 3 * TransactionHeader.lifeMicroseconds

    private var prepared: [TransactionHeader.ID: Prepared] = [:]
    /// By rising number.
    private var finished: [Finished] = []
    private var finishedCount: UInt64 = 0
    private var finishedBytes: Int = 0
    private var outcomes: [TransactionHeader.ID: [[UInt8]]?] = [:]
    private(set) var locks: Set<UInt64> = []
    /// How many of the commits name each partner.
    private var partners: [Int: Int] = [:]

    var preparedCommands: [TransactionPart] { prepared.values.flatMap(\.commands) }
    var hasLocks: Bool { !locks.isEmpty }
    var isEmpty: Bool { prepared.isEmpty && finished.isEmpty }
    func isLocked(_ lock: UInt64) -> Bool { locks.contains(lock) }
    func hasLock(in ranges: KeyRanges) -> Bool { locks.contains { ranges.contains(range: KeyRange.of(lock: $0)) } }
    var lockCount: Int { locks.count }
    var preparedVotes: some Collection<Prepared> { prepared.values }
    subscript(prepared id: TransactionHeader.ID) -> Prepared? { prepared[id] }

    /// `nil` where the shard has no record.
    func standing(of id: TransactionHeader.ID) -> TransactionStanding? {
        if let vote = prepared[id] { return .prepared(replies: vote.replies, version: vote.version) }
        return outcomes[id].map { $0.map { .committed(replies: $0) } ?? .refused(.abandoned) }
    }

    /// Why the shard cannot vote yes now, whatever the commands are.
    func refusal(ofDeadline deadline: UInt64, at now: UInt64) -> TransactionRefusal? {
        // ◆ After the deadline a recorded no may be forgotten.
        guard deadline >= now, deadline - now <= Self.horizonMicroseconds else {
            return .untimely(now: now)
        }
        return prepared.count < Self.preparedMaximum && finishedBytes < Self.finishedBytesMaximum ? nil : .full
    }

    /// Records a yes, and takes its locks.
    mutating func add(_ vote: Prepared) {
        prepared[vote.header.id] = vote
        locks.formUnion(vote.locks)
    }

    /// A shard that has not voted records a no before it answers ◆. After the deadline it needs none, since its time never falls.
    mutating func ask(_ id: TransactionHeader.ID, deadline: UInt64, at now: UInt64) -> TransactionStanding {
        if let standing = standing(of: id) { return standing }
        guard deadline >= now else { return .forgotten }
        record(id, deadline: deadline, replies: nil, partners: [])
        return .refused(.abandoned)
    }

    /// Its record only keeps a late prepare from locking anything. A wrong clock must not leave one for days.
    mutating func abort(_ id: TransactionHeader.ID, deadline: UInt64, at now: UInt64) -> TransactionStanding {
        finish(id, replies: nil)
        guard deadline - min(deadline, now) <= Self.horizonMicroseconds else { return standing(of: id) ?? .done }
        return ask(id, deadline: deadline, at: now)
    }

    /// Releases the locks of a prepared transaction.
    ///
    /// - Parameter replies: `nil` for an abort.
    mutating func finish(_ id: TransactionHeader.ID, replies: [[UInt8]]?) {
        guard let vote = prepared.removeValue(forKey: id) else { return }
        locks.subtract(vote.locks)
        let own = vote.header.members[vote.member]
        let others = replies == nil ? [] : vote.header.members.map(\.shard).filter { $0 != own.shard }
        record(id, deadline: own.deadline, replies: replies, partners: others)
    }

    private mutating func record(_ id: TransactionHeader.ID, deadline: UInt64, replies: [[UInt8]]?, partners: [Int]) {
        finishedCount += 1
        keep(Finished(id: id, number: finishedCount, deadline: deadline, replies: replies, partners: partners))
    }
    private mutating func keep(_ record: Finished) {
        finished.append(record)
        finishedBytes += record.bytes
        outcomes.updateValue(record.replies, forKey: record.id)
        for partner in record.partners { partners[partner, default: 0] += 1 }
    }

    var backlog: TransactionBacklog {
        TransactionBacklog(
            prepared: prepared.values.map(\.header).sorted { $0.id.number < $1.id.number },
            finishedCount: finishedCount,
            dueAt: finished.lazy.map { $0.deadline }.min(), partners: partners.keys.sorted())
    }

    /// A record stays until its deadline ◆, and that of a commit until every participant has finished ◆.
    mutating func forget(_ sweep: TransactionSweep, at now: UInt64) {
        let (asked, unfinished) = (Set(sweep.asked), Set(sweep.unfinished))
        var records = exchange(&finished, with: [])
        records.removeAll { record in
            guard record.deadline < min(now, sweep.before), record.number <= sweep.finishedCount,
                record.partners.allSatisfy(asked.contains), !unfinished.contains(record.id)
            else { return false }
            outcomes.removeValue(forKey: record.id)
            finishedBytes -= record.bytes
            for partner in record.partners { partners[partner] = partners[partner].flatMap { $0 > 1 ? $0 - 1 : nil } }
            return true
        }
        finished = records
        // A burst leaves no memory behind.
        if finished.isEmpty { (finished, outcomes) = ([], [:]) }
    }

    var stored: Stored {
        Stored(
            prepared: prepared.values.sorted { $0.header.id.number < $1.header.id.number }, finished: finished,
            finishedCount: finishedCount)
    }
}

extension VoteTable {
    init(_ stored: Stored) {
        finishedCount = stored.finishedCount
        for vote in stored.prepared { add(vote) }
        for record in stored.finished { keep(record) }
    }
}
