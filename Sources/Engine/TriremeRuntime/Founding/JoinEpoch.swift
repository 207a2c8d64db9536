// The epoch of a joining machine's generations (PROTOCOL §10, members). It must be above those of all machines that had its place before.
import TriremeCore

/// What the other members have said of a joining machine's predecessors, and of the time.
package struct JoinEpoch {
    /// Leaves room for machines that join later, whatever a clock says.
    private static let secondsMaximum: UInt64 = 0xF000_0000

    private var highestKnown: UInt32
    private var clocks: [Int: UInt64] = [:]
    private(set) var answered = MemberSet()

    /// - Parameter founding: the epoch of the cluster's file.
    package init(founding: UInt32) { highestKnown = founding }

    package mutating func note(known generation: Generation, by member: ReplicaID) {
        highestKnown = max(highestKnown, generation.epoch)
        answered.insert(member)
    }
    package mutating func note(wallClock: UInt64, of member: ReplicaID) { clocks[member.index] = wallClock / 1_000_000 }

    /// Above what the members know. The time in it keeps it apart from a predecessor that none of those who answered has heard.
    ///
    /// - Parameter wallClock: this machine's, in microseconds since 1970.
    package func epoch(wallClock: UInt64) -> UInt32 {
        let sorted = (clocks.values + [wallClock / 1_000_000]).sorted()
        let seconds = min(sorted[(sorted.count - 1) / 2], Self.secondsMaximum)
        let next = UInt64(highestKnown) + 1
        // A predecessor's clock was ahead, or this time is behind.
        return UInt32(clamping: next > seconds + 60 ? next + seconds % 4_096 : max(next, seconds))
    }
}
