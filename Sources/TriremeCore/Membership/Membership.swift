// Who the members of a cluster are: what an entry of the order says from its slot on (PROTOCOL §10, members).

/// What is known of one member.
public struct Seat: BitwiseCopyable, Hashable, Sendable {
    /// The lowest start that speaks for the member. Earlier ones, and machines that had its number before, are refused ◆.
    public var since = Generation.zero
    /// The IPv4 address at which the others reach it; 0: the one in the cluster's file.
    public var address: UInt32 = 0
    public init(since: Generation = .zero, address: UInt32 = 0) {
        self.since = since
        self.address = address
    }
}

/// All members of one epoch. ``ActiveMembership`` has their set and their quorums.
public struct Membership: Sendable {
    public var epoch: UInt32
    /// The slot whose entry began the epoch; 0: the cluster's file did.
    public var slot: UInt64
    public var seats = InlineArray<16, Seat>(repeating: Seat())

    public init(epoch: UInt32, slot: UInt64 = 0) {
        self.epoch = epoch
        self.slot = slot
    }
}

extension Membership: Equatable, CustomStringConvertible {
    public static func == (a: Self, b: Self) -> Bool {
        a.epoch == b.epoch && a.slot == b.slot && a.hasSeats(of: b)
    }
    func hasSeats(of other: Self) -> Bool {
        for member in 0..<Limits.members where seats[member] != other.seats[member] { return false }
        return true
    }
    public var description: String {
        var text = "members of epoch \(epoch)" + (slot > 0 ? " since slot \(slot)" : "")
        for member in 0..<Limits.members {
            let seat = seats[member]
            if seat.since > .zero { text += ", \(member) from \(seat.since) on" }
            if let address = seat.addressText { text += ", \(member) at \(address)" }
        }
        return text
    }
}

extension Seat {
    /// As people write it; `nil` where the cluster's file says it.
    public var addressText: String? {
        address == 0
            ? nil : "\(address >> 24).\(address >> 16 & 255).\(address >> 8 & 255).\(address & 255)"
    }
}

extension WireWriter {
    /// Bytes of the members of an epoch, in messages and records.
    public static func membershipBytes(members: Int) -> Int { 6 + 12 * members }
    /// Writes all but the slot.
    public mutating func put(_ membership: @_addressable Membership, members: Int) {
        raise(to: Versions.membershipLevel)
        put(membership.epoch)
        put(UInt8(members))
        put(Self.foundingQuorums)
        for member in 0..<members {
            put(membership.seats[member].since.rawValue)
            put(membership.seats[member].address)
        }
    }
    /// The quorums are those of the cluster's file. Any other number belongs to a later level.
    fileprivate static let foundingQuorums: UInt8 = 0
}

extension WireReader {
    public mutating func takeMembership(members: Int, slot: UInt64 = 0) -> Membership {
        var membership = Membership(epoch: take(), slot: slot)
        if take() != UInt8(members) { fail() }
        if take() != WireWriter.foundingQuorums { fail() }
        for member in 0..<members {
            membership.seats[member] = Seat(since: Generation(rawValue: take()), address: take())
        }
        return membership
    }
}
