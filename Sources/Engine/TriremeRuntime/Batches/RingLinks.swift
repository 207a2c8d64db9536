// Which links of the ring are broken one way (PROTOCOL §3.10). Pure: time is a value, in nanoseconds.
import TriremeCore

/// A status echoes the last status that its sender got from each member. If an echo stalls while others hear that member,
/// the link from that member is broken. The echoes stream at any distance, so the round trip does not matter.
struct RingLinks {
    /// By listener, then by speaker; a member's own place has the number of its status.
    private var counters = [UInt64](repeating: 0, count: Limits.members * Limits.members)
    private var unheard = InlineArray<16, MemberSet>(repeating: MemberSet())
    private var heard = InlineArray<16, MemberSet>(repeating: MemberSet())
    /// Each member's latest status that anybody had heard at the last review.
    private var spoken: InlineArray<16, StatusNumber> = InlineArray(repeating: .none)
    private var dueAt: UInt64 = 0

    func isBroken(from speaker: ReplicaID, to listener: ReplicaID) -> Bool { unheard[listener.index].contains(speaker) }

    /// A link of which nothing is known is neither broken nor whole.
    func isWhole(from speaker: ReplicaID, to listener: ReplicaID) -> Bool { heard[listener.index].contains(speaker) }

    /// - Parameter interval: several heartbeats.
    mutating func review(_ core: borrowing ReplicaCore, every interval: UInt64, now: UInt64) {
        guard now >= dueAt else { return }
        dueAt = now + interval
        let before = spoken
        for listener in core.membership.others {
            let status = core.status(of: listener)
            spoken[listener.index] = max(spoken[listener.index], status.pointee.number)
            let row = listener.index * Limits.members
            guard counters[row + listener.index] != status.pointee.number.counter else { continue }
            counters[row + listener.index] = status.pointee.number.counter
            (heard[listener.index], unheard[listener.index]) = (MemberSet(), MemberSet())
            for speaker in core.membership.all where speaker != listener {
                let echo = status.echo(of: speaker)
                // A member that may not vote confirms nothing.
                let isMute = echo.counter == 0 && (echo.generation > .zero || status.pointee.flags.contains(.observes))
                guard !isMute else { continue }
                spoken[speaker.index] = max(spoken[speaker.index], echo)
                if counters[row + speaker.index] != echo.counter {
                    heard[listener.index].insert(speaker)
                } else if echo < before[speaker.index] {
                    unheard[listener.index].insert(speaker)
                }
                counters[row + speaker.index] = echo.counter
            }
        }
    }
}
