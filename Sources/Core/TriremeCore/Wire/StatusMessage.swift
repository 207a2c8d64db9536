// The status: everything that one replica tells all others about itself (PROTOCOL §3.3).

/// Number of a status: (generation of its sender, counter). Ordered; a later one replaces an earlier one.
public struct StatusNumber: BitwiseCopyable, Hashable, Comparable, Sendable {
    public var generation: Generation
    public var counter: UInt64
    public init(_ generation: Generation, _ counter: UInt64) {
        self.generation = generation
        self.counter = counter
    }
    public static var none: Self { Self(.zero, 0) }
    public static func < (a: Self, b: Self) -> Bool {
        a.generation != b.generation ? a.generation < b.generation : a.counter < b.counter
    }
}

/// An unbroken run of slots in each of which its reporter has a durable vote in half 1 of one ballot (PROTOCOL §4).
/// Empty when `last < first`.
public struct VoteRun: Equatable, Sendable {
    public var ballot: Ballot
    public var first: UInt64
    public var last: UInt64
    public init(ballot: Ballot, first: UInt64, last: UInt64) {
        self.ballot = ballot
        self.first = first
        self.last = last
    }
    public static var none: Self { Self(ballot: .none, first: 1, last: 0) }
    public var isEmpty: Bool { last < first }
    public func contains(_ slot: UInt64) -> Bool { first <= slot && slot <= last }
    /// Whether two runs that are not empty overlap or follow each other without a gap.
    public func touches(_ other: VoteRun) -> Bool {
        (first <= other.last || first - other.last == 1) && (other.first <= last || other.first - last == 1)
    }
    /// Takes up another run of the same member. Runs under one ballot are joined where they touch; otherwise the later one stays.
    @inline(__always)
    mutating func join(_ run: VoteRun) {
        guard !run.isEmpty else { return }
        if ballot == run.ballot, run.touches(self) {
            first = min(first, run.first)
            last = max(last, run.last)
        } else if ballot < run.ballot || (ballot == run.ballot && last < run.last) {
            self = run
        }
    }
}

/// Votes that a sequencer passes on: each of these members has told it of a durable vote in its ballot for each of these slots (PROTOCOL §4).
public struct PassedVotes: Equatable, Sendable {
    public var voters = MemberSet()
    /// So many slots, up to the sender's commit index.
    public var slots: UInt16 = 0
    /// The starts in which they told it, as one number.
    public var starts: UInt64 = 0
    public init() {}
}

