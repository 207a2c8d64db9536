// What the reactor shows the consumers of its feeds. Any thread; the reactor takes no lock here.
import Synchronization
import TriremeConfiguration

package final class FeedBoard: Sendable {
    private final class Posted: Sendable {
        let facts: FeedFacts
        init(_ facts: FeedFacts) { self.facts = facts }
    }
    private let events = JournalChunks()
    private let commands = JournalChunks()
    /// The newest facts, until a consumer moves them to `known`.
    private let posted = Atomic<Unmanaged<Posted>?>(nil)
    private let known: Mutex<FeedFacts>
    /// A bit for each kind for which a consumer waits.
    private let awaited = Atomic<UInt8>(0)
    /// Rises when a refusal begins, and when it ends.
    private let refusalChanges = Atomic(0)

    private let passed: Atomic<UInt64> = Atomic(0)

    /// `nil` without a disk.
    let archive: FeedArchive?

    package init(cluster: ClusterID, archive: FeedArchive? = nil) {
        known = Mutex(FeedFacts(cluster: cluster))
        self.archive = archive
    }
    deinit { posted.load(ordering: .acquiring)?.release() }

    func chunks(of kind: FeedKind) -> JournalChunks { kind == .events ? events : commands }
    private func bit(_ kind: FeedKind) -> UInt8 { kind == .events ? 1 : 2 }

    // MARK: Consumers

    /// - Parameter place: `nil`: begin with the oldest entry that is kept when the reader first looks.
    package func reader(of kind: FeedKind, after place: FeedPlace?) -> JournalReader {
        JournalReader(chunks(of: kind), files: archive.map { ArchiveCursor($0, kind: kind) }, after: place)
    }
    /// At least as new as every entry that was read before this call.
    package var facts: FeedFacts {
        known.withLock { known in
            if let new = posted.exchange(nil, ordering: .acquiring) { known = new.takeRetainedValue().facts }
            return known
        }
    }
    /// A reader's next step. With `atEnd`, no entry that follows is earlier than `passed`.
    package func next(of reader: JournalReader) -> (step: JournalReader.Step, passed: UInt64) {
        while true {
            // Before the reader looks ◆.
            let (passed, moves) = (passedTime, reader.moves)
            let step = reader.next()
            // A reader that has moved may be in a journal that a restore fills again, with entries before that time ◆.
            if case .atEnd = step, reader.moves != moves { continue }
            return (step, passed)
        }
    }
    /// The time of the newest batch that has finished; 0 after a restore.
    package var passedTime: UInt64 { passed.load(ordering: .acquiring) }
    /// How many refusals are over. A consumer notes it before its reader first looks.
    package var endedRefusals: Int { refusalChanges.load(ordering: .acquiring) / 2 }
    /// Whether the journals may differ from the majority's, or did since ``endedRefusals`` had this value. A reader may still pin such entries.
    package func hasRefused(since endedRefusals: Int) -> Bool {
        refusalChanges.load(ordering: .acquiring) != 2 * endedRefusals
    }
    /// The place after which all entries are kept, and that of the newest one. `nil` while nothing is kept.
    package func bounds(of kind: FeedKind) -> (oldest: FeedPlace, newest: FeedPlace)? {
        guard let chunk = chunks(of: kind).pinOldest() else { return nil }
        let oldest = chunk.after
        chunk.unpin()
        let reader = reader(of: kind, after: .end(of: .max))
        _ = reader.next()
        return (archive?.oldest(of: kind, memoryAfter: oldest) ?? oldest, max(oldest, reader.passed))
    }
    /// Whether the entries after a place are missing here, and a member that has not answered may have them.
    package func mayStillGet(_ kind: FeedKind, after place: FeedPlace) -> Bool {
        archive?.view(of: kind).doubtful.contains { $0.continues(place.number128) } == true
    }
    /// Asks for one wake-up. Look at ``JournalReader/hasNews`` afterwards: either that is true, or the reactor sees the request.
    package func requestWakeUp(for kind: FeedKind) {
        awaited.bitwiseOr(bit(kind), ordering: .sequentiallyConsistent)
        atomicMemoryFence(ordering: .sequentiallyConsistent)
    }

    // MARK: The reactor

    func post(passedTime: UInt64) { passed.store(passedTime, ordering: .releasing) }
    func post(isRefusing: Bool) {
        guard isRefusing == refusalChanges.load(ordering: .relaxed).isMultiple(of: 2) else { return }
        refusalChanges.add(1, ordering: .releasing)
    }
    /// Set before the first reader exists, and cleared for good.
    func post(isWithheld: Bool) { (events.isWithheld, commands.isWithheld) = (isWithheld, isWithheld) }
    func post(_ facts: FeedFacts) {
        posted.exchange(.passRetained(Posted(facts)), ordering: .acquiringAndReleasing)?.release()
    }
    var isAwaited: Bool { awaited.load(ordering: .relaxed) != 0 }
    /// Whether a consumer waits for a kind that has news.
    func takeRequest(for kind: FeedKind) -> Bool {
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        guard awaited.load(ordering: .relaxed) & bit(kind) != 0 else { return false }
        awaited.bitwiseAnd(~bit(kind), ordering: .sequentiallyConsistent)
        return true
    }
}
