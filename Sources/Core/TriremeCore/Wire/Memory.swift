// A start asks the others what they remember of it, and they answer (PROTOCOL §9).

/// "I have started as this generation; what did I tell you before?" Whoever answers takes no earlier status of the sender any
/// more.
public struct Recall: Equatable, Sendable {
    public var generation: Generation
    public var epoch: UInt32
    public init(generation: Generation, epoch: UInt32) {
        self.generation = generation
        self.epoch = epoch
    }
    public func encode(into w: inout WireWriter) {
        w.put(generation.rawValue)
        w.put(epoch)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> Recall? {
        var r = WireReader(bytes)
        let recall = Recall(generation: Generation(rawValue: r.take()), epoch: r.take())
        return r.isComplete ? recall : nil
    }
}

/// The answer: everything durable that the asker's earlier starts reported to the sender, joined.
public struct Memory: Sendable {
    /// Who asked: an answer that goes astray tells whoever gets it nothing (PROTOCOL §9 ◆).
    public var asker = ReplicaID(0)
    /// The generation that asked, and the epoch of the answer.
    public var asked = Generation.zero
    public var epoch: UInt32 = 0
    /// The highest generation of the asker that the sender knows of, be it from a status or a batch.
    public var generation = Generation.zero
    public var promise = Ballot.none
    public var votes = VoteRun.none
    /// Votes and vows of the last fast ballot that it told of.
    public var marks = VoteMarks.none
    /// An earlier start told that it had lost what was reported before: a disk may forget that, too.
    public var hasForgotten = false
    public var durable = InlineArray<16, Position>(repeating: .empty)
    /// What the sender itself has promised, durably.
    public var sendersPromise = Ballot.none
    public var starts = LatestStarts()

    public init() {}
    /// The latest incarnation that told any of this. The asker's place in ``starts`` has it.
    var toldBy: Generation { namesTeller ? starts[asker.index] : generation }
    /// An earlier release has the asking incarnation there, or nothing.
    var namesTeller: Bool { starts[asker.index] > .zero && starts[asker.index] < asked }

    /// Adds what a status reported.
    mutating func join(_ status: @_addressable StatusMessage, members: Int) {
        generation = max(generation, status.number.generation)
        promise = max(promise, status.promise)
        if status.marks.count > 0, marks.ballot <= status.marks.ballot { marks = status.marks }
        for lane in 0..<members { durable[lane] = max(durable[lane], status.durable[lane]) }
    }
    /// Drops what a member that began again in `epoch` no longer has to know: all but its promises and votes from that epoch on.
    mutating func keepOnly(from epoch: UInt32) {
        if promise.epoch < epoch { promise = .none }
        if votes.ballot.epoch < epoch { votes = .none }
        if marks.ballot.epoch < epoch { marks.clear() }
        // An answer that names the incarnation is judged by that ◆: its sender has dropped the votes.
        if !namesTeller { hasForgotten = false }
        durable = InlineArray(repeating: .empty)
    }
    /// - Parameter members: the founders. Further lanes come last.
    public func encode(into w: inout WireWriter, members: Int) {
        let held = (members..<Limits.members).last { !durable[$0].isEmpty }.map { $0 + 1 } ?? members
        let width = starts.width(atLeast: held)
        w.put(asker.rawValue)
        w.put(asked.rawValue)
        w.put(epoch)
        w.put(generation.rawValue)
        w.put(promise)
        w.put(votes.ballot)
        w.put(votes.first)
        w.put(votes.last)
        w.put(sendersPromise)
        w.put(UInt8(hasForgotten ? 1 : 0))
        for lane in 0..<members { w.put(durable[lane]) }
        marks.encode(into: &w)
        starts.encode(into: &w, members: members)
        for lane in members..<width {
            w.put(durable[lane])
            w.put(starts[lane].rawValue)
        }
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer, members: Int) -> Memory? {
        var r = WireReader(bytes)
        var memory = Memory()
        memory.asker = r.takeReplica()
        memory.asked = Generation(rawValue: r.take())
        memory.epoch = r.take()
        memory.generation = Generation(rawValue: r.take())
        memory.promise = r.takeBallot()
        memory.votes = VoteRun(ballot: r.takeBallot(), first: r.take(), last: r.take())
        memory.sendersPromise = r.takeBallot()
        memory.hasForgotten = r.take(UInt8.self) != 0
        for lane in 0..<members { memory.durable[lane] = r.takePosition() }
        VoteMarks.decode(&r, into: &memory.marks)
        memory.starts = .decode(&r, members: members)
        for lane in members..<Limits.members where r.hasMore {
            memory.durable[lane] = r.takePosition()
            memory.starts[lane] = Generation(rawValue: r.take())
        }
        return r.isComplete ? memory : nil
    }
}
