// A forgetful replica asks what binds it, and the others answer (PROTOCOL §9, readmission).

/// One question of a forgetful replica. It asks all others twice.
public struct Readmit: Equatable, Sendable {
    public enum Question: UInt8, Sendable {
        /// "Take no status of my earlier starts any more."
        case close = 0
        /// "All have closed them. What may depend on what I said?"
        case tell = 1
    }
    public var question: Question
    /// The start that asks.
    public var generation: Generation
    public var epoch: UInt32
    /// Raised whenever the asker begins anew.
    public var attempt: UInt32

    public init(_ question: Question, generation: Generation, epoch: UInt32, attempt: UInt32) {
        self.question = question
        self.generation = generation
        self.epoch = epoch
        self.attempt = attempt
    }
    public func encode(into w: inout WireWriter) {
        w.put(question.rawValue)
        w.put(generation.rawValue)
        w.put(epoch)
        w.put(attempt)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> Readmit? {
        var r = WireReader(bytes)
        let readmit = take(&r)
        return r.isComplete ? readmit : nil
    }
    static func take(_ r: inout WireReader) -> Readmit? {
        let question = Question(rawValue: r.take())
        let generation = Generation(rawValue: r.take())
        let epoch: UInt32 = r.take()
        let attempt: UInt32 = r.take()
        return question.map { Readmit($0, generation: generation, epoch: epoch, attempt: attempt) }
    }
}

/// The answer to a ``Readmit``.
public struct ReadmitAnswer: Sendable {
    /// Whose question it is: an answer that goes astray tells whoever gets it nothing.
    public var asker: ReplicaID
    public var asked: Readmit
    /// The start that answers.
    public var generation: Generation
    /// The answerer's own promise.
    public var promise: Ballot
    /// The highest slot that the answerer voted for, knows as decided, or heard the asker vote or vow for.
    public var slot: UInt64
    public var starts = LatestStarts()

    public init(asker: ReplicaID, asked: Readmit, generation: Generation, promise: Ballot, slot: UInt64) {
        self.asker = asker
        self.asked = asked
        self.generation = generation
        self.promise = promise
        self.slot = slot
    }
    public func encode(into w: inout WireWriter, members: Int) {
        let width = starts.width(atLeast: members)
        w.put(asker.rawValue)
        asked.encode(into: &w)
        w.put(generation.rawValue)
        w.put(promise)
        w.put(slot)
        starts.encode(into: &w, members: width)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer, members: Int) -> ReadmitAnswer? {
        var r = WireReader(bytes)
        let asker = r.takeReplica()
        guard let asked = Readmit.take(&r) else { return nil }
        var answer = ReadmitAnswer(
            asker: asker, asked: asked, generation: Generation(rawValue: r.take()),
            promise: r.takeBallot(), slot: r.take())
        answer.starts = .decode(&r, members: members)
        for seat in members..<Limits.members where r.hasMore { answer.starts[seat] = Generation(rawValue: r.take()) }
        return r.isComplete && answer.slot <= Limits.slotMaximum ? answer : nil
    }
}

extension Readmit {
    public mutating func walk(_ w: inout StateWalk) {
        w.visit(&question)
        w.visit(&generation)
        w.visit(&epoch)
        w.visit(&attempt)
    }
}