/// One replica's account of itself. Cumulative: losing one costs nothing once a later one arrives.
public struct StatusMessage: Sendable {
    public struct Flags: OptionSet, Sendable {
        public let rawValue: UInt8
        @inlinable public init(rawValue: UInt8) { self.rawValue = rawValue }
        /// The sender waits for echoes of this status: answer at once.
        public static let wantsEcho = Flags(rawValue: 1)
        /// The sender suspects ``StatusMessage/suspected`` (which may be no ballot at all).
        public static let suspects = Flags(rawValue: 2)
        /// The sender neither votes nor promises: it is forgetful or an observer (PROTOCOL §9).
        public static let observes = Flags(rawValue: 4)
        /// Nobody has any more what the sender lacks (PROTOCOL §8).
        public static let stranded = Flags(rawValue: 8)
        /// The sender has lost what it had reported: it acts as an acceptor only once the others have readmitted it (PROTOCOL §9 ◆).
        public static let hasForgotten = Flags(rawValue: 16)
        /// Bits of the byte that are flags; the others have the level that the sender knows, less one.
        fileprivate static let bits: UInt8 = 5
    }
    public var number = StatusNumber.none
    public var epoch: UInt32 = 0
    /// The lanes that it tells of. The others are empty.
    public var width: Int = 0
    public var flags: Flags = []
    /// What the sender offers to speak and execute (PROTOCOL §10).
    public var knows = Versions.first
    public var promise = Ballot.none
    public var votes = VoteRun.none
    /// The highest slot ever voted for, in any ballot and half.
    public var highestVoted: UInt64 = 0
    public var commitIndex: UInt64 = 0
    /// The last slot that the sender executed whole: up to there it has had every batch.
    public var executedSlot: UInt64 = 0
    /// The lowest slot whose decided entry the sender can still give.
    public var oldestEntry: UInt64 = 0
    /// The highest sequence that the sender sent on its own lane, in its present generation.
    public var sentSequence: UInt64 = 0
    /// How many proposals had to wait for a batch since the sender started: the sequencer's optimism follows it.
    public var waitedForData: UInt32 = 0
    public var suspected = Ballot.none
    /// The ballot that the sender is sequencer of, or none.
    public var sequencing = Ballot.none
    /// First and last slot that it proposed in that ballot.
    public var firstProposed: UInt64 = 0
    public var lastProposed: UInt64 = 0
    /// In a fast ``sequencing``: from this slot on any replica may propose in half 0, `any`'s `from` (PROTOCOL §7). In an announced one: from
    /// this slot on no lower ballot can decide (§14). Otherwise 0.
    public var anyFrom: UInt64 = 0
    /// Smoothed time from a batch of the sender's own in its log to its decision, in microseconds, and how many were measured since
    /// it started: the sequencer chooses the kind of the next round by it (PROTOCOL §7).
    public var decideMicroseconds: UInt32 = 0
    public var decideSamples: UInt32 = 0
    public var received = InlineArray<16, Position>(repeating: .empty)
    public var durable = InlineArray<16, Position>(repeating: .empty)
    /// Per lane, the sequence up to which batches of the received position's generation were executed here and their
    /// buffers given back: what a window may count on.
    public var released = InlineArray<16, UInt64>(repeating: 0)
    /// Per member, the last status of its that the sender received. A counter of 0 confirms none: it only names the member's latest
    /// incarnation (PROTOCOL §9 ◆).
    public var echoes = InlineArray<16, StatusNumber>(repeating: .none)
    /// Durable votes and vows in the last fast ballot that the sender took part in.
    public var marks = VoteMarks.none
    /// Others' votes in ``sequencing``.
    public var passedVotes = PassedVotes()
    /// The sender's batches go along a ring: whoever gets one passes it on (PROTOCOL §3.10).
    public var usesRing = false
    /// This is the last status of its sender's incarnation.
    public var isLast = false
    /// The sender has no work, and its heartbeats may become rare (PROTOCOL §15, rest).
    public var isIdle: Bool = false
    /// The others then wait with their own (PROTOCOL §8).
    public var writesLargeSnapshot: Bool = false
    /// The sender still copies kept events (PROTOCOL §17).
    public var copiesFeeds: Bool = false
    /// A joiner may begin with the sender's snapshot (PROTOCOL §8).
    public var hasSnapshot: Bool = false
    /// The sender waits for the decisions of lone batches too (PROTOCOL §4).
    public var wantsVotes: Bool = false
    /// The sender is far behind, and needs its link for catching up (PROTOCOL §8).
    public var skipsNewBatches: Bool = false
    /// The sender's log has no room for batches. An earlier release ignores this.
    public var isLogFull: Bool = false

    public init() {}

    /// Most bytes of a status without marks.
    public static func byteCount(members: Int) -> Int { 130 + 4 * Ballot.byteCount + members * laneBytes }
    /// What a status says of one lane and its owner.
    private static var laneBytes: Int { 72 }

    /// - Parameter members: the founders. Further lanes come last.
    @_addressableSelf public func encode(into w: inout WireWriter, members: Int) {
        let lanes = max(members, width)
        let isPacked =
            lanes >= PackedStatus.leastMembers
            && encodePacked(into: &w, lanes: lanes)
        if !isPacked {
            var rest = w.rest()
            encodeBeforeMarks(into: &rest, members: members)
            w.resume(after: rest)
        }
        marks.encode(into: &w)
        w.put(knows.machine)
        let beyond = knows.level - min(knows.level, Versions.shortLevelMaximum)
        w.put(UInt8(usesRing ? 1 : 0) | (isLast ? 2 : 0) | beyond << 2)
        w.put(passedVotes.voters.bits)
        w.put(passedVotes.slots)
        w.put(passedVotes.starts)
        // Capabilities, one bit each. A sender that offers none leaves the byte out, unless lanes follow.
        if case let bits = capabilities, bits != 0 || width > members { w.put(bits) }
        for lane in members..<lanes where !isPacked { encode(lane: lane, into: &w) }
    }

    /// Writes nothing, and returns false, where numbers are so large that the packed form would not be shorter.
    @inline(never)
    @_addressableSelf private func encodePacked(into w: inout WireWriter, lanes: Int) -> Bool {
        var rest = w.rest()
        encodeHead(into: &rest, mark: PackedStatus.mark)
        guard PackedStatus.encode(self, lanes: lanes, into: &rest), rest.count <= 128 + lanes * Self.laneBytes else {
            return false
        }
        w.resume(after: rest)
        return true
    }

