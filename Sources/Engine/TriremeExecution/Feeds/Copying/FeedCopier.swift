// Fills the gaps in a replica's feeds from other members, beside execution (PROTOCOL §17). The reactor's thread.
import TriremeConfiguration
import TriremeCore
import TriremeRuntime
import TriremeStorage

/// Copies one block at a time, of the newest gap that an unasked member may fill.
struct FeedCopier {
    /// How long consumers wait for a member that is not heard, as after a start.
    private static var graceNanoseconds: UInt64 { 1_000_000_000 }
    /// Members that had nothing are asked again, since they may have been behind. The wait doubles.
    private static var retryNanoseconds: ClosedRange<UInt64> { 500_000_000...60_000_000_000 }

    /// A member that is heard and does not answer is asked so many times before consumers are told.
    private static var roundsMaximum: Int { 3 }

    private struct Key: Hashable {
        let kind: FeedKind
        let end: UInt128
        init(_ gap: FeedGap) { (kind, end) = (gap.kind, gap.span.last) }
    }
    private struct Search {
        let since: UInt64
        /// Where the gap began when the search did.
        let after: UInt128
        var asked: MemberSet = MemberSet()
        /// Those of them that have not answered, and how often they were asked again.
        var silent: (members: MemberSet, rounds: Int) = (MemberSet(), 1)
        var isHopeless: Bool = false
        var retry: (at: UInt64, after: UInt64) = (.max, FeedCopier.retryNanoseconds.lowerBound)
    }

    private let archive: FeedArchive
    private let tell: @Sendable (LogLine) -> Void
    private var searches: [Key: Search] = [:]
    private var download: FeedDownload?
    /// The download's block is on its way to a file.
    private var storing: FeedArchive.Ticket?
    private var pace: FeedDownload.Pace = FeedDownload.Pace()
    /// Since the copier was last idle.
    private var copiedBytes: Int = 0
    /// Of the last commit or verdict. Until it is done, the archive does not show it.
    private var lastJob: FeedArchive.Ticket?

    init(_ archive: FeedArchive, tell: @escaping @Sendable (LogLine) -> Void) {
        (self.archive, self.tell) = (archive, tell)
    }

    var hasWork: Bool { archive.hasGaps || !searches.isEmpty || download != nil || copiedBytes > 0 }
    /// Whether the replica lacks entries that a member may still give, or has not made them durable yet.
    var isCopying: Bool { copiedBytes > 0 || lastJob?.state == .pending || hasHope }
    private var hasHope: Bool { archive.gaps.contains { searches[Key($0)]?.isHopeless != true } }
    var wantsTurns: Bool { download != nil || isCopying }

    mutating func take(_ piece: FeedPiece, _ bytes: UnsafeRawBufferPointer, from member: ReplicaID, now: UInt64) {
        if download?.donor == member { download?.take(piece, bytes, now: now) }
    }

    /// The files have changed beyond what was asked for.
    mutating func restart() { (searches, download, storing) = ([:], nil, nil) }

    mutating func turn(now: UInt64, donors: FeedDonors, send: FeedKeeper.Send) {
        endDownload(now: now)
        guard storing == nil else { return }
        let gaps = archive.gaps
        searches = searches.filter { key, search in gaps.contains { Key($0) == key && $0.span.after >= search.after } }
        for gap in gaps {
            guard let donor = review(gap, now: now, donors: donors), download == nil else { continue }
            download = FeedDownload(gap, from: donor, pace: pace, now: now)
        }
        guard let donor = download?.donor else { return finish() }
        if let pull = download?.nextPull(now: now) { send(.feedPull, donor, pull.bytes) }
    }

    /// Returns the member to ask next.
    private mutating func review(_ gap: FeedGap, now: UInt64, donors: FeedDonors) -> ReplicaID? {
        var search = searches[Key(gap)] ?? Search(since: now, after: gap.span.after)
        defer { searches[Key(gap)] = search }
        if now >= search.retry.at {
            (search.asked, search.silent.members, search.retry.at) = (MemberSet(), MemberSet(), .max)
        }
        if donors.heard.isSubset(of: search.asked), !search.silent.members.isEmpty,
            search.silent.rounds < Self.roundsMaximum
        {
            search.asked = search.asked.subtracting(search.silent.members)
            search.silent = (MemberSet(), search.silent.rounds + 1)
        }
        let left = donors.all.subtracting(search.asked)
        if let donor = left.intersection(donors.heard).member(after: donors.me) { return donor }
        guard search.retry.at == .max, left.isEmpty || now - search.since >= Self.graceNanoseconds else { return nil }
        search.retry = (now + search.retry.after, min(2 * search.retry.after, Self.retryNanoseconds.upperBound))
        search.isHopeless = true
        note(gap, isHopeless: true, isLost: left.isEmpty && search.silent.members.isEmpty)
        return nil
    }

    private mutating func note(_ gap: FeedGap, isHopeless: Bool, isLost: Bool = false) {
        let ticket = archive.change(gap.kind) { shelf in
            shelf.note(gap, isHopeless: isHopeless, isLost: isLost)
            return true
        }
        if searches[Key(gap)]?.isHopeless != true { lastJob = ticket }
    }

    private mutating func endDownload(now: UInt64) {
        guard let current = download else { return }
        let key = Key(current.gap)
        if storing == nil, current.isWhole, let header = current.header {
            storing = archive.change(current.gap.kind) { [entries = current.entries] shelf in
                FeedBlock(header, entries: entries)?.entries.withUnsafeBytes { shelf.store(header, $0, evicts: false) }
                    ?? false
            }
        }
        guard storing.map({ $0.state != .pending }) ?? current.hasFailed(now: now) else { return }
        if storing.take()?.state == .done {
            if copiedBytes == 0 {
                tell(.info("feeds: this replica lacks kept \(key.kind), and copies them from member \(current.donor)"))
            }
            copiedBytes += current.entries.count
            if searches[key]?.isHopeless == true { note(current.gap, isHopeless: false) }
            // Members that have refused or were silent are asked again only when this donor has no more.
            var search = Search(since: now, after: current.gap.span.after)
            if let former = searches[key] {
                (search.asked, search.silent.members) = (former.asked, former.silent.members)
            }
            searches[key] = search
        } else {
            searches[key]?.asked.insert(current.donor)
            if !current.isRefused { searches[key]?.silent.members.insert(current.donor) }
        }
        (pace, download) = (current.pace, nil)
    }

    private mutating func finish() {
        guard copiedBytes > 0, !hasHope else { return }
        let line = LogLine.info(
            "feeds: this replica has copied \(exchange(&copiedBytes, with: 0)) bytes, and has all that the others could give"
        )
        for kind in FeedKind.allCases {
            lastJob = archive.change(kind) { [tell] shelf in
                shelf.commit()
                if kind == FeedKind.allCases.last { tell(line) }
                return true
            }
        }
    }
}
