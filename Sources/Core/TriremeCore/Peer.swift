// What one replica knows of another member, and which of that member's incarnations speaks for it (PROTOCOL §9, incarnations).

struct Peer {
    var status = StatusMessage()
    /// The votes of its latest incarnation: the union of the runs that it reported under one ballot (PROTOCOL §3.3).
    var votes = VoteRun.none
    var heardAt: UInt64 = 0
    /// When it last told of a later status of this replica than before: it hears this one.
    var hearsAt: UInt64 = 0
    /// When it last echoed a status that this replica sent since it began to suspect, if it did.
    var echoedSuspicionAt: UInt64?
    /// What its earlier incarnations reported as durable. A later one that has less has lost data (PROTOCOL §9).
    var memory = Memory()
    /// The lane whose durable position it has raised last. Its ``Sighting`` has that position.
    var movedLane: ReplicaID = ReplicaID(0)
    /// Its latest incarnation that this replica knows of, from the member itself or from another one. Earlier ones are refused.
    private(set) var startedAs = Generation.zero
    /// The incarnation that has answered this replica's start, where its answer names one.
    var answeredAs = Generation.zero
    /// Its last incarnation that told of a loss, and the last one that this replica knows to be readmitted or named by an epoch.
    private(set) var lostAs = Generation.zero
    var readmittedAs = Generation.zero
    /// What the log notes of its earlier starts, and the highest slot for which it was heard to vote or vow, for its readmission.
    var closed = ClosedStarts()
    var heardVoting: UInt64 = 0
    /// Since when it has waited to take part again, though it holds what is decided.
    var waitsSince: UInt64?

    /// Whether ``status`` comes from its latest incarnation.
    var isStatusCurrent: Bool { status.number.generation == startedAs }

    /// What this replica's status says of the member: the number of its last status, or else its latest incarnation alone ◆.
    ///
    /// - Parameter isWhole: whether this replica may confirm that it hears the member.
    func echo(isWhole: Bool) -> StatusNumber {
        isWhole && isStatusCurrent ? status.number : StatusNumber(startedAs, 0)
    }

    /// The member has an incarnation `start`. The votes of earlier ones stop counting, since it may have lost them ◆.
    /// An incarnation that still has them reports them again.
    @inline(__always)
    mutating func learn(start: Generation, members: Int) {
        if start > startedAs { supersede(by: start, members: members) }
    }
    /// Its latest incarnation tells of a loss. That alone exposes a later one which denies it, and after a readmission nothing that earlier
    /// ones said binds it any more. So that is dropped now: this replica may miss the readmission.
    mutating func noteLoss() {
        guard lostAs < startedAs else { return }
        (lostAs, memory) = (startedAs, Memory())
        memory.generation = startedAs
    }

    /// A status names the incarnation that was readmitted last. This replica may have missed even the loss.
    mutating func noteReadmission(of start: Generation) {
        guard start > .zero else { return }
        readmittedAs = max(readmittedAs, start)
        guard memory.generation > .zero, memory.generation < start else { return }
        memory = Memory()
    }

    /// The member has left. Its incarnations stay closed.
    mutating func vacate() {
        let (start, closed) = (startedAs, closed)
        self = Peer()
        (startedAs, self.closed) = (start, closed)
    }
    /// What all its incarnations have reported as durable, the latest one too.
    func told(members: Int) -> Memory {
        var told = memory
        if isStatusCurrent { told.join(status, members: members) }
        if !votes.isEmpty { told.generation = max(told.generation, startedAs) }
        told.votes.join(votes)
        return told
    }
    @inline(never)
    private mutating func supersede(by start: Generation, members: Int) {
        memory = told(members: members)
        votes = .none
        status.votes = .none
        status.marks.clear()
        startedAs = start
    }
}

extension Peer {
    mutating func walk(_ w: inout StateWalk) {
        status.walk(&w)
        w.visit(&votes)
        w.leaveOut(time: &heardAt)
        w.leaveOut(time: &hearsAt)
        w.leaveOut(time: &echoedSuspicionAt)
        memory.walk(&w)
        w.leaveOut(&movedLane, as: ReplicaID(0))
        w.visit(&startedAs)
        w.visit(&answeredAs)
        w.visit(&lostAs)
        w.visit(&readmittedAs)
        closed.walk(&w)
        w.visit(&heardVoting)
        w.leaveOut(time: &waitsSince)
    }
}
