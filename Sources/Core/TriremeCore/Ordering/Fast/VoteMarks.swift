// How a status tells the votes of a fast round: one by one, as hashes (PROTOCOL §4 vote, §7).

/// One slot's register in a fast ballot as its owner reports it: a vote in half 0 or 1 for the entry of this hash, or the vow not
/// to vote in half 0. Eight bytes: 62 of the hash, two that say which.
public struct Mark: BitwiseCopyable, Hashable, Sendable {
    public let rawValue: UInt64
    public init(rawValue: UInt64) { self.rawValue = rawValue }

    private enum Tag: UInt64 {
        case fast = 1
        case classic = 2
        case closed = 3
    }
    private init(_ tag: Tag, _ hash: UInt64) { rawValue = hash << 2 | tag.rawValue }

    /// Nothing was written.
    public static var none: Self { Self(rawValue: 0) }
    /// A vow not to vote in half 0.
    public static var closed: Self { Self(.closed, 0) }
    public static func vote(_ half: Half, for entry: @_addressable Entry) -> Self {
        Self(half == .fast ? .fast : .classic, entry.hash62)
    }
    public var isNone: Bool { rawValue == 0 }
    public var isClosed: Bool { rawValue & 3 == Tag.closed.rawValue }
    /// The half of the vote; nil where there is none.
    public var half: Half? {
        switch Tag(rawValue: rawValue & 3) {
        case .fast: .fast
        case .classic: .classic
        default: nil
        }
    }
    /// Whether this is a vote for `entry`, in whichever half.
    public func isFor(_ entry: @_addressable Entry) -> Bool { isFor(hash: entry.hash62) }
    func isFor(hash: UInt64) -> Bool { rawValue >> 2 == hash }
}

/// The registers of a run of slots in one fast ballot. A plain value; the last slots of the pipeline, oldest first.
public struct VoteMarks: Equatable, Sendable {
    /// Most slots that a status tells of: a whole pipeline.
    public static let most = Limits.undecidedSlots

    public var ballot = Ballot.none
    public var first: UInt64 = 1
    public var count = 0
    public var values = InlineArray<32, Mark>(repeating: .none)

    public init() {}
    public static var none: Self { Self() }
    /// As ``none``, in place: nobody reads ``values`` beyond ``count``.
    mutating func clear() {
        ballot = .none
        first = 1
        count = 0
    }

    /// The last slot of which they tell; 0: none.
    var last: UInt64 { count > 0 ? first + UInt64(count) - 1 : 0 }

    /// How many fit a status of `members`: fewer than a pipeline only from thirteen members on.
    public static func capacity(members: Int) -> Int {
        min(most, (Limits.controlBodyBytes - StatusMessage.byteCount(members: members) - headBytes) / 8)
    }
    private static let headBytes = Ballot.byteCount + 8

    /// The register of a slot in `ballot`; none where it is not told.
    public func mark(_ slot: UInt64, in ballot: Ballot) -> Mark {
        guard count > 0, ballot == self.ballot, slot >= first, slot - first < UInt64(count) else { return .none }
        return values[Int(slot - first)]
    }

    @_addressableSelf func encode(into w: inout WireWriter) {
        w.put(UInt8(count))
        guard count > 0 else { return }
        w.put(ballot)
        w.put(first)
        for i in 0..<count { w.put(values[i].rawValue) }
    }
    /// In place: most statuses tell of none, and whoever reads them asks for their number first.
    @inline(__always)
    static func decode(_ r: inout WireReader, into marks: UnsafeMutablePointer<VoteMarks>) {
        marks.pointee.clear()
        let count: UInt8 = r.take()
        guard count > 0 else { return }
        guard count <= most else { return r.fail() }
        marks.pointee.count = Int(count)
        marks.pointee.ballot = r.takeBallot()
        marks.pointee.first = r.take()
        for i in 0..<Int(count) { marks.pointee.values[i] = Mark(rawValue: r.take()) }
        if marks.pointee.ballot.kind != .fast || marks.pointee.first == 0 || marks.pointee.first > Limits.slotMaximum {
            r.fail()
        }
    }

    public static func == (a: Self, b: Self) -> Bool {
        guard a.count == b.count, a.ballot == b.ballot, a.first == b.first else { return false }
        return (0..<a.count).allSatisfy { a.values[$0] == b.values[$0] }
    }
}
