// The events or commands of several shards in one order, as a consumer's task reads them.

/// The entries of some shards, sorted by their time, then by shard, then by position. Any two consumers get what they share in the same
/// order, without a gap and without a duplicate.
///
/// A consumer learns of an added shard within 2 s, and the first move there waits for that. One that is cut off for longer may get entries
/// of that shard after later ones.
///
/// ```swift
/// var feed = host.events(after: stored).makeAsyncIterator()
/// while let event = try await feed.next() { try database.write(event.value, cursor: feed.cursor.description) }
/// ```
///
/// An entry comes once every other shard has passed its time. The feed orders an empty batch in a shard that is idle, and waits for a shard
/// that cannot order. It ends when its task is cancelled. It throws what a shard's own feed throws, after all entries that come before.
public struct MergedFeed<Value: Sendable>: AsyncSequence, Sendable {
    /// An event or a command, with its shard and position.
    public typealias Element = ShardEntry<Value>
    /// Returns `nil` to leave an entry out.
    package typealias Decode = @Sendable (FeedEntry<[UInt8]>) throws(TriremeError) -> Value?

    let router: ShardRouter
    let kind: FeedKind
    /// `nil` for all, also those that are added later.
    let shards: [Int]?
    let cursor: ShardCursor
    var otherStart: FeedStart = .first
    let decode: Decode

    /// The same feed, but a shard without a position in the cursor begins with the oldest entry that is kept.
    public func fromOldestKept() -> MergedFeed { starting(at: .oldestKept) }
    /// The same feed, but a shard without a position in the cursor begins with what it executes after the first call of `next`.
    /// If a feed of all shards goes on after a stored cursor, a shard that was added since then still begins with its first entry.
    public func fromNewest() -> MergedFeed { starting(at: .newest) }
    private func starting(at start: FeedStart) -> MergedFeed {
        var feed = self
        feed.otherStart = start
        return feed
    }

    package func decoding<Other>(_ decode: @escaping MergedFeed<Other>.Decode) -> MergedFeed<Other> {
        MergedFeed<Other>(
            router: router, kind: kind, shards: shards, cursor: cursor, otherStart: otherStart, decode: decode)
    }
    /// The feed of a typed service's events.
    package func events<Service>(_ coder: ServiceCoder<Service>) -> MergedFeed<Service.Event> {
        decoding { (entry) throws(TriremeError) in
            let bytes = entry.value
            return try bytes.span.bytes.withUnsafeBytes { (bytes) throws(TriremeError) in
                try coder.event(bytes, at: entry.position)
            }
        }
    }
    /// The feed of a typed service's commands.
    package func commands<Service>(_ coder: ServiceCoder<Service>) -> MergedFeed<Service.Command> {
        decoding { (entry) throws(TriremeError) in try coder.command(entry) }
    }

    /// Each iterator subscribes to the shards with its first `next`, until it is dropped.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }

    /// One pass over a merged feed.
    public struct AsyncIterator: AsyncIteratorProtocol {
        /// After the last entry that `next` has returned. It keeps the positions of shards that this feed does not follow.
        public private(set) var cursor: ShardCursor
        private let feed: MergedFeed
        private var merger: Merger?
        private var firstShards: [Int] = []
        private var hasOrigins: Bool = false
        private var entries: ArraySlice<ShardEntry<[UInt8]>> = []

        fileprivate init(_ feed: MergedFeed) { (self.feed, cursor) = (feed, feed.cursor) }

        /// The next entry; `nil` when the task is cancelled.
        public mutating func next(isolation actor: isolated (any Actor)?) async throws(TriremeError) -> Element? {
            while !Task.isCancelled {
                guard let first = entries.first else {
                    let merger = try presentMerger()
                    do { entries = try await merger.next(isolation: actor)[...] } catch {
                        if error.isShardRemoval { await feed.router.atlas.refresh() }
                        guard feed.router.atlas.hasLost(oneOf: merger.shards) else { throw error }
                    }
                    // A shard that has given no entry yet must not begin somewhere else after a restart ◆.
                    if !entries.isEmpty, !exchange(&hasOrigins, with: true), feed.otherStart != .first {
                        cursor.positions.merge(merger.origins) { own, _ in own }
                    }
                    continue
                }
                // An entry that does not decode stays, so every later call throws too.
                let value = try feed.decode(first.entry)
                entries.removeFirst()
                cursor.advance(past: first)
                guard let value else { continue }
                let raw = first.entry
                let entry = FeedEntry(
                    position: raw.position, timestamp: raw.timestamp, session: raw.session, version: raw.version,
                    value: value)
                return ShardEntry(shard: first.shard, entry: entry)
            }
            return nil
        }
        /// The next entry; `nil` when the task is cancelled.
        public mutating func next() async throws(TriremeError) -> Element? { try await next(isolation: nil) }

        private mutating func presentMerger() throws(TriremeError) -> Merger {
            if let merger, !merger.isOutdated, !feed.router.atlas.hasLost(oneOf: merger.shards) { return merger }
            if let merger, feed.otherStart != .first { cursor.positions.merge(merger.origins) { own, _ in own } }
            let map = feed.router.map
            try cursor.pass(
                removedIn: map, of: feed.kind, among: feed.shards, otherStart: feed.otherStart,
                first: merger == nil ? nil : firstShards)
            let shards = Set(feed.shards ?? map.shards.map(\.id)).filter { !map.wasRemoved($0) }.sorted()
            guard !shards.isEmpty else {
                if let gone = feed.shards?.first { throw .removed(shard: gone) }
                throw TriremeError(.invalidArgument, "the list of shards is empty; name one at least, or none for all")
            }
            if merger == nil { firstShards = shards }
            var sources: [Int: any ShardSource] = [:]
            for shard in shards {
                // ◆ A shard that was added meanwhile may have entries already.
                let wasAway =
                    feed.shards == nil && feed.otherStart == .newest
                    && map[shard].map { feed.cursor.predates($0, in: map) } == true
                let start =
                    cursor.positions[shard].map(FeedStart.after)
                    ?? (firstShards.contains(shard) && !wasAway ? feed.otherStart : .first)
                sources[shard] = try feed.router.link(to: shard).follow(feed.kind, from: start)
            }
            let next = Merger(sources, allOf: feed.shards == nil ? feed.router.atlas : nil)
            (merger, hasOrigins) = (next, false)
            return next
        }
    }
}

extension ShardRouter {
    /// - Parameter shards: `nil` for all.
    package func feed(_ kind: FeedKind, of shards: [Int]?, after cursor: ShardCursor?) -> MergedFeed<[UInt8]> {
        MergedFeed(router: self, kind: kind, shards: shards, cursor: cursor ?? ShardCursor()) {
            $0.value
        }
    }
}
