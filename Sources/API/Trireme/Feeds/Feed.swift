// The events or commands of a replica, as a consumer's task reads them.
import TriremeExecution

/// The entries of a feed after a position, in order, without a gap and without a duplicate. It waits for new ones.
///
/// ```swift
/// for try await event in replica.events(after: stored) { try database.write(event.value, position: event.position) }
/// ```
///
/// The sequence ends when its task is cancelled. It throws `trimmed` where entries are gone, `wrongCluster` for a position that is not in
/// this cluster's order, `invalidConfiguration` where the replica keeps no such entries, `unavailable` once the replica has found
/// that its state differs, and `stopped` after the last entry of a replica that has ended.
///
/// A feed keeps its replica running, as a client does. No command waits for a consumer, but a large hold makes snapshots longer.
public struct Feed<Value: Sendable>: AsyncSequence, Sendable {
    /// An event or a command, with its position.
    public typealias Element = FeedEntry<Value>
    /// Returns `nil` to leave an entry out.
    package typealias Decode =
        @Sendable (UnsafeRawBufferPointer, FeedPosition, _ version: Int) throws(TriremeError) -> Value?

    let replica: Replica
    let kind: FeedKind
    var start: FeedPosition?
    let decode: Decode
    var isFromOldestKept = false

    /// The same feed without its position. It begins with the oldest entry that the replica keeps when an iterator first reads.
    public func fromOldestKept() -> Feed {
        var feed = self
        (feed.start, feed.isFromOldestKept) = (nil, true)
        return feed
    }

    /// Each iterator begins at the feed's position.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }

    /// One pass over a feed.
    public struct AsyncIterator: AsyncIteratorProtocol {
        private let feed: Feed
        private let hub: FeedHub
        private let reader: JournalReader
        private var isStartChecked = false
        private var hasWaited = false
        private var facts: FeedFacts
        /// The reader's moves when `facts` were read.
        private var moves = 0
        private let endedRefusals: Int
        /// Of an entry that did not decode. The reader has passed it, so every later call throws too.
        private var decodingError: TriremeError?
        /// No entry that follows is earlier.
        package private(set) var passedTime: UInt64 = 0

        fileprivate init(_ feed: Feed) {
            self.feed = feed
            hub = feed.replica.host.feeds
            reader = hub.board.reader(of: feed.kind, after: feed.isFromOldestKept ? nil : feed.start?.place ?? .start)
            endedRefusals = hub.board.endedRefusals
            facts = hub.board.facts
        }

        /// The next entry; `nil` when the task is cancelled.
        public mutating func next(isolation actor: isolated (any Actor)?) async throws(TriremeError) -> Element? {
            try await next(isolation: actor, unless: nil)
        }
        /// - Parameter isEnough: gets the time that the feed has passed, when it has no entry. If it says yes, the result is `nil`.
        package mutating func next(isolation actor: isolated (any Actor)?, unless isEnough: ((UInt64) -> Bool)?)
            async throws(TriremeError) -> Element?
        {
            do throws(TriremeError) {
                if !isStartChecked, let start = feed.start { try await feed.replica.check(start) }
                isStartChecked = true
                var hasCaughtUp = false
                while !Task.isCancelled {
                    if let decodingError { throw decodingError }
                    // Before the reader looks, so that it sees the last entries.
                    let hasEnded = hub.isClosed
                    if isRefused { throw .divergedFeed }
                    let (step, passed) = isEnough == nil ? (reader.next(), 0) : hub.board.next(of: reader)
                    switch step {
                    case .entry(let entry, let bytes):
                        if let element = try element(entry, bytes) { return element }
                    case .trimmed(let oldest):
                        throw .trimmed(feed.kind, oldest: FeedPosition(oldest, in: hub.board.facts))
                    case .atEnd:
                        if hasEnded { throw .ended }
                        if !exchange(&hasWaited, with: true), let start = feed.start {
                            try await feed.replica.checkReached(start)
                            continue
                        }
                        if isEnough?(passed) == true {
                            passedTime = passed
                            return nil
                        }
                        await hub.wait(for: feed.kind) {
                            reader.hasNews || isRefused || isEnough?(hub.board.passedTime) == true
                        }
                    case .keepsNothing:
                        // This replica may not have executed a hold yet.
                        if exchange(&hasCaughtUp, with: true) { throw .keepsNothing(feed.kind) }
                        try await feed.replica.catchUpWithHolds()
                    }
                }
            } catch {
                if !Task.isCancelled { throw error }
            }
            return nil
        }
        /// The next entry; `nil` when the task is cancelled.
        public mutating func next() async throws(TriremeError) -> Element? { try await next(isolation: nil) }

        private var isRefused: Bool { hub.board.hasRefused(since: endedRefusals) }

        private mutating func element(_ entry: JournalEntry, _ bytes: UnsafeRawBufferPointer) throws(TriremeError)
            -> Element?
        {
            if moves != reader.moves { (moves, facts) = (reader.moves, hub.board.facts) }
            let position = FeedPosition(entry.place, in: facts)
            let value: Value?
            do { value = try feed.decode(bytes, position, entry.version) } catch {
                decodingError = error
                throw error
            }
            guard let value else { return nil }
            return FeedEntry(
                position: position, timestamp: entry.timestamp, session: entry.session == 0 ? nil : entry.session,
                version: entry.version, value: value)
        }
    }
}
