// What a router needs of one shard, whether its replica is in this process or on another host.
import TriremeAwaits
import TriremeConfiguration
import TriremeRequests

/// Any number of tasks share a link. Making one does not wait for the shard.
package protocol ShardLink: Sendable {
    typealias Reply = (reply: [UInt8], position: CommandPosition)
    /// The handle is the replica or the client that takes the call.
    typealias Call = (call: AwaitedCall, handle: AnyObject)

    /// Whether a replica serves the link at present. Only a hint.
    var isConnected: Bool { get }

    /// Throws for a typed command that the shard's schema in force lacks, as far as the link knows that schema.
    func admit(_ command: [UInt8]) throws(TriremeError)
    nonisolated(nonsending) func submit(_ command: [UInt8], deadline: Deadline?, timeout: Duration?)
        async throws(TriremeError) -> Reply
    nonisolated(nonsending) func read(_ query: [UInt8], _ strength: ReadStrength, timeout: Duration?)
        async throws(TriremeError) -> Reply

    /// The call with which `submit` would begin, for a caller that fills and awaits it by itself. After `nil`, the caller uses `submit`.
    func call(deadline: Deadline?, timeout: Duration?) -> Call?
    /// The same for `read`.
    func call(reading strength: ReadStrength, timeout: Duration?) -> Call?
    /// Returns the link at which the request of a failed call goes on, or throws what `submit` and `read` would.
    func detour(after error: TriremeError, at handle: AnyObject) throws(TriremeError) -> any ShardLink

    /// The subscription ends when nobody refers to its source.
    func follow(_ kind: FeedKind, from start: FeedStart) throws(TriremeError) -> any ShardSource
    func close(timeout: Duration) async
}

extension ShardLink {
    package func admit(_ command: [UInt8]) throws(TriremeError) {}
    package func call(deadline: Deadline?, timeout: Duration?) -> Call? { nil }
    package func call(reading strength: ReadStrength, timeout: Duration?) -> Call? { nil }
    package func detour(after error: TriremeError, at handle: AnyObject) throws(TriremeError) -> any ShardLink {
        throw error
    }
}

/// One shard's feed, for a merge.
package protocol ShardSource: AnyObject, Sendable {
    /// Waits until there are entries, or until the shard has passed a wanted time, and returns at once when its task is cancelled. One task
    /// calls it. It may return without news.
    ///
    /// - Returns: the next entries, and a time such that no entry after them is earlier ◆. That may be 0.
    func next() async throws(TriremeError) -> (entries: [FeedEntry<[UInt8]>], passed: UInt64)

    /// For a feed from the newest entry: the position after which it has begun. The task that calls ``next()`` reads it after the first news.
    var origin: FeedPosition? { get }

    /// Makes the shard's time pass this one, and ``next()`` tell of it. Any thread calls it, and it does not wait.
    ///
    /// The times rise, and the merge asks for the next one only when the one before is passed.
    func want(beyond time: UInt64)
}
