// The events or commands of a cluster on other hosts, as a consumer's task reads them.

/// The entries of a feed in order, without a gap and without a duplicate, also when the client changes replicas. It waits for new ones.
///
/// The sequence ends when its task is cancelled. It throws `trimmed` where entries are gone, `wrongCluster` for a foreign position,
/// `unavailable` after ``RemoteSettings/timeout`` without a ready replica, and `stopped` once the client is closed.
public struct RemoteFeed<Value: Sendable>: AsyncSequence, Sendable {
    /// An event or a command, with its position.
    public typealias Element = FeedEntry<Value>

    let cluster: RemoteCluster
    let kind: FeedKind
    var start: FeedStart
    let decode: Decode

    /// Returns `nil` to leave an entry out.
    @usableFromInline typealias Decode =
        @Sendable (UnsafeRawBufferPointer, FeedPosition, _ version: Int) throws(TriremeError) -> Value?

    @usableFromInline init(
        cluster: RemoteCluster, kind: FeedKind, after position: FeedPosition?, decode: @escaping Decode
    ) {
        (self.cluster, self.kind, start, self.decode) = (cluster, kind, .after(position), decode)
    }

    /// The same feed with another beginning, such as ``FeedStart/oldestKept`` or ``FeedStart/newest``.
    public func starting(at start: FeedStart) -> RemoteFeed {
        var feed = self
        feed.start = start
        return feed
    }

    /// Each iterator is one subscription, until it is dropped.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(decode: decode, subscription: RemoteSubscription(to: kind, from: start, of: cluster))
    }

    /// One pass over a feed.
    public struct AsyncIterator: AsyncIteratorProtocol {
        @usableFromInline let decode: Decode
        @usableFromInline let subscription: RemoteSubscription
        @usableFromInline var chunk: FeedChunk = FeedChunk()
        /// Of the chunk's next entry.
        @usableFromInline var place: Int = 0

        /// The next entry; `nil` when the task is cancelled.
        @inlinable public mutating func next(isolation actor: isolated (any Actor)?) async throws(TriremeError)
            -> Element?
        {
            while !Task.isCancelled {
                guard place < chunk.entries.count else {
                    (chunk, place) = (try await subscription.next(isolation: actor).chunk, 0)
                    continue
                }
                let entry: FeedEntry<Range<Int>> = chunk.entries[place]
                // An entry that does not decode stays, so every later call throws too.
                let value: Value? = try decoded(entry)
                place += 1
                if let value { return FeedChunk.entry(entry, with: value) }
            }
            return nil
        }
        /// The next entry; `nil` when the task is cancelled.
        @inlinable public mutating func next() async throws(TriremeError) -> Element? { try await next(isolation: nil) }

        @inlinable func decoded(_ entry: FeedEntry<Range<Int>>) throws(TriremeError) -> Value? {
            try chunk.bytes.withUnsafeBufferPointer { (bytes) throws(TriremeError) in
                try decode(
                    UnsafeRawBufferPointer(rebasing: UnsafeRawBufferPointer(bytes)[entry.value]), entry.position,
                    entry.version)
            }
        }
    }
}
