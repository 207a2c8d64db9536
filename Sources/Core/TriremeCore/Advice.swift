// What operators are told in more than one place.

public enum Advice {
    /// Of a member that runs and may have forgotten what binds it (PROTOCOL §9): the end of a sentence.
    public static let forgottenMember: Sentence =
        "they count again by themselves once the members that have forgotten nothing are a quorum; if too few of those are left for good, \(rescue)"
    /// The way out where too few members have their votes: the end of a sentence. A stale backup lacks the commands that its member has
    /// voted for without learning the decision, and clients may have had their replies.
    public static let rescue: Sentence =
        "save the data of a member that has lost nothing, and restore it as a new cluster: on disk, stop that member and \(.run) \(.recover); "
        + "in memory, keep it running and \(.run) \(.staleBackup)"
    /// The way out where the others still decide, but cannot readmit a member: the end of a sentence.
    public static let staleBackup: Sentence =
        "stop the clients, \(.run) \(.staleBackup) at a member that has lost nothing, and restore it as a new cluster"
    /// Follows any advice to give up a directory that still works: whole sentences.
    public static let beforeEmptying: Sentence =
        "If this member alone is a quorum, as with two voters, the others could not readmit it: first \(.run) \(.memberQuorums). "
        + "If it is the only member, back up and restore instead"
    /// Of a member whose data directory cannot be used any more: the end of a sentence.
    public static let lostDirectory: Sentence =
        "if its data cannot be brought back, empty the directory and start this member with \(.join). "
        + "Keep a copy of what is left until its votes count again, since that needs the other "
        + "members' data. If no other member has the data, restore a backup instead"

    /// Why a replica ends whose seat is vacant.
    public static func removed(_ member: ReplicaID) -> Sentence {
        let sentence: Sentence =
            "member \(member) was removed from the cluster: stop this replica for good. To bring this machine back, \(.run) \(.memberAdd), "
            + "and start it with \(.join) and an empty directory"
        return sentence.because(.memberRemoved)
    }
    /// Why a replica ends that was started as a witness and is none, or the reverse.
    package static func otherKind(_ member: ReplicaID, isWitness: Bool) -> Sentence {
        let sentence: Sentence =
            "member \(member) was started \(isWitness ? "as a witness" : "with a state machine"), and the cluster has it "
            + "\(isWitness ? "with a state machine" : "as a witness"): start it with the \(.clusterFile) that \(.memberFilePrints)"
        return sentence.because(.otherKind)
    }
    /// Why a replica ends whose cluster file lists the present members as the founders.
    static func otherFounders(_ founders: Int, found: Int) -> Sentence {
        "the cluster was founded with \(founders) member\(founders == 1 ? "" : "s"), and this replica's \(.clusterFile) says \(found): empty its "
            + "directory, and start it with \(.join) and the \(.clusterFile) that \(.memberFilePrints)"
    }
    /// Why a cluster's only voter ends whose log lacks a change of the members.
    public static let outgrown: Sentence = oldCopy.because(.outgrown)
    private static let oldCopy: Sentence =
        "the cluster has changed its members, and this data directory does not know that, so it is an old copy or was formatted again: move "
        + "it aside, and start with \(.join), an empty directory, and the \(.clusterFile) that \(.memberFilePrints) at another member"
    /// Why a replica ends whose place another machine has taken.
    public static func replaced(_ member: ReplicaID) -> Sentence {
        let sentence: Sentence =
            "member \(member) was replaced: the other members refuse this data directory. Stop this replica for good; its place is for a machine "
            + "that starts with \(.join) and an empty directory"
        return sentence.because(.memberReplaced)
    }
}
