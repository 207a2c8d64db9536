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
    @usableFromInline package typealias Decode =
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
        @usableFromInline package var pass: FeedPass
        @usableFromInline let decode: Decode
        /// No entry that follows is earlier.
        package var passedTime: UInt64 { pass.passedTime }

        fileprivate init(_ feed: Feed) { (pass, decode) = (FeedPass(feed), feed.decode) }

        /// The next entry; `nil` when the task is cancelled.
        @inlinable
        public mutating func next(isolation actor: isolated (any Actor)?) async throws(TriremeError) -> Element? {
            if let entry = pass.nextIfReady(), let element = element(entry) { return element }
            return try await next(isolation: actor, unless: nil)
        }
        /// - Parameter isEnough: gets the time that the feed has passed, when it has no entry. If it says yes, the result is `nil`.
        @inlinable
        package mutating func next(isolation actor: isolated (any Actor)?, unless isEnough: ((UInt64) -> Bool)?)
            async throws(TriremeError) -> Element?
        {
            while let entry = try await pass.next(isolation: actor, unless: isEnough) {
                if let element = element(entry) { return element }
            }
            return nil
        }
        /// The next entry; `nil` when the task is cancelled.
        @inlinable public mutating func next() async throws(TriremeError) -> Element? { try await next(isolation: nil) }

        /// Returns `nil` for an entry that is left out, and for one that does not decode, whose error the pass throws next.
        @inlinable mutating func element(_ entry: FeedPass.Entry) -> Element? {
            do {
                guard let value = try decode(entry.value, entry.position, entry.version) else { return nil }
                return FeedEntry(
                    position: entry.position, timestamp: entry.timestamp, session: entry.session,
                    version: entry.version, value: value)
            } catch {
                pass.decodingError = error
                return nil
            }
        }
    }
}
