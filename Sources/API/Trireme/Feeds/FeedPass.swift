// One pass over a feed, up to the bytes of each entry. The consumer's task.
import TriremeExecution

/// The part of a feed's iterator that is not generic, and so looks up no type metadata for an entry.
@usableFromInline package struct FeedPass {
    /// The bytes are valid until the next call.
    @usableFromInline package typealias Entry = FeedEntry<UnsafeRawBufferPointer>

    private let replica: Replica
    private let kind: FeedKind
    private let start: FeedPosition?
    private let hub: FeedHub
    private let reader: JournalReader
    private var isStartChecked: Bool = false
    private var hasWaited: Bool = false
    private var facts: FeedFacts
    /// The reader's moves when `facts` were read.
    private var moves: Int = 0
    private let endedRefusals: Int
    /// Of an entry that did not decode. The reader has passed it, so every later call throws too.
    @usableFromInline var decodingError: TriremeError?
    private(set) var passedTime: UInt64 = 0

    init(_ feed: Feed<some Sendable>) {
        (replica, kind, start) = (feed.replica, feed.kind, feed.start)
        hub = replica.host.feeds
        reader = hub.board.reader(of: kind, after: feed.isFromOldestKept ? nil : start?.place ?? .start)
        endedRefusals = hub.board.endedRefusals
        facts = hub.board.facts
    }

    /// Returns the next entry if there is one already. Otherwise `next` finds the reason again.
    @usableFromInline package mutating func nextIfReady() -> Entry? {
        guard isStartChecked, !Task.isCancelled, case nil = decodingError, !isRefused,
            case .entry(let entry, let bytes) = reader.next()
        else { return nil }
        return undecoded(entry, bytes)
    }

    /// Passes each entry that is there already to `body`, until it returns false.
    package mutating func visitReady(_ body: (Entry) -> Bool) {
        guard isStartChecked, !Task.isCancelled, case nil = decodingError else { return }
        let (board, reader): (FeedBoard, JournalReader) = (hub.board, reader)
        while !board.hasRefused(since: endedRefusals), case .entry(let entry, let bytes) = reader.next(),
            body(undecoded(entry, bytes))
        {}
    }

    @usableFromInline mutating func next(isolation actor: isolated (any Actor)?, unless isEnough: ((UInt64) -> Bool)?)
        async throws(TriremeError) -> Entry?
    {
        do throws(TriremeError) {
            if !isStartChecked, let start { try await replica.check(start) }
            isStartChecked = true
            var hasCaughtUp = false
            while !Task.isCancelled {
                if let decodingError { throw decodingError }
                // Before the reader looks, so that it sees the last entries.
                let hasEnded = hub.isClosed
                if isRefused { throw .divergedFeed }
                let (step, passed) = isEnough == nil ? (reader.next(), 0) : hub.board.next(of: reader)
                switch step {
                case .entry(let entry, let bytes): return undecoded(entry, bytes)
                case .trimmed(let oldest):
                    let position = FeedPosition(oldest, in: hub.board.facts)
                    throw hub.board.mayStillGet(kind, after: reader.place)
                        ? .notCopied(kind, oldest: position) : .trimmed(kind, oldest: position)
                case .atEnd:
                    if hasEnded { throw .ended }
                    if !exchange(&hasWaited, with: true), let start {
                        try await replica.checkReached(start)
                        continue
                    }
                    if isEnough?(passed) == true {
                        passedTime = passed
                        return nil
                    }
                    await hub.wait(for: kind) {
                        reader.hasNews || isRefused || isEnough?(hub.board.passedTime) == true
                    }
                case .loading: await hub.waitForFiles { reader.hasNews || isRefused }
                case .withheld:
                    if hasEnded { throw .ended }
                    await hub.wait(for: kind) { reader.hasNews || isRefused }
                case .unreadable(let reason): throw reason.map { .unreadable(kind, $0) } ?? .ended
                case .keepsNothing:
                    // This replica may not have executed a hold yet.
                    if exchange(&hasCaughtUp, with: true) { throw .keepsNothing(kind) }
                    try await replica.catchUpWithHolds()
                }
            }
        } catch {
            if !Task.isCancelled { throw error }
        }
        return nil
    }

    private var isRefused: Bool { hub.board.hasRefused(since: endedRefusals) }

    @inline(__always) private mutating func undecoded(_ entry: JournalEntry, _ bytes: UnsafeRawBufferPointer) -> Entry {
        if moves != reader.moves { (moves, facts) = (reader.moves, hub.board.facts) }
        return Entry(
            position: FeedPosition(entry.place, in: facts), timestamp: entry.timestamp,
            session: entry.session == 0 ? nil : entry.session, version: entry.version, value: bytes)
    }
}
