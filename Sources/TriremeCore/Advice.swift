// What operators are told in more than one place.

public enum Advice {
    /// Of a member that runs and may have forgotten what binds it (PROTOCOL §9): the end of a sentence.
    public static let forgottenMember =
        "they count again by themselves once the members that have forgotten nothing are a quorum"
    /// Of a member whose data directory cannot be used any more: the end of a sentence.
    public static let lostDirectory =
        "if its data cannot be brought back, empty the directory and start this member once with --join, never with --format: it would vote "
        + "again without knowing what it has promised"

    /// Why a replica ends whose place another machine has taken.
    public static func replaced(_ member: ReplicaID) -> String {
        "member \(member) was replaced: the other members refuse this data directory. Stop this replica for good; its place is for a machine "
            + "that starts with --join and an empty directory"
    }
}
