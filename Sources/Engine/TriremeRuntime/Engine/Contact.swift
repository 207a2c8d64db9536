// Which members this replica hears at present. Pure: time is a value, in nanoseconds.
import TriremeCore

enum Contact {
    /// After so long without a status a member counts as unreachable for what is decided now.
    static func silenceNanoseconds(_ core: borrowing ReplicaCore) -> UInt64 { 4 * core.timeouts.absence }

    static func hears(_ member: ReplicaID, _ core: borrowing ReplicaCore, now: UInt64) -> Bool {
        core.heardAt(member) > 0 && now - core.heardAt(member) <= silenceNanoseconds(core)
    }

    /// Whether members that may decide are heard.
    static func hearsQuorum(_ core: borrowing ReplicaCore, now: UInt64) -> Bool {
        var heard: MemberSet = MemberSet(only: core.configuration.me)
        for member in core.membership.others where hears(member, core, now: now) {
            // The members of an epoch that is over may all be gone.
            guard core.membership.isLatest else { return true }
            if !core.status(of: member).pointee.flags.contains(.observes) { heard.insert(member) }
        }
        return core.membership.isLatest && core.membership.quorums.isClassic(heard)
    }
}
