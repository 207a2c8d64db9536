// Decides which of the connections that wait for room are refused (docs/operating/overload.md). Time is a value, in nanoseconds.
import TriremeCore

/// One port's thread owns it. A burst or a pause refuses nobody: the queue has to stay too long for a while.
package struct LoadShedder: Sendable {
    /// So many connections may always wait. A few bulk loads are then never refused, however slow the cluster is.
    private static var sparedConnections: Int { 8 }

    private let overload: Overload
    /// Since when the queue has been too long without a break.
    private var longSince: UInt64?
    private var shedsUntil: UInt64 = 0

    package init(_ overload: Overload) { self.overload = overload }

    package func isShedding(now: UInt64) -> Bool { now < shedsUntil }

    /// Call it regularly while connections wait, and once when none does.
    ///
    /// - Parameter waitingSince: for each connection that may be refused.
    /// - Returns: the places of those to refuse.
    package mutating func review(waitingSince: [UInt64], now: UInt64) -> [Int] {
        let (wait, span): (UInt64, UInt64) = (overload.queueNanoseconds, overload.refuseAfterNanoseconds)
        let overdue: [Int] = waitingSince.indices.filter { waitingSince[$0] + wait <= now }
        guard span > 0, waitingSince.count > Self.sparedConnections, !overdue.isEmpty else {
            longSince = nil
            return []
        }
        let since: UInt64 = longSince ?? now
        longSince = since
        guard isShedding(now: now) || now.elapsed(since: since) >= span - wait else { return [] }
        shedsUntil = now + span
        return overdue
    }
}
