// What a cluster still survives, given who is heard at present. Pure.
import TriremeCore

package enum Survival {
    /// Whether these members elect a sequencer and decide, and one of them has a state.
    package static func goesOn(_ quorums: Quorums, _ members: MemberSet, witnesses: MemberSet = MemberSet()) -> Bool {
        quorums.isClassic(members) && quorums.isPhase1(members)
            && !members.intersection(quorums.seats).isSubset(of: witnesses)
    }

    /// How many of those heard may fail, whichever they are; -1 where they do not go on as they are.
    package static func failures(_ quorums: Quorums, heard: MemberSet, witnesses: MemberSet = MemberSet()) -> Int {
        let heard = heard.intersection(quorums.seats)
        // The largest set of those heard that could not go on, and one failure less than leaves it.
        var largest = 0
        var rest = heard.bits
        while rest > 0 {
            if !goesOn(quorums, MemberSet(bits: rest), witnesses: witnesses) {
                largest = max(largest, rest.nonzeroBitCount)
            }
            rest = (rest - 1) & heard.bits
        }
        return heard.count - largest - 1
    }

    /// - Parameters:
    ///   - heard: members that answer, and whose votes count.
    ///   - announced: how many members each round names; 0: none.
    package static func sentence(
        _ quorums: Quorums, heard: MemberSet, witnesses: MemberSet = MemberSet(), announced: Int = 0
    ) -> String {
        let heard = heard.intersection(quorums.seats)
        let silent = quorums.members - heard.count
        let missing =
            silent == 0 ? "" : "\(silent) of \(quorums.members) replicas \(silent == 1 ? "is" : "are") missing. "
        guard quorums.isClassic(heard) else { return missing + "Nothing can be decided until more of them are back." }
        guard !heard.isSubset(of: witnesses) else { return missing + "Only witnesses vote, and they have no state." }
        guard announced == 0 else {
            return missing + "The sequencer names who decides; trireme quorums tells which failures that survives."
        }
        switch failures(quorums, heard: heard, witnesses: witnesses) {
        case ..<0: return missing + "Commands are decided, but if the sequencer fails no other can be elected."
        case 0: return missing + "No further replica may fail."
        case 1: return missing + "Any one replica may fail, and the others go on."
        case let more: return missing + "Any \(more) replicas may fail, and the others go on."
        }
    }
}
