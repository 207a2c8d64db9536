// Bounds the time for which a backup of all shards holds writes back (PROTOCOL §8, backups). Pure: time is a value, in nanoseconds.
import TriremeCore

/// Whatever backups ask for, a pause ends at its limit, and writes then go on for at least half as long as they have waited.
/// Safety does not depend on a pause: it only lets the shards become quiet, which ``MomentErrand`` then proves.
package struct WritePause: Sendable {
    /// The longest pause. It leaves a waiting request half of the time after which it would be refused.
    package let limit: UInt64
    private var beganAt: UInt64 = 0
    /// Writes wait until then.
    package private(set) var endsAt: UInt64 = 0

    /// - Parameter refuseAfterNanoseconds: 0 where requests are never refused.
    package init(refuseAfterNanoseconds: UInt64) {
        limit = refuseAfterNanoseconds == 0 ? 1_000_000_000 : min(refuseAfterNanoseconds / 2, 3_000_000_000)
    }

    /// Begins or prolongs a pause, so that it ends after `nanoseconds`. With 0 it ends now.
    package mutating func hold(nanoseconds: UInt64, now: UInt64) {
        // After a step back of the clock, one thread may read an earlier time than another has.
        let now = max(now, beganAt)
        if now >= endsAt {
            guard nanoseconds > 0, now >= endsAt + (endsAt - beganAt) / 2 else { return }
            beganAt = now
        }
        endsAt = min(now + min(nanoseconds, limit), beganAt + limit)
    }
}

/// Asks a member to seal no batch for a moment. It travels as `catchUpPace`, and is shorter than a ``CatchUpPace``.
/// So an earlier release ignores it, and it needs no cluster version.
package struct PauseRequest: Equatable {
    /// The sender repeats its request far more often. If the sender dies, the pause ends after so long.
    package static var lease: PauseRequest { PauseRequest(milliseconds: 300) }
    package static var end: PauseRequest { PauseRequest(milliseconds: 0) }

    package let milliseconds: UInt32

    package func encode(into w: inout WireWriter) { w.put(milliseconds) }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> PauseRequest? {
        var r = WireReader(bytes)
        let request = PauseRequest(milliseconds: r.take())
        return r.isComplete ? request : nil
    }
}
