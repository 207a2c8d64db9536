// A token that a lock service gives its holders.
import TriremeStateMachine

/// Rises with each command for a key, also after a restore, and after the key has moved to another shard. Get it from ``ServiceContext/token``.
///
/// The slots of two shards do not compare. But a shard takes over a key only once its time has passed the former owner's, so the time comes first.
public struct FencingToken: Hashable, Comparable, Sendable {
    /// The command's agreed time, in microseconds since 1970.
    public let time: UInt64
    /// The command's place among those of its shard.
    public let position: OrderPosition

    /// Puts a token together from parts that you have stored.
    @inlinable public init(time: UInt64, position: OrderPosition) { (self.time, self.position) = (time, position) }
    /// Whether `a` was given out before `b`.
    @inlinable public static func < (a: Self, b: Self) -> Bool { (a.time, a.position) < (b.time, b.position) }
}

extension ServiceContext {
    /// This command's fencing token. A timer and the end of a session have none of their own.
    @inlinable public var token: FencingToken { FencingToken(time: now, position: position) }
}
