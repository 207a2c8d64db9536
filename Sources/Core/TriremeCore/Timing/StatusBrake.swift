// Keeps statuses apart while they queue up on their way (docs/internals/transport.md#control-traffic). Pure: times are in nanoseconds.

/// A status leaves as soon as it has news, and a question gets an answer from everybody. Among many members that can fill a slow link. Batches
/// then get no room, suspicions follow, and these cause yet more statuses.
struct StatusBrake {
    /// What the statuses of all others may take of a member's link while the brake is fully on: 8 Mbit/s.
    private static var nanosecondsPerByte: UInt64 { 1_000 }
    /// One pause of a process delays echoes for less than so many heartbeats in a row.
    private static var lateReviewsMaximum: Int { 3 }

    /// The least time between two statuses; 0 while nothing queues.
    private(set) var spacing: UInt64 = 0
    private var lateReviews: Int = 0

    /// Once in a heartbeat.
    ///
    /// - Parameter isLate: whether most members' echoes took longer than their round trips and their heartbeats explain.
    mutating func review(isLate: Bool, members: Int, timing: Timing) {
        lateReviews = isLate && members >= PackedStatus.leastMembers ? lateReviews + 1 : 0
        guard lateReviews >= Self.lateReviewsMaximum else {
            // It halves in about half a second, so the next queue grows slowly.
            spacing = spacing < timing.coalesceNanoseconds / 4 ? 0 : spacing - spacing / 128
            return
        }
        let bytes = UInt64((members - 1) * PackedStatus.usualDatagramBytes(members: members))
        spacing = min(
            2 * spacing + timing.coalesceNanoseconds, bytes * Self.nanosecondsPerByte, timing.heartbeatNanoseconds)
    }
}
