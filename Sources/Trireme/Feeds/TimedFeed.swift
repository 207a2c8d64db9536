// A replica's feed for a merge: entries in batches, and the time that the feed has passed.
import Synchronization

/// One task reads it, and any other may say which time it waits for.
package final class TimedFeed: @unchecked Sendable {
    private struct Wanted {
        var time: UInt64?
        var nudging: Task<Void, Never>?
        var error: TriremeError?
    }
    private final class Shared: Sendable { let wanted: Mutex<Wanted> = Mutex(Wanted()) }
    /// So much is copied before the merge gets any of it.
    private static var batchBytes: Int { 64 << 10 }

    private let replica: Replica
    private let shared: Shared = Shared()
    // The reading task's own.
    private var iterator: Feed<[UInt8]>.AsyncIterator
    private var laterError: TriremeError?
    /// The position after which the next entry comes, where that is known.
    package private(set) var start: FeedStart
    /// The position after which it has begun, where that is known.
    package let origin: FeedPosition?

    package init(_ replica: Replica, _ kind: FeedKind, from start: FeedStart) {
        self.replica = replica
        self.start =
            start.kind == .newest ? replica.feedBounds(of: kind).map { .after($0.newest) } ?? .oldestKept : start
        origin = self.start.position
        let feed = replica.feed(kind, after: origin) { bytes, _, _ in Array(bytes) }
        iterator = (self.start.kind == .oldestKept ? feed.fromOldestKept() : feed).makeAsyncIterator()
    }
    deinit { shared.wanted.withLock { $0.nudging }?.cancel() }

    /// Waits for entries, or until the feed has passed the wanted time. It has no news when the task is cancelled.
    package func next() async throws(TriremeError) -> (entries: [FeedEntry<[UInt8]>], passed: UInt64) {
        if let laterError { throw laterError }
        var (entries, bytes) = ([FeedEntry<[UInt8]>](), 0)
        let told = iterator.passedTime
        do throws(TriremeError) {
            while bytes < Self.batchBytes {
                let entry = try await iterator.next(isolation: nil) { [shared, hasEntries = bytes > 0] passed in
                    hasEntries
                        || shared.wanted.withLock {
                            $0.error != nil || (told..<max(told, passed)).contains($0.time ?? .max)
                        }
                }
                guard let entry else { break }
                entries.append(entry)
                bytes += entry.value.count + MemoryLayout<FeedEntry<[UInt8]>>.stride
            }
            laterError = shared.wanted.withLock { $0.error }
        } catch {
            laterError = error
        }
        if let last = entries.last { start = .after(last.position) }
        return (entries, iterator.passedTime)
    }

    /// Makes the order's time pass this one, and ``next()`` tell of it.
    package func want(beyond time: UInt64) {
        shared.wanted.withLock { wanted in
            guard time > wanted.time ?? 0 || wanted.time == nil else { return }
            wanted.time = time
            wanted.nudging = wanted.nudging ?? Task { [replica, shared] in await Self.nudge(replica, shared) }
        }
    }

    private static func nudge(_ replica: Replica, _ shared: Shared) async {
        var reached: UInt64?
        while !Task.isCancelled {
            let time: UInt64? = shared.wanted.withLock { wanted in
                guard wanted.time == reached || wanted.error != nil else { return wanted.time }
                wanted.nudging = nil
                return nil
            }
            guard let time else { return }
            do { try await replica.advanceFeeds(beyond: time) } catch { shared.wanted.withLock { $0.error = error } }
            reached = time
            replica.wakeFeeds()
        }
    }
}
