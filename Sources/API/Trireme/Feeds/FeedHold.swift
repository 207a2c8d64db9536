// A consumer's claim on the entries that it has not handled yet.
import TriremeExecution

/// Makes every replica keep the entries of a feed after a position, up to a bound. It lasts until it is released, also over restarts.
///
/// Each call is a command in the order, and may be repeated after any error.
public struct FeedHold: Sendable {
    /// Its name in the cluster.
    public let name: String
    /// The feed that it holds.
    public let kind: FeedKind
    /// Where the hold stood when this value was made.
    public let position: FeedPosition
    /// If more bytes than this follow the position, the oldest entries are dropped.
    public let boundBytes: Int
    private let replica: Replica

    init(_ hold: Hold, at replica: Replica) {
        (name, kind, boundBytes) = (String(decoding: hold.name, as: UTF8.self), hold.kind, hold.boundBytes)
        position = FeedPosition(hold.place, in: replica.host.feeds.board.facts)
        self.replica = replica
    }

    /// Lets the replicas drop the entries up to a position. A hold never moves back.
    ///
    /// - Returns: where the hold stands now.
    /// - Throws: `invalidArgument` if the hold was released, `wrongCluster`, or as ``Replica/submit(_:id:deadline:durability:whenFull:timeout:)``.
    @discardableResult
    public func advance(to position: FeedPosition, timeout: Duration? = nil) async throws(TriremeError) -> FeedPosition
    {
        try await replica.checkReached(position, timeout: timeout)
        return try await replica.order(control(.advance, at: position.place), timeout: timeout).position
    }

    /// Ends the hold. It is no error if that has happened before.
    ///
    /// - Throws: as ``Replica/submit(_:id:deadline:durability:whenFull:timeout:)``.
    public func release(timeout: Duration? = nil) async throws(TriremeError) {
        _ = try await replica.order(control(.release, at: .start), timeout: timeout)
    }

    private func control(_ operation: HoldControl.Operation, at place: FeedPlace) -> HoldControl {
        HoldControl(operation, Hold(name: Array(name.utf8), kind: kind, place: place, boundBytes: boundBytes))
    }
}
