// Ballots and halves (PROTOCOL §2).

/// A numbered attempt at ordering, owned by one member; ordered by epoch, round, owner, and last by whatever else it says: an owner whose
/// number was not durable when it crashed may take it again, and whoever heard of both must know one from the other. (0, 0, 0) is below all
/// others and is nobody's.
public struct Ballot: Hashable, Comparable, Sendable, CustomStringConvertible {
    public enum Kind: UInt8, Sendable {
        case classic = 0
        case fast = 1
    }
    public var epoch: UInt32
    public var round: UInt32
    public var owner: ReplicaID
    public var kind: Kind
    /// Who decides in it, where its owner has announced that (PROTOCOL §14): a `Q2` among these, and no other. Empty: any `Q2`. Only a
    /// classic ballot announces.
    public var announced: MemberSet

    @inlinable public init(
        epoch: UInt32, round: UInt32, owner: ReplicaID, kind: Kind = .classic, announced: MemberSet = MemberSet()
    ) {
        self.epoch = epoch
        self.round = round
        self.owner = owner
        self.kind = kind
        self.announced = announced
    }
    /// Most bytes of a ballot in messages and records, and fewest: announced members take two.
    public static var byteCount: Int { 12 }
    static var leastByteCount: Int { 10 }
    /// Bytes of this one.
    public var byteCount: Int { announced.isEmpty ? Self.leastByteCount : Self.byteCount }
    @inlinable public static var none: Self { Self(epoch: 0, round: 0, owner: ReplicaID(0)) }
    @inlinable public var isNone: Bool { round == 0 }
    /// Epoch and round in one word: the order without the owner.
    @inlinable public var rank: UInt64 { UInt64(epoch) << 32 | UInt64(round) }
    @inlinable @inline(__always) public static func == (a: Self, b: Self) -> Bool {
        a.rank == b.rank && a.owner == b.owner && a.rest == b.rest
    }
    @inlinable public static func < (a: Self, b: Self) -> Bool {
        a.rank != b.rank ? a.rank < b.rank : a.owner != b.owner ? a.owner < b.owner : a.rest < b.rest
    }
    /// Kind and members announced, in one number.
    @inlinable var rest: UInt32 { UInt32(kind.rawValue) << 16 | UInt32(announced.bits) }
    public var description: String {
        guard !isNone else { return "none" }
        return
            "\(epoch > 1 ? "\(epoch)/" : "")\(round).\(owner)\(kind == .fast ? "f" : "")\(announced.isEmpty ? "" : " of \(announced)")"
    }
}

/// The two halves of a round: 0 is fast, 1 is classic; a classic round has only half 1.
public enum Half: UInt8, Comparable, Sendable {
    case fast = 0
    case classic = 1
    @inlinable public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
}
