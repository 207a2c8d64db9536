// How far a replica has seen each other member, in the form that outlasts its restart (PROTOCOL §9, copies).

/// The newest things that one member has reported as durable. If it returns with less, its directory is an old copy.
struct Sighting: Equatable, Sendable {
    /// The latest incarnation that has told any of this; zero: the member was never heard.
    private(set) var generation: Generation = .zero
    private var promise: Ballot = .none
    private var voteBallot: Ballot = .none
    private var voteSlot: UInt64 = 0
    /// The last register of a fast round.
    private var markBallot: Ballot = .none
    private var markSlot: UInt64 = 0
    private var mark: Mark = .none
    /// The lane in which the member has last stored a batch, and how far. A member may store batches and report no vote for them, as
    /// when a fast round decides before its next status. The superblock has no room for all lanes of all members.
    private(set) var lane: ReplicaID = ReplicaID(0)
    private var position: Position = .empty

    init() {}
    init(_ memory: @_addressable Memory, lane: ReplicaID) {
        (generation, promise) = (memory.generation, memory.promise)
        if case let durable = memory.durable[lane.index], !durable.isEmpty {
            (self.lane, position) = (lane, Position(durable.generation, durable.sequence, digest: 0))
        }
        if !memory.votes.isEmpty { (voteBallot, voteSlot) = (memory.votes.ballot, memory.votes.last) }
        guard let last = (0..<memory.marks.count).last(where: { !memory.marks.values[$0].isNone }) else { return }
        (markBallot, markSlot, mark) = (
            memory.marks.ballot, memory.marks.first + UInt64(last), memory.marks.values[last]
        )
    }

    var memory: Memory {
        var memory = Memory()
        (memory.generation, memory.promise, memory.durable[lane.index]) = (generation, promise, position)
        if voteSlot > 0 { memory.votes = VoteRun(ballot: voteBallot, first: voteSlot, last: voteSlot) }
        if markSlot > 0 {
            (memory.marks.ballot, memory.marks.first, memory.marks.count) = (markBallot, markSlot, 1)
            memory.marks.values[0] = mark
        }
        return memory
    }

    func encode(into w: inout WireWriter) {
        w.put(generation.rawValue)
        guard generation > .zero else { return }
        w.put(promise)
        w.put(voteBallot)
        w.put(voteSlot)
        w.put(markBallot)
        w.put(markSlot)
        w.put(mark.rawValue)
    }
    init(from r: inout WireReader) {
        generation = Generation(rawValue: r.take())
        guard generation > .zero else { return }
        (promise, voteBallot, voteSlot) = (r.takeBallot(), r.takeBallot(), r.take())
        (markBallot, markSlot, mark) = (r.takeBallot(), r.take(), Mark(rawValue: r.take()))
    }

    fileprivate func encodeLane(into w: inout WireWriter) {
        w.put(lane.rawValue)
        w.put(position.generation.rawValue)
        w.put(position.sequence)
    }
    fileprivate mutating func decodeLane(from r: inout WireReader) {
        (lane, position) = (r.takeReplica(), Position(Generation(rawValue: r.take()), r.take(), digest: 0))
    }
}

/// One for each member's number. Zero bytes decode as none at all.
public struct Sightings: Equatable, Sendable {
    var members: InlineArray<16, Sighting> = InlineArray(repeating: Sighting())

    public init() {}
    public init(from r: inout WireReader) {
        for i in 0..<Limits.members { members[i] = Sighting(from: &r) }
        for i in 0..<Limits.members { members[i].decodeLane(from: &r) }
    }
    public func encode(into w: inout WireWriter) {
        for i in 0..<Limits.members { members[i].encode(into: &w) }
        for i in 0..<Limits.members { members[i].encodeLane(into: &w) }
    }
    /// Whether some member was seen in another incarnation.
    public func hasOtherStarts(than other: Self) -> Bool {
        members.indices.contains { members[$0].generation != other.members[$0].generation }
    }
    public static func == (a: Self, b: Self) -> Bool { a.members.indices.allSatisfy { a.members[$0] == b.members[$0] } }
}
