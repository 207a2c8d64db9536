// How long requests may wait at a replica, and how many were refused for that (docs/operating/overload.md).
import Synchronization

/// What all ports of one replica share. Any thread.
public final class Overload: Sendable {
    /// Every wait is a share of this; 0: requests wait without a bound.
    package let refuseAfterNanoseconds: UInt64
    private let refused: Atomic<UInt64> = Atomic(0)

    package init(refuseAfterNanoseconds: UInt64 = 0) { self.refuseAfterNanoseconds = refuseAfterNanoseconds }

    /// A request takes about so long in flight, after it has waited so long for room. The last quarter is a margin.
    var flightNanoseconds: UInt64 { refuseAfterNanoseconds / 2 }
    var queueNanoseconds: UInt64 { refuseAfterNanoseconds / 4 }

    package var refusedRequests: UInt64 { refused.load(ordering: .relaxed) }
    package func count(refused requests: Int) { refused.add(UInt64(requests), ordering: .relaxed) }
}

/// Tells from the count of refusals whether the replica is overloaded now. The reactor's thread.
struct OverloadWatch {
    /// The overload is over after so long without a refusal.
    private static var calmNanoseconds: UInt64 { 3_000_000_000 }
    private var refused: UInt64 = 0
    private var endsAt: UInt64 = 0

    mutating func isOverloaded(refused count: UInt64, now: UInt64) -> Bool {
        if exchange(&refused, with: count) != count { endsAt = now + Self.calmNanoseconds }
        return now < endsAt
    }
}
