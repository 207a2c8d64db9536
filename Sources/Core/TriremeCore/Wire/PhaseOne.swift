// Messages of phase 1: prepare, promise, reject, and the hand-over that starts one (PROTOCOL §4).

/// A candidate asks for promises and for votes from slot `from` on.
public struct Prepare: Equatable, Sendable {
    public var ballot: Ballot
    public var from: UInt64
    /// The candidate's incarnation. A prepare below ``Versions/incarnationLevel`` does not carry it, and reads as zero.
    public var start: Generation
    public init(ballot: Ballot, from: UInt64, start: Generation = .zero) {
        self.ballot = ballot
        self.from = from
        self.start = start
    }
    public func encode(into w: inout WireWriter) {
        w.put(ballot)
        w.put(from)
        w.put(start.rawValue)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> Prepare? {
        var r = WireReader(bytes)
        var prepare = Prepare(ballot: r.takeBallot(), from: r.take())
        if r.hasMore { prepare.start = Generation(rawValue: r.take()) }
        return r.isComplete && !prepare.ballot.isNone && prepare.from > 0 ? prepare : nil
    }
}

/// One vote as a promise reports it.
public struct ReportedVote: Equatable, Sendable {
    public var slot: UInt64
    public var ballot: Ballot
    public var half: Half
    public var entry: Entry
    public init(slot: UInt64, ballot: Ballot, half: Half, entry: Entry) {
        self.slot = slot
        self.ballot = ballot
        self.half = half
        self.entry = entry
    }
    public func encode(into w: inout WireWriter, members: Int) {
        w.put(slot)
        w.put(ballot)
        w.put(half.rawValue)
        w.put(entry, members: members)
    }
    public static func decode(_ r: inout WireReader, members: Int) -> ReportedVote? {
        let slot: UInt64 = r.take()
        let ballot = r.takeBallot()
        let half = Half(rawValue: r.take())
        let entry = r.takeEntry(members: members)
        guard !r.failed, let half, !ballot.isNone else { return nil }
        return ReportedVote(slot: slot, ballot: ballot, half: half, entry: entry)
    }
}

/// One datagram of an answer to a prepare, followed by its votes. The answer counts when all `parts` have arrived
/// (PROTOCOL §4).
public struct PromiseHeader: Equatable, Sendable {
    public var ballot: Ballot
    /// The prepare's `from`: an answer to another attempt is not mixed in.
    public var from: UInt64
    public var commitIndex: UInt64
    public var part: UInt8
    public var parts: UInt8
    public var votes: UInt8
    /// What the acceptor knows of who may have decided in lower ballots (PROTOCOL §14).
    public var outstanding: Outstanding

    public static let byteCount = Ballot.byteCount + 8 + 8 + 3 + Outstanding.byteCount
    /// Most parts of one answer. An acceptor that starts again may have ``Limits/votesAheadSlots`` votes above what it knew to
    /// be decided, and half a voting window of those that it had not noted yet: 640, three to a datagram at fifteen members.
    public static let maximumParts = 255
    /// Votes that fit into one datagram.
    public static func votesPerPart(entryBytes: Int) -> Int {
        (Limits.controlBodyBytes - byteCount - PromiseStarts.byteCount)
            / (8 + Ballot.byteCount + 1 + entryBytes)
    }
    public init(
        ballot: Ballot, from: UInt64, commitIndex: UInt64, part: UInt8, parts: UInt8, votes: UInt8,
        outstanding: Outstanding = Outstanding()
    ) {
        self.ballot = ballot
        self.from = from
        self.commitIndex = commitIndex
        self.part = part
        self.parts = parts
        self.votes = votes
        self.outstanding = outstanding
    }
    public func encode(into w: inout WireWriter) {
        w.put(ballot)
        w.put(from)
        w.put(commitIndex)
        w.put(part)
        w.put(parts)
        w.put(votes)
        w.put(outstanding)
    }
    public static func decode(_ r: inout WireReader) -> PromiseHeader? {
        let header = PromiseHeader(
            ballot: r.takeBallot(), from: r.take(), commitIndex: r.take(), part: r.take(),
            parts: r.take(), votes: r.take(), outstanding: r.takeOutstanding())
        guard !r.failed, !header.ballot.isNone, header.part < header.parts, header.commitIndex <= Limits.slotMaximum
        else {
            return nil
        }
        return header
    }
}

/// Ends each datagram of a promise. Release 0.9.0 leaves it out until it has learnt the cluster version, and both fields then read as zero.
public struct PromiseStarts: Equatable, Sendable {
    /// The incarnation that promises.
    public var acceptor: Generation
    /// The latest incarnation of the ballot's owner that the acceptor knows of. A process and its successor may take equal ballots.
    public var candidate: Generation

    static var byteCount: Int { 16 }
    public init(acceptor: Generation, candidate: Generation) {
        self.acceptor = acceptor
        self.candidate = candidate
    }
    public func encode(into w: inout WireWriter) {
        w.put(acceptor.rawValue)
        w.put(candidate.rawValue)
    }
    public static func decode(_ r: inout WireReader) -> PromiseStarts {
        guard r.hasMore else { return PromiseStarts(acceptor: .zero, candidate: .zero) }
        return PromiseStarts(acceptor: Generation(rawValue: r.take()), candidate: Generation(rawValue: r.take()))
    }
}

/// A negative answer, so that nobody waits for a timeout.
public struct Reject: Equatable, Sendable {
    public var ballot: Ballot
    public var promise: Ballot
    public init(ballot: Ballot, promise: Ballot) {
        self.ballot = ballot
        self.promise = promise
    }
    public func encode(into w: inout WireWriter) {
        w.put(ballot)
        w.put(promise)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> Reject? {
        var r = WireReader(bytes)
        let reject = Reject(ballot: r.takeBallot(), promise: r.takeBallot())
        return r.isComplete ? reject : nil
    }
}

/// A sequencer that lets go names its successor, who prepares at once.
public struct HandOver: Equatable, Sendable {
    public var ballot: Ballot
    public var successor: ReplicaID
    public init(ballot: Ballot, successor: ReplicaID) {
        self.ballot = ballot
        self.successor = successor
    }
    public func encode(into w: inout WireWriter) {
        w.put(ballot)
        w.put(successor.rawValue)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> HandOver? {
        var r = WireReader(bytes)
        let handOver = HandOver(ballot: r.takeBallot(), successor: r.takeReplica())
        return r.isComplete && !handOver.ballot.isNone ? handOver : nil
    }
}
