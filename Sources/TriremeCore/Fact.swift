// What the core is told about its surroundings. Unlike an ``Event``, a fact has no effects: the next step acts on it.

public enum Fact {
    /// Whether the log has room for votes, promises and notes. An acceptor may always wait (PROTOCOL §12).
    case logHasRoom(Bool)
    /// How far apart votes, positions and new cuts are kept while links are full, in nanoseconds: batches need the room.
    case fullLinkWait(UInt64)
    /// The highest sequence sent on this replica's own lane.
    case sent(sequence: UInt64)
    /// Whether own batches go along a ring.
    case usesRing(Bool)
    /// Whether others are told of their executed batches only up to a limit, which slows them down. The limit begins at what is executed.
    case limitsRelease(Bool)
    /// One lane's limit.
    case releaseLimit(lane: Int, Position)
    /// How long a member's disk takes.
    case disk(of: ReplicaID, nanoseconds: UInt64, isWriting: Bool)
    /// Whether the operator has rejected this replica's state, so that it takes another member's snapshot.
    case rejectsState(Bool)
    /// Whether a replica that may have forgotten a vote may ask to be readmitted.
    case mayAskForReadmission(Bool)
}
