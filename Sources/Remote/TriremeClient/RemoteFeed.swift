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
    /// Returns `nil` to leave an entry out.
    let decode: @Sendable (FeedBuffer.Entry) throws(TriremeError) -> Value?

    /// The same feed with another beginning, such as ``FeedStart/oldestKept`` or ``FeedStart/newest``.
    public func starting(at start: FeedStart) -> RemoteFeed {
        var feed = self
        feed.start = start
        return feed
    }

    /// Each iterator is one subscription, until it is dropped.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(feed: self, subscription: RemoteSubscription(to: kind, from: start, of: cluster))
    }

    /// One pass over a feed.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let feed: RemoteFeed
        fileprivate let subscription: RemoteSubscription
        fileprivate var entries: ArraySlice<FeedBuffer.Entry> = []

        /// The next entry; `nil` when the task is cancelled.
        public mutating func next(isolation actor: isolated (any Actor)?) async throws(TriremeError) -> Element? {
            while !Task.isCancelled {
                if let entry = entries.first {
                    // An entry that does not decode stays, so every later call throws too.
                    let value = try feed.decode(entry)
                    entries.removeFirst()
                    guard let value else { continue }
                    return FeedEntry(
                        position: entry.position, timestamp: entry.timestamp, session: entry.session,
                        version: entry.version, value: value)
                }
                entries = try await subscription.next(isolation: actor).entries[...]
            }
            return nil
        }
        /// The next entry; `nil` when the task is cancelled.
        public mutating func next() async throws(TriremeError) -> Element? { try await next(isolation: nil) }
    }
}