    @inline(__always)
    private var capabilities: UInt8 {
        func bit(_ isSet: Bool, _ value: UInt8) -> UInt8 { isSet ? value : 0 }
        return bit(knows.compresses, 1) | bit(isIdle, 2) | bit(writesLargeSnapshot, 4) | bit(copiesFeeds, 8)
            | bit(hasSnapshot, 16) | bit(wantsVotes, 32) | bit(skipsNewBatches, 64) | bit(isLogFull, 128)
    }

    @inline(__always)
    @_addressableSelf private func encodeHead(into w: inout WireWriter, mark: UInt64) {
        w.put(number.generation.rawValue)
        w.put(number.counter | mark)
        w.put(epoch)
        w.put(flags.rawValue | (min(knows.level, Versions.shortLevelMaximum) - 1) << Flags.bits)
    }

    @inline(__always)
    @_addressableSelf private func encodeBeforeMarks(into w: inout WireWriter, members: Int) {
        encodeHead(into: &w, mark: 0)
        w.put(promise)
        w.put(votes.ballot)
        w.put(votes.first)
        w.put(votes.last)
        w.put(highestVoted)
        w.put(commitIndex)
        w.put(executedSlot)
        w.put(oldestEntry)
        w.put(sentSequence)
        w.put(waitedForData)
        w.put(suspected)
        w.put(sequencing)
        w.put(firstProposed)
        w.put(lastProposed)
        w.put(anyFrom)
        w.put(decideMicroseconds)
        w.put(decideSamples)
        for lane in 0..<members { encode(lane: lane, into: &w) }
    }

    @inline(__always)
    @_addressableSelf private func encode(lane: Int, into w: inout WireWriter) {
        w.put(received[lane])
        w.put(durable[lane])
        w.put(released[lane])
        w.put(echoes[lane].generation.rawValue)
        w.put(echoes[lane].counter)
    }

    /// `nil` when the bytes are no status of a configuration of `members`.
    public static func decode(_ bytes: UnsafeRawBufferPointer, members: Int) -> StatusMessage? {
        var status = StatusMessage()
        return decode(bytes, members: members, into: &status) ? status : nil
    }

    /// Reads a status into `s`; whether the bytes were one of a configuration of `members`. In place, since a status is 1.3 KB:
    /// fields assigned to a value on the stack copied it once for each.
    public static func decode(
        _ bytes: UnsafeRawBufferPointer, members: Int, into s: UnsafeMutablePointer<StatusMessage>
    ) -> Bool {
        var r = WireReader(bytes)
        guard r.has(21) else { return false }
        s.pointee.number = StatusNumber(Generation(rawValue: r.next()), r.next())
        s.pointee.epoch = r.next()
        let flags: UInt8 = r.next()
        s.pointee.flags = Flags(rawValue: flags & (1 << Flags.bits - 1))
        s.pointee.knows = Versions(level: flags >> Flags.bits + 1, machine: 1)
        var width = members
        let isPacked = s.pointee.number.counter & PackedStatus.mark != 0
        if isPacked {
            s.pointee.number.counter ^= PackedStatus.mark
            // A copy, so that the long form's reader stays in registers.
            var packed = WireReader(bytes)
            packed.offset = r.offset
            width = PackedStatus.decode(&packed, members: members, into: s)
            r.offset = packed.offset
            if packed.failed { r.fail() }
        } else {
            decodeBeforeMarks(&r, members: members, into: s)
        }
        guard !r.failed else { return false }
        VoteMarks.decode(&r, into: s.pointer(to: \.marks)!)
        // Release 0.9.0 ends its status early until it has learnt the cluster version.
        if r.hasMore { s.pointee.knows.machine = max(1, r.take()) }
        let way: UInt8 = r.hasMore ? r.take() : 0
        s.pointee.usesRing = way & 1 != 0
        s.pointee.isLast = way & 2 != 0
        s.pointee.knows.level += way >> 2
        s.pointee.passedVotes = PassedVotes()
        if r.hasMore {
            s.pointee.passedVotes.voters = MemberSet(bits: r.take()).intersection(.first(Limits.members))
            s.pointee.passedVotes.slots = r.take()
            s.pointee.passedVotes.starts = r.take()
        }
        let capabilities: UInt8 = r.hasMore ? r.take() : 0
        s.pointee.knows.compresses = capabilities & 1 != 0
        s.pointee.isIdle = capabilities & 2 != 0
        s.pointee.writesLargeSnapshot = capabilities & 4 != 0
        s.pointee.copiesFeeds = capabilities & 8 != 0
        s.pointee.hasSnapshot = capabilities & 16 != 0
        s.pointee.wantsVotes = capabilities & 32 != 0
        s.pointee.skipsNewBatches = capabilities & 64 != 0
        s.pointee.isLogFull = capabilities & 128 != 0
        while !isPacked, r.hasMore, width < Limits.members, r.has(laneBytes) {
            decode(lane: width, &r, into: s)
            width += 1
        }
        // The memory still holds another status.
        for lane in width..<max(width, s.pointee.width) {
            (s.pointee.received[lane], s.pointee.durable[lane]) = (.empty, .empty)
            (s.pointee.released[lane], s.pointee.echoes[lane]) = (0, .none)
        }
        s.pointee.width = width
        return r.isComplete
    }

