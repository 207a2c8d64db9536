// What a slot decides, and how each kind of entry is stored (PROTOCOL §2, §10).

/// What a slot decides: a cut, nothing, a configuration, which says what the cluster speaks and executes from then on, or its members.
///
/// Every kind is stored in the room of one cut, but for the upper words of IPv6 addresses. Only this file knows how the other kinds use it.
public struct Entry: Equatable, Sendable {
    public enum Kind: UInt8, Sendable {
        case nothing = 0
        case cut = 1
        case configuration = 2
        /// ``Membership``.
        case members = 3
    }
    public private(set) var kind: Kind
    /// The same as ``cut`` without its check, which may copy 400 bytes. The core reads it for each slot, right after testing the kind.
    private(set) var storage: Cut
    /// Of members: three words for each seat, which are zeros for an IPv4 address.
    private var upperWords: InlineArray<45, UInt32> = InlineArray(repeating: 0)

    public static func == (a: @_addressable Entry, b: @_addressable Entry) -> Bool {
        guard a.kind == b.kind, a.storage == b.storage else { return false }
        return a.kind != .members || a.upperWords.indices.allSatisfy { a.upperWords[$0] == b.upperWords[$0] }
    }

    public init(_ cut: Cut) {
        kind = .cut
        storage = cut
        storage.versions = .first
    }
    public init(_ versions: Versions) {
        kind = .configuration
        storage = Cut()
        storage.versions = versions
    }
    /// Each seat takes the place of a lane's position, with its address as the sequence number. The sets of a shape lie above the first addresses,
    /// the arrivals above those, and the quorums in the digests.
    public init(_ membership: Membership) {
        kind = .members
        storage = Cut(epoch: membership.epoch)
        for member in 0..<Limits.members {
            let seat = membership.seats[member]
            storage[member] = Position(
                seat.since, UInt64(seat.arrival.rawValue) << 48 | UInt64(seat.address.low), digest: 0)
            upperWords[3 * member] = seat.address.middle
            upperWords[3 * member + 1] = UInt32(truncatingIfNeeded: seat.address.high)
            upperWords[3 * member + 2] = UInt32(seat.address.high >> 32)
        }
        guard let shape = membership.shape else { return }
        for place in 0..<Shape.setCount { storage[place].sequence |= UInt64(shape[set: place].bits) << 32 }
        for member in 0..<Limits.members { storage[member].digest = shape.quorums.words[member] }
    }
    public init() {
        kind = .nothing
        storage = Cut()
    }
    public static var nothing: Entry { Entry() }

    /// What an entry of kind `cut` orders.
    public var cut: Cut {
        precondition(kind == .cut)
        return storage
    }
    /// The versions that an entry of kind `configuration` puts in force.
    public var versions: Versions {
        precondition(kind == .configuration)
        return storage.versions
    }
    /// The epoch that an entry of kind `members` begins.
    public var membersEpoch: UInt32 {
        precondition(kind == .members)
        return storage.epoch
    }
    /// The members that an entry of kind `members` names, when `slot` has decided it.
    public func membership(at slot: UInt64) -> Membership {
        var membership = Membership(epoch: membersEpoch, slot: slot)
        for member in 0..<Limits.members {
            let address = IPAddress(
                high: UInt64(upperWords[3 * member + 2]) << 32 | UInt64(upperWords[3 * member + 1]),
                middle: upperWords[3 * member], low: UInt32(truncatingIfNeeded: storage[member].sequence))
            membership.seats[member] = Seat(since: storage[member].generation, address: address)
            membership.seats[member].arrival.rawValue = UInt16(storage[member].sequence >> 48)
        }
        var shape = Shape(founders: 0)
        for place in 0..<Shape.setCount {
            shape[set: place] = MemberSet(bits: UInt16(truncatingIfNeeded: storage[place].sequence >> 32))
        }
        for member in 0..<Limits.members { shape.quorums.words[member] = storage[member].digest }
        if !shape.acceptors.isEmpty { membership.shape = shape }
        return membership
    }

    /// The lanes that it needs; at least `least`.
    @_addressableSelf func width(atLeast least: Int) -> Int { kind == .cut ? storage.width(atLeast: least) : least }

    /// Whether it is a cut that reaches this position.
    @_addressableSelf func covers(_ lane: ReplicaID, _ position: Position) -> Bool {
        let reached = storage[lane.index]
        return kind == .cut && reached >= position
    }

    /// Takes up what another entry orders: a cut joins, nothing adds nothing.
    mutating func join(_ other: @_addressable Entry) {
        guard other.kind == .cut else { return }
        if kind == .cut { storage.join(other.storage) } else { self = other }
    }

    /// Tells entries of one slot apart: 62 bits over everything that makes them equal (PROTOCOL §2: digests included). The same at
    /// every replica; empty lanes add nothing, so that it does not depend on how many there are.
    public var hash62: UInt64 {
        var h: UInt64 = 0x9E37_79B9_7F4A_7C15 &+ UInt64(kind.rawValue)
        func mix(_ word: UInt64) {
            h = (h ^ word) &* 0xFF51_AFD7_ED55_8CCD
            h ^= h >> 32
        }
        if kind == .configuration { mix(UInt64(storage.versions.machine) << 8 | UInt64(storage.versions.levelByte)) }
        guard kind == .cut || kind == .members else { return h >> 2 }
        mix(storage.timestamp)
        mix(UInt64(storage.epoch))
        for lane in 0..<Limits.members where !storage[lane].isEmpty || kind == .members {
            mix(UInt64(lane))
            mix(storage[lane].generation.rawValue)
            mix(storage[lane].sequence)
            mix(storage[lane].digest)
        }
        if kind == .members {
            for place in upperWords.indices where upperWords[place] != 0 {
                mix(UInt64(place) << 32 | UInt64(upperWords[place]))
            }
        }
        mix(0)
        return h >> 2
    }
}

// The compact form in which ``EntryHistory`` keeps all entries but those of members: a header, and one cell for each lane.
extension Entry {
    struct Header {
        var timestamp: UInt64 = 0
        var epoch: UInt32 = 0
        var kind: Kind = .nothing
        // Of a configuration; apart, so that a header stays within 16 bytes.
        var levelByte: UInt8 = 1
        var machine: UInt16 = 1
    }

    @_addressableSelf func pack(into cells: UnsafeMutablePointer<Position>, width: Int) -> Header {
        if kind == .cut { for lane in 0..<width { cells[lane] = storage[lane] } }
        return Header(
            timestamp: storage.timestamp, epoch: storage.epoch, kind: kind, levelByte: storage.versions.levelByte,
            machine: storage.versions.machine)
    }
    init(unpacking header: Header, cells: UnsafePointer<Position>, width: Int) {
        kind = header.kind
        storage = Cut(epoch: header.epoch)
        storage.timestamp = header.timestamp
        storage.versions = Versions(levelByte: header.levelByte, machine: header.machine)
        if kind == .cut { for lane in 0..<width { storage[lane] = cells[lane] } }
    }
}

extension Entry {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&kind)
        if kind != .cut, w.isReading { storage = Cut() }
        switch kind {
        case .cut: w.visit(&storage)
        case .members:
            var membership = membership(at: 0)
            w.visit(&membership)
            self = Entry(membership)
        case .configuration: w.visit(&storage.versions)
        case .nothing: break
        }
    }
}
