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
    /// The next status leaves at once, and asks the others to echo it (PROTOCOL §11).
    case wantsEchoes
    /// A read, a subscriber or a timer here waits for the decisions of other members' batches.
    case wantsVotes
    /// The engine or another thread has work that needs frequent turns, so this replica does not rest.
    case hasWork
    /// How long a member's disk takes.
    case disk(of: ReplicaID, nanoseconds: UInt64, isWriting: Bool)
    /// The other members whose links are too slow for the load. They count as slow members.
    case slowLinks(MemberSet)
    /// What this replica's batches get of a full link; 0 while none is full.
    case linkShare(bytesPerSecond: UInt64)
    /// The members whose states a majority has outvoted, or that have yet to show an equal one. None of them is promoted.
    case unfitStates(MemberSet)
    /// A simulation has set all wall clocks ahead to this time, and tells each replica the others' readings. That step is no gap.
    case skippedTime(wallClock: UInt64)
    /// Whether the operator has rejected this replica's state, so that it takes another member's snapshot.
    case rejectsState(Bool)
    /// Whether the state machine is taking an installed snapshot. Nothing is executed meanwhile.
    case restoresSnapshot(Bool)
    /// Whether this replica writes a snapshot of a large state. The others then wait with theirs.
    case writesLargeSnapshot(Bool)
    /// This replica lacks kept events that another member may still give.
    case copiesFeeds(Bool)
    /// Whether this replica has a snapshot that a joiner may begin with.
    case hasSnapshot(Bool)
    /// The operator lets this replica offer no later version of the state machine; `nil` ends that.
    case heldVersion(UInt16?)
    /// So many decided slots may follow the snapshot, where that is more than the entry history has room for.
    case historyReach(slots: UInt64)
    /// Whether a replica that may have forgotten a vote may ask to be readmitted.
    case mayAskForReadmission(Bool)

    /// A batch of this name exists somewhere: it will be asked for.
    case batchExists(ReplicaID, Generation, UInt64)
    /// Execution waits for batches of this generation.
    case executionAwaits(ReplicaID, Generation, through: UInt64)
    /// Execution lacks a batch of this decided slot.
    case lacksBatch(slot: UInt64)
    /// A decided batch has arrived, so the requests for batches get answers.
    case decidedBatchArrived
    /// Whether a stream brings the decided entries, so that the core requests none.
    case followsStream(Bool)
    /// Whether this replica is so far behind that the origins should send it no new batches.
    case skipsNewBatches(Bool)
    /// Whether the log has had no room for batches for a while.
    case logIsFull(Bool)
    /// A member that catches up needs the entries above this slot; `.max`: no member does.
    case keepsEntries(above: UInt64)
    /// Batches were executed. `isCalm` says that their senders are far from their limit.
    case executedBatches(isCalm: Bool)

    /// Batches of lower slots may have left this replica's log.
    case releasedSlots(below: UInt64)
    /// A batch was appended again. This replica has held it since its first record.
    case carriedBatch
    /// The disk has lost batches whose names and digests are known. `from` is the lowest of the generation, or nil when all are back.
    case lostBatches(ReplicaID, Generation, from: UInt64?)
    /// The start has found damage in the log. It is told after ``ReplicaCore/finishRecovery(generation:)``.
    case logIsDamaged
    /// Whether a start would read the log as that of a cluster's only member. No epoch with other members begins meanwhile.
    case logIsAlone(Bool)
    /// Another replica offers a snapshot of these versions, so they are in force.
    case offeredSnapshot(Versions)
    /// A replica with a new directory joins a history that exists, under this generation. The core has had no tick and no message yet.
    case joins(as: Generation)
}
