// Which members are slow for good, and not only now and then (PROTOCOL §15). Pure: time is a value, in nanoseconds.

/// Adds up the time in which a member is late, or its disk is far slower than the others'. Time in which it is neither takes a quarter as
/// much off. So a member that is late for more than a fifth of the time becomes slow, and a single pause is forgotten.
package struct SlowMembers {
    package private(set) var members = MemberSet()
    private var scores = InlineArray<16, UInt64>(repeating: 0)
    private let threshold: UInt64

    package init(_ timing: Timing) { threshold = 4 * timing.suspicionNanoseconds }

    /// Accounts for `nanoseconds` in which `lagging` were late.
    package mutating func note(lagging: MemberSet, for nanoseconds: UInt64) {
        for index in 0..<Limits.members {
            let member = ReplicaID(index)
            if lagging.contains(member) {
                scores[index] = min(scores[index] + nanoseconds, 3 * threshold)
                if scores[index] >= threshold { members.insert(member) }
            } else {
                scores[index] -= min(scores[index], nanoseconds / 4)
                if scores[index] == 0 { members.remove(member) }
            }
        }
    }

    package mutating func forget(_ member: ReplicaID) {
        scores[member.index] = 0
        members.remove(member)
    }
}