    @inline(__always)
    private static func decodeBeforeMarks(
        _ r: inout WireReader, members: Int, into s: UnsafeMutablePointer<StatusMessage>
    ) {
        s.pointee.promise = r.takeBallot()
        s.pointee.votes.ballot = r.takeBallot()
        guard r.has(60) else { return }
        s.pointee.votes.first = r.next()
        s.pointee.votes.last = r.next()
        s.pointee.highestVoted = r.next()
        s.pointee.commitIndex = r.next()
        s.pointee.executedSlot = r.next()
        s.pointee.oldestEntry = r.next()
        s.pointee.sentSequence = r.next()
        s.pointee.waitedForData = r.next()
        s.pointee.suspected = r.takeBallot()
        s.pointee.sequencing = r.takeBallot()
        guard r.has(32 + members * laneBytes) else { return }
        s.pointee.firstProposed = r.next()
        s.pointee.lastProposed = r.next()
        s.pointee.anyFrom = r.next()
        s.pointee.decideMicroseconds = r.next()
        s.pointee.decideSamples = r.next()
        for lane in 0..<members { decode(lane: lane, &r, into: s) }
    }

    @inline(__always)
    private static func decode(lane: Int, _ r: inout WireReader, into s: UnsafeMutablePointer<StatusMessage>) {
        s.pointee.received[lane] = r.nextPosition()
        s.pointee.durable[lane] = r.nextPosition()
        s.pointee.released[lane] = r.next()
        s.pointee.echoes[lane] = StatusNumber(Generation(rawValue: r.next()), r.next())
    }
}

/// Elements of a status's arrays, read where they lie: an array's subscript would have the whole status on the stack first.
extension UnsafePointer<StatusMessage> {
    @inline(__always)
    private func element<T: BitwiseCopyable>(_ offset: Int, _ index: Int) -> T {
        precondition(index >= 0 && index < 16)
        return UnsafeRawPointer(self).load(fromByteOffset: offset + index * MemoryLayout<T>.stride, as: T.self)
    }
    /// The highest contiguous position of a lane that the sender received.
    public func received(_ lane: Int) -> Position {
        element(MemoryLayout<StatusMessage>.offset(of: \.received)!, lane)
    }
    /// The highest contiguous position of a lane that the sender has on its disk.
    public func durable(_ lane: Int) -> Position { element(MemoryLayout<StatusMessage>.offset(of: \.durable)!, lane) }
    /// How far the sender has executed a lane, in the generation that it reports as received.
    public func released(_ lane: Int) -> UInt64 { element(MemoryLayout<StatusMessage>.offset(of: \.released)!, lane) }
    /// The last status of this member that the sender received.
    public func echo(of member: ReplicaID) -> StatusNumber {
        element(MemoryLayout<StatusMessage>.offset(of: \.echoes)!, member.index)
    }
    /// What the sender has written for a slot in a fast ballot.
    public func mark(_ slot: UInt64, in ballot: Ballot) -> Mark {
        let marks = pointer(to: \.marks)!
        let count = marks.pointer(to: \.count)!.pointee
        let first = marks.pointer(to: \.first)!.pointee
        guard slot >= first, slot - first < UInt64(count), marks.pointer(to: \.ballot)!.pointee == ballot else {
            return .none
        }
        let offset = MemoryLayout<StatusMessage>.offset(of: \.marks)! + MemoryLayout<VoteMarks>.offset(of: \.values)!
        return UnsafeRawPointer(self).load(
            fromByteOffset: offset + Int(slot - first) * MemoryLayout<Mark>.stride, as: Mark.self)
    }
}
