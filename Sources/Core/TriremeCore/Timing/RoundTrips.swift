// Round trips to the other members, measured by the echoes in their statuses (PROTOCOL §15). Pure: time is a value, in nanoseconds.

/// The shortest round trip to each member in the last one to two seconds. The minimum leaves out queues, pauses, and the time until the
/// member's next status.
package struct RoundTrips: ~Copyable {
    /// Not private: Swift 6.3 fails to compile a debug build with a ``SlotRing`` of a private type.
    struct Sent {
        var counter: UInt64 = 0
        var at: UInt64 = 0
    }
    private struct Estimate {
        /// The first timed status that the member has not echoed.
        var next: UInt64 = 0
        var least = UInt64.max
        var leastBefore = UInt64.max
        var since: UInt64 = 0
        var latest: UInt64 = 0
    }
    /// With one timed status per heartbeat, this covers more than a second. Longer round trips read as that much.
    private static var capacity: UInt64 { 256 }

    private let sent = SlotRing(capacity: Int(Self.capacity), repeating: Sent())
    private var count: UInt64 = 0
    private var estimates = InlineArray<16, Estimate>(repeating: Estimate())
    private let spacing: UInt64
    private let window: UInt64

    package init(_ timing: Timing) {
        spacing = timing.heartbeatNanoseconds
        window = 4 * timing.probeNanoseconds
    }

    /// A status leaves for all members.
    ///
    /// - Parameter wantsEcho: whether they answer at once, which gives an exact sample.
    package mutating func noteSent(counter: UInt64, wantsEcho: Bool, now: UInt64) {
        guard count == 0 || now >= sent[count - 1].at + (wantsEcho ? spacing / 2 : spacing) else { return }
        sent[count] = Sent(counter: counter, at: now)
        count += 1
    }

    package mutating func noteEcho(counter: UInt64, from member: Int, now: UInt64) {
        var next = max(estimates[member].next, count - min(count, Self.capacity))
        guard next < count, sent[next].counter <= counter || next > estimates[member].next else { return }
        while next + 1 < count, sent[next + 1].counter <= counter { next += 1 }
        estimates[member].next = next + 1
        if now >= estimates[member].since + window {
            estimates[member].leastBefore = estimates[member].least
            estimates[member].least = .max
            estimates[member].since = now
        }
        estimates[member].latest = now - sent[next].at
        estimates[member].least = min(estimates[member].least, estimates[member].latest)
    }

    /// The statuses that have left so far are not timed, since the clock may have jumped.
    mutating func forgetSent() {
        for member in estimates.indices { estimates[member].next = count }
    }

    /// By how much the member's last echo took longer than its round trip.
    @_addressableSelf func delay(of member: Int) -> UInt64 { estimates[member].latest - self[member] }

    /// 0 until the member has echoed a status.
    package subscript(member: Int) -> UInt64 {
        @_addressableSelf get {
            let least = min(estimates[member].least, estimates[member].leastBefore)
            return least == .max ? 0 : least
        }
    }

    mutating func reset() {
        count = 0
        estimates = InlineArray(repeating: Estimate())
    }
}
