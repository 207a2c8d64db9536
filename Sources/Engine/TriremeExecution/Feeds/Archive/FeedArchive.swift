// The way to a replica's feed files (PROTOCOL §17). Any thread posts jobs, and one thread does them in order.
import Synchronization
import TriremeConfiguration
import TriremeRuntime
import TriremeStorage

package final class FeedArchive: Sendable {
    package typealias Job = @Sendable () -> Void

    /// Tells whoever has posted a job how it has ended.
    final class Ticket: Sendable {
        enum State: UInt8, AtomicRepresentable { case pending, done, failed }
        fileprivate let atomic: Atomic<State> = Atomic(.pending)
        var state: State { atomic.load(ordering: .acquiring) }
    }

    private struct Shelves: @unchecked Sendable {
        let all: [FeedShelf]
        var isClosed: Bool = false
    }

    /// So many bytes of a feed wait in memory before any goes to a file. Most entries are dropped by then, and cost no write.
    let memoryBytes: Int
    private let post: @Sendable (@escaping Job) -> Void
    private let wake: Job
    /// Held while a job waits for the disk.
    private let shelves: Mutex<Shelves>
    /// Held only to copy a view.
    private let views: Mutex<[FeedShelf.View]> = Mutex([FeedShelf.View(), FeedShelf.View()])
    /// Changes that were posted before it rose are void.
    private let epoch: Atomic<Int> = Atomic(0)
    private let pending: Atomic<Int> = Atomic(0)
    private let gapCount: Atomic<Int> = Atomic(0)
    private let unwrittenEvents: Atomic<Int> = Atomic(0)
    private let unwrittenCommands: Atomic<Int> = Atomic(0)

    /// - Parameters:
    ///   - post: runs jobs in their order.
    ///   - wake: resumes the consumers that wait.
    package init(
        on disk: any FeedDisk, memoryBytes: Int = 16 << 20, post: @escaping @Sendable (@escaping Job) -> Void,
        wake: @escaping Job, tell: @escaping @Sendable (LogLine) -> Void
    ) {
        (self.memoryBytes, self.post, self.wake) = (memoryBytes, post, wake)
        shelves = Mutex(Shelves(all: FeedKind.allCases.map { FeedShelf($0, on: disk, tell: tell) }))
    }

    // MARK: Looking

    func view(of kind: FeedKind) -> FeedShelf.View { views.withLock { $0[kind.number] } }
    var gaps: [FeedGap] { hasGaps ? views.withLock { $0.flatMap(\.gaps) } : [] }
    var hasGaps: Bool { gapCount.load(ordering: .acquiring) > 0 }
    /// Whether changes are posted and not done.
    var isBusy: Bool { pending.load(ordering: .acquiring) > 0 }
    /// Of the chunks that wait for the disk.
    func backlogBytes(of kind: FeedKind) -> Int {
        kind == .events ? unwrittenEvents.load(ordering: .relaxed) : unwrittenCommands.load(ordering: .relaxed)
    }
    private func addBacklog(_ bytes: Int, of kind: FeedKind) {
        if kind == .events {
            unwrittenEvents.add(bytes, ordering: .relaxed)
        } else {
            unwrittenCommands.add(bytes, ordering: .relaxed)
        }
    }

    /// Where the entries begin that reach `memoryAfter` without a gap.
    func oldest(of kind: FeedKind, memoryAfter: FeedPlace) -> FeedPlace {
        let end = memoryAfter.number128
        return view(of: kind).spans.first { $0.after < end && end <= $0.last }.map { FeedPlace($0.after) }
            ?? memoryAfter
    }

    // MARK: Jobs

    func begin(_ load: BlockLoad) { post { [self] in work(on: load.kind) { shelf, _ in shelf.add(load) } } }

    /// - Parameter finally: runs even if the change is void.
    @discardableResult
    func change(_ kind: FeedKind, _ body: @escaping @Sendable (FeedShelf) -> Bool, finally: @escaping Job = {})
        -> Ticket
    {
        let (ticket, posted) = (Ticket(), epoch.load(ordering: .relaxed))
        pending.add(1, ordering: .relaxed)
        post { [self] in
            var isDone = false
            work(on: kind) { shelf, isClosed in
                if !isClosed, epoch.load(ordering: .relaxed) == posted { isDone = body(shelf) }
            }
            finally()
            // After the view: memory lets go of a chunk only when readers find it here ◆.
            ticket.atomic.store(isDone ? .done : .failed, ordering: .releasing)
            pending.subtract(1, ordering: .releasing)
        }
        return ticket
    }

    /// Writes a sealed chunk that its journal still lists.
    ///
    /// - Parameter evicts: whether the oldest file gives way on a full disk.
    func store(_ chunk: JournalChunk, of kind: FeedKind, evicts: Bool) -> Ticket {
        guard chunk.pin() else { fatalError("a journal has handed over a chunk that it had dropped") }
        let bytes = chunk.filled
        addBacklog(bytes, of: kind)
        return change(kind) { shelf in
            let entries = UnsafeRawBufferPointer(rebasing: chunk.memory[..<bytes])
            let span = FeedSpan(after: chunk.after.number128, last: chunk.last.number128)
            return shelf.store(
                FeedBlock.Header(feed: kind.number, span: span, entries: entries), entries, evicts: evicts)
        } finally: { [self] in
            chunk.unpin()
            addBacklog(-bytes, of: kind)
        }
    }

    /// The changes that were posted and are not done will fail.
    func voidChanges() { epoch.add(1, ordering: .relaxed) }

    /// Removes the entries after a place. The caller waits for the disk.
    func cutAtOnce(_ kind: FeedKind, after place: FeedPlace) {
        work(on: kind) { shelf, isClosed in if !isClosed { shelf.cut(after: place) } }
    }

    /// No file changes after this call. Consumers may still read.
    package func close() {
        shelves.withLock { $0.isClosed = true }
        for kind in FeedKind.allCases { work(on: kind) { _, _ in } }
    }

    private func work(on kind: FeedKind, _ body: (FeedShelf, _ isClosed: Bool) -> Void) {
        let hasNews = shelves.withLock { shelves in
            let shelf = shelves.all[kind.number]
            body(shelf, shelves.isClosed)
            let hasNews = shelf.review(isClosed: shelves.isClosed)
            let view = shelf.view
            views.withLock { views in
                views[kind.number] = view
                gapCount.store(views.reduce(0) { $0 + $1.gaps.count }, ordering: .releasing)
            }
            return hasNews
        }
        if hasNews { wake() }
    }
}
