// Who the members of a cluster are: what an entry of the order says from its slot on (PROTOCOL §10, members).

/// What is known of one member.
public struct Seat: BitwiseCopyable, Hashable, Sendable {
    /// The lowest start that speaks for the member. Earlier ones, and machines that had its number before, are refused ◆.
    public var since = Generation.zero
    /// The address at which the others reach it; 0: the one in the cluster's file.
    public var address: IPAddress = 0
    public var arrival: SeatArrival = SeatArrival()
    public init(since: Generation = .zero, address: IPAddress = 0) {
        self.since = since
        self.address = address
    }
}

/// All members of one epoch.
public struct Membership: Sendable {
    public var epoch: UInt32
    /// The slot whose entry began the epoch; 0: the cluster's file did.
    public var slot: UInt64
    public var seats = InlineArray<16, Seat>(repeating: Seat())
    /// `nil` while the roles and quorums are those of the founding.
    public var shape: Shape?

    public init(epoch: UInt32, slot: UInt64 = 0) {
        self.epoch = epoch
        self.slot = slot
    }

    var hasIPv6: Bool { (0..<Limits.members).contains { seats[$0].address.isV6 } }

    public func shape(founders: Int) -> Shape { shape ?? Shape(founders: founders) }

    /// The highest seat that was ever used, plus one; at least `founders`.
    public func width(founders: Int) -> Int {
        guard let shape else { return founders }
        let used = (0..<Limits.members).last { seats[$0] != Seat() }.map { $0 + 1 } ?? 0
        return max(founders, used, shape.members.width)
    }
}

extension Membership: Equatable, CustomStringConvertible {
    public static func == (a: Self, b: Self) -> Bool {
        a.epoch == b.epoch && a.slot == b.slot && a.hasSeats(of: b)
    }
    func hasSeats(of other: Self) -> Bool {
        for member in 0..<Limits.members where seats[member] != other.seats[member] { return false }
        return shape == other.shape
    }
    public var description: String {
        var text = "members of epoch \(epoch)" + (slot > 0 ? " since slot \(slot)" : "")
        if let shape { text += ", \(shape)" }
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
    public var addressText: String? { address == 0 ? nil : "\(address)" }
}

/// What follows the number of founders.
private enum Form: UInt8 {
    /// A seat for each founder.
    case founding = 0
    /// The number of seats, the seats, and the ``Shape``.
    case shaped = 1
    /// The same, and each seat ends with its ``SeatArrival``.
    case withArrivals = 2

    /// With this bit in the form's byte, each address has 16 bytes instead of 4.
    static let wideBit: UInt8 = 0x80

    init(_ membership: @_addressable Membership) {
        let hasArrivals = (0..<Limits.members).contains { membership.seats[$0].arrival.wasAdded }
        self = membership.shape == nil ? .founding : hasArrivals ? .withArrivals : .shaped
    }
}

extension WireWriter {
    /// Bytes of the members of an epoch, in messages and records.
    public static func bytes(of membership: @_addressable Membership, members founders: Int) -> Int {
        let shape = membership.shape.map { 2 + 2 * Shape.setCount + $0.quorums.count } ?? 0
        let seat: Int = (Form(membership) == .withArrivals ? 14 : 12) + (membership.hasIPv6 ? 12 : 0)
        return 6 + seat * membership.width(founders: founders) + shape
    }

    /// Writes all but the slot.
    public mutating func put(_ membership: @_addressable Membership, members founders: Int) {
        let form = Form(membership)
        let width = membership.width(founders: founders)
        put(membership.epoch)
        put(UInt8(founders))
        let isWide: Bool = membership.hasIPv6
        put(form.rawValue | (isWide ? Form.wideBit : 0))
        if membership.shape != nil { put(UInt8(width)) }
        for member in 0..<width {
            put(membership.seats[member].since.rawValue)
            put(membership.seats[member].address, isWide: isWide)
            if form == .withArrivals { put(membership.seats[member].arrival.rawValue) }
        }
        guard let shape = membership.shape else { return }
        for place in 0..<Shape.setCount { put(shape[set: place].bits) }
        put(shape.quorums)
    }

    mutating func put(_ quorums: QuorumCode) {
        put(UInt8(quorums.count))
        for place in 0..<quorums.count { put(quorums[place]) }
    }
}

extension WireReader {
    public mutating func takeMembership(members founders: Int, slot: UInt64 = 0) -> Membership {
        let taken = takeMembershipAndFounders(slot: slot)
        if taken.founders != founders { fail() }
        return taken.membership
    }

    public mutating func takeMembershipAndFounders(slot: UInt64 = 0) -> (membership: Membership, founders: Int) {
        var membership = Membership(epoch: take(), slot: slot)
        let founders = Int(take(UInt8.self))
        let formByte: UInt8 = take()
        let (form, isWide) = (Form(rawValue: formByte & ~Form.wideBit), formByte & Form.wideBit != 0)
        let width = form != .founding ? Int(take(UInt8.self)) : founders
        guard form != nil, width <= Limits.members else {
            fail()
            return (membership, founders)
        }
        for member in 0..<width {
            membership.seats[member] = Seat(since: Generation(rawValue: take()), address: takeAddress(isWide: isWide))
            if form == .withArrivals { membership.seats[member].arrival.rawValue = take() }
        }
        if form != .founding { membership.shape = takeShape() }
        return (membership, founders)
    }

    private mutating func takeShape() -> Shape {
        var shape = Shape(founders: 0)
        for place in 0..<Shape.setCount { shape[set: place] = MemberSet(bits: take()) }
        shape.quorums = takeQuorumCode()
        if !shape.isSound { fail() }
        return shape
    }

    mutating func takeQuorumCode() -> QuorumCode {
        var quorums = QuorumCode.founding
        let count = Int(take(UInt8.self))
        if count > QuorumCode.capacity { fail() }
        for place in 0..<min(count, QuorumCode.capacity) { quorums[place] = take() }
        return quorums
    }
}
