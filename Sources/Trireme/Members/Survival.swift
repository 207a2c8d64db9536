// What a cluster still survives, given who is heard at present. Pure.
import TriremeCore

package enum Survival {
    /// Whether these members elect a sequencer and decide.
    package static func goesOn(_ quorums: Quorums, _ members: MemberSet) -> Bool {
        quorums.isClassic(members) && quorums.isPhase1(members)
    }

    /// - Parameters:
    ///   - heard: members that answer, and whose votes count.
    ///   - announced: how many members each round names; 0: none.
    package static func sentence(_ quorums: Quorums, heard: MemberSet, announced: Int = 0) -> String {
        let silent = quorums.members - heard.count
        let missing =
            silent == 0 ? "" : "\(silent) of \(quorums.members) replicas \(silent == 1 ? "is" : "are") missing. "
        guard quorums.isClassic(heard) else { return missing + "Nothing can be decided until more of them are back." }
        guard announced == 0 else {
            return missing + "The sequencer names who decides; trireme quorums tells which failures that survives."
        }
        func goesOn(_ set: MemberSet) -> Bool { Self.goesOn(quorums, set) }
        guard goesOn(heard) else {
            return missing + "Commands are decided, but if the sequencer fails no other can be elected."
        }
        // The largest set of those heard that could not go on, and one failure less than leaves it.
        var largest = -1
        var rest = heard.bits
        while true {
            if !goesOn(MemberSet(bits: rest)) { largest = max(largest, rest.nonzeroBitCount) }
            guard rest > 0 else { break }
            rest = (rest - 1) & heard.bits
        }
        let more = heard.count - largest - 1
        switch more {
        case 0: return missing + "No further replica may fail."
        case 1: return missing + "Any one replica may fail, and the others go on."
        default: return missing + "Any \(more) replicas may fail, and the others go on."
        }
    }
}
