// The first attempt of a routed request, which nearly always is the only one.
import TriremeAwaits
import TriremeBasics

/// A typed handle fills the call and awaits it as it does without shards. Unless that gives a value, the router's loop takes over.
@usableFromInline package struct FirstAttempt {
    @usableFromInline let call: AwaitedCall
    @usableFromInline let handle: AnyObject
    let shard: Int
    /// Not an `Instant`, which would make Swift look up this struct's layout at each use.
    private let beganAt: UInt64 = monotonicNanoseconds()
    private let link: any ShardLink

    /// `nil` where the link has no call to give. Nothing was sent then, and the router's loop finds the reason.
    @inline(__always) init?(at shard: Int, of router: ShardRouter, _ makeCall: (any ShardLink) -> ShardLink.Call?) {
        guard let link = try? router.link(to: shard), let made = makeCall(link) else { return nil }
        (call, handle) = made
        (self.shard, self.link) = (shard, link)
    }

    var elapsed: Duration { .nanoseconds(monotonicNanoseconds().elapsed(since: beganAt)) }

    /// Once the call is over: what its link would have returned.
    nonisolated(nonsending) func outcome(
        timeout: Duration?,
        repeating send:
            nonisolated(nonsending) (any ShardLink, _ timeLeft: Duration?) async throws(TriremeError) -> ShardLink.Reply
    ) async throws(TriremeError) -> ShardLink.Reply {
        do { return (try call.reply(), call.position) } catch {
            return try await send(link.detour(after: error, at: handle), timeout.map { max(.zero, $0 - elapsed) })
        }
    }
}
