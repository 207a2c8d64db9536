// How far a forgetful replica has come with taking part again (PROTOCOL §9, readmission).

public struct Readmission {
    public enum Step: UInt8, Sendable {
        /// Nothing was asked: this replica has forgotten nothing, or may not ask.
        case idle
        /// It asks the others to close its earlier starts.
        case closing
        /// All have; it asks what may depend on what those starts said.
        case asking
        /// It learns and executes what was decided. Where an epoch readmits it, it learns the others' incarnations.
        case catchingUp
        /// What it takes part in from now on is on the way to its log.
        case recording
        /// The log has it durably. The engine makes the superblock say that this replica is whole.
        case recorded
        /// It may take part again, and has not told the others so.
        case whole
        /// A status has told them. It opens a round in which its votes count.
        case opening
    }
    /// Whether this replica may ask; the engine decides it.
    public internal(set) var isAllowed = false
    public internal(set) var step = Step.idle
    var attempt: UInt32 = 0
    /// Who has answered the present question, this replica included.
    public internal(set) var answered = MemberSet()
    /// The starts that have closed this replica's earlier ones.
    var starts = InlineArray<16, Generation>(repeating: .zero)
    /// The highest promise and the highest slot in the answers.
    var promise = Ballot.none
    public internal(set) var slot: UInt64 = 0
    /// The record that has to be durable before this replica takes part.
    var index: LogIndex = 0
    var dueAt: UInt64 = 0
    /// When it next asks those who have answered already.
    var remindAt: UInt64 = 0
    /// A new epoch lets it take part, and not what the others have told it.
    var isByEpoch = false
    /// Who ordered before this replica opened its round: it gets the order back.
    var former: ReplicaID?

    mutating func begin(_ question: Step, _ me: ReplicaID) {
        step = question
        answered = MemberSet()
        answered.insert(me)
        dueAt = 0
    }
}

/// What a member has noted of another one's starts.
struct ClosedStarts {
    /// No status of an earlier start is taken.
    var before = Generation.zero
    /// The note's record.
    var index: LogIndex = 0
    /// Whether that start has asked this replica for it, and so wants to be readmitted.
    var isAsked = false
}

extension Readmission {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&isAllowed)
        w.visit(&step)
        w.visit(&attempt)
        w.visit(&answered)
        for member in 0..<w.members { w.visit(&starts[member]) }
        w.visit(&promise)
        w.visit(&slot)
        w.visit(index: &index)
        w.leaveOut(time: &dueAt)
        w.leaveOut(time: &remindAt)
        w.visit(&isByEpoch)
        w.visit(&former, or: ReplicaID(0)) { $0.visit(&$1) }
    }
}

extension ClosedStarts {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&before)
        w.visit(index: &index)
        w.leaveOut(&isAsked, as: false)
    }
}
