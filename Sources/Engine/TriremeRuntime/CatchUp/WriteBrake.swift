// Spaces this replica's batches as donors ask, so that their logs last until a member has caught up, and holds them back for a backup of all shards
// (PROTOCOL §8). Pure: time is a value, in nanoseconds.
import TriremeCore

/// Commands that come meanwhile share the next batch. So small commands wait longer, and keep their rate.
package struct WriteBrake {
    /// A pace ends unless its donor repeats it within this time.
    private static var validNanoseconds: UInt64 { 7 * CatchUpPacer.periodNanoseconds / 2 }
    /// A turn that comes late may make up for so long.
    private static var burstNanoseconds: UInt64 { 4_000_000 }

    /// By the member that catches up.
    private var paces: InlineArray<16, (gap: UInt64, until: UInt64)> = InlineArray(repeating: (0, 0))
    private var sealedAt: UInt64 = 0
    private var gap: UInt64 = 0
    /// The members whose donors run out of log.
    package private(set) var pressed: MemberSet = MemberSet()
    /// Those of them for which this replica slows its writes.
    package private(set) var awaited: MemberSet = MemberSet()
    /// When the next batch may be sealed; 0 before the first pace or pause.
    package private(set) var opensAt: UInt64 = 0
    private(set) var pause: WritePause

    package init(refuseAfterNanoseconds: UInt64 = 0) {
        pause = WritePause(refuseAfterNanoseconds: refuseAfterNanoseconds)
    }

    package mutating func take(_ request: PauseRequest, now: UInt64) {
        pause.hold(nanoseconds: UInt64(request.milliseconds) * 1_000_000, now: now)
        expire(now: now)
    }

    package mutating func take(_ pace: CatchUpPace, now: UInt64) {
        paces[pace.member.index] = (pace.gapNanoseconds, now + Self.validNanoseconds)
        pressed.insert(pace.member)
        expire(now: now)
    }

    package mutating func expire(now: UInt64) {
        (gap, awaited) = (0, MemberSet())
        for member in pressed {
            if now >= paces[member.index].until {
                pressed.remove(member)
            } else if paces[member.index].gap > 0 {
                gap = max(gap, paces[member.index].gap)
                awaited.insert(member)
            }
        }
        opensAt = max(gap > 0 ? sealedAt + gap : 0, pause.endsAt)
    }

    package mutating func noteSealed(now: UInt64) {
        guard gap > 0 else { return }
        sealedAt = max(min(opensAt, now), now - min(now, Self.burstNanoseconds))
        opensAt = max(sealedAt + gap, pause.endsAt)
    }
}
