// A replica's feed for a merge: entries in batches, and the time that the feed has passed.

/// One task reads it, and any other may say which time it waits for.
package final class TimedFeed: @unchecked Sendable {
    /// So much is copied before the merge gets any of it.
    private static var batchBytes: Int { 64 << 10 }

    private let request: TimeRequest
    // The reading task's own.
    private var iterator: Feed<[UInt8]>.AsyncIterator
    private var laterError: TriremeError?
    /// The position after which the next entry comes, where that is known.
    package private(set) var start: FeedStart
    /// The position after which it has begun, where that is known.
    package let origin: FeedPosition?

    /// - Parameter refusals: as for a ``TimeRequest``.
    package init(_ replica: Replica, _ kind: FeedKind, from start: FeedStart, failingOn refusals: [TriremeError.Code]) {
        let (feed, origin) = replica.feed(kind, from: start) { bytes, _, _ in Array(bytes) }
        self.origin = origin ?? start.position
        self.start = self.origin.map(FeedStart.after) ?? (start.kind == .newest ? .oldestKept : start)
        (iterator, request) = (feed.makeAsyncIterator(), TimeRequest(to: replica, failingOn: refusals))
    }
    deinit { request.cancel() }

    /// Waits for entries, or until the feed has passed the wanted time. It has no news when the task is cancelled.
    package func next() async throws(TriremeError) -> (entries: [FeedEntry<[UInt8]>], passed: UInt64) {
        if let laterError { throw laterError }
        var (entries, bytes) = ([FeedEntry<[UInt8]>](), 0)
        do throws(TriremeError) {
            while bytes < Self.batchBytes, let entry = try await request.next(of: &iterator, waits: bytes == 0)?.entry {
                entries.append(entry)
                bytes += entry.value.count + MemoryLayout<FeedEntry<[UInt8]>>.stride
            }
        } catch {
            laterError = error
        }
        if let last = entries.last { start = .after(last.position) }
        return (entries, iterator.passedTime)
    }

    /// Makes the order's time pass this one, and ``next()`` tell of it.
    package func want(beyond time: UInt64) { request.ask(beyond: time) }
}

extension Replica {
    /// - Returns: the feed, and for a start at the newest or the oldest entry the position after which that is. A merge's cursor needs it
    ///   for a shard that has given no entry yet.
    package func feed<Value>(_ kind: FeedKind, from start: FeedStart, decode: @escaping Feed<Value>.Decode)
        -> (feed: Feed<Value>, origin: FeedPosition?)
    {
        guard start.kind == .newest || start.kind == .oldestKept else {
            return (feed(kind, after: start.position, decode: decode), nil)
        }
        let bounds = feedBounds(of: kind)
        if start.kind == .newest, let newest = bounds?.newest {
            return (feed(kind, after: newest, decode: decode), newest)
        }
        return (feed(kind, after: nil, decode: decode).fromOldestKept(), bounds?.oldest)
    }
}
