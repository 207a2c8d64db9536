// Bytes of control messages: little endian, packed, no padding. The only file of the core that touches raw memory.

/// Appends fields to a message body of fixed capacity.
public struct WireWriter: ~Copyable {
    public let base: UnsafeMutableRawPointer
    public let capacity: Int
    public private(set) var count = 0

    public init(_ buffer: UnsafeMutableRawBufferPointer) {
        base = buffer.baseAddress!
        capacity = buffer.count
    }
    public var remaining: Int { capacity - count }
    public var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: base, count: count) }

    @inline(__always) public mutating func put<T: FixedWidthInteger>(_ value: T) {
        let start = count
        count &+= MemoryLayout<T>.size
        precondition(count <= capacity, "message body over its capacity")
        base.storeBytes(of: value.littleEndian, toByteOffset: start, as: T.self)
    }
    @inline(__always) mutating func put(bytes: UnsafeRawPointer, count added: Int) {
        precondition(added <= remaining, "message body over its capacity")
        (base + count).copyMemory(from: bytes, byteCount: added)
        count += added
    }
    /// A writer for the room that is left, to append many fields. It stays in registers. One that was handed in is read again after each
    /// field, since for all that the compiler knows, the field was stored into it.
    @inline(__always) func rest() -> WireWriter {
        WireWriter(UnsafeMutableRawBufferPointer(start: base + count, count: remaining))
    }
    /// Goes on after what ``rest()`` has written.
    @inline(__always) mutating func resume(after rest: consuming WireWriter) {
        count += rest.count
    }
    @inline(__always) public mutating func put(_ ballot: Ballot) {
        put(ballot.epoch)
        put(ballot.round)
        put(ballot.owner.rawValue)
        // A third kind on the wire: classic, and who decides in it follows.
        guard !ballot.announced.isEmpty else { return put(ballot.kind.rawValue) }
        put(Self.announcedKind)
        put(ballot.announced.bits)
    }
    fileprivate static let announcedKind: UInt8 = 2
    @inline(__always) public mutating func put(_ position: Position) {
        put(position.generation.rawValue)
        put(position.sequence)
        put(position.digest)
    }
    /// - Parameter members: the founders. A cut with more lanes states their number in the upper half of its first byte.
    public mutating func put(_ entry: @_addressable Entry, members: Int) {
        let width = entry.width(atLeast: members)
        put(entry.kind.rawValue | (width > members ? UInt8(width) << 4 : 0))
        switch entry.kind {
        case .nothing: break
        case .configuration:
            put(entry.versions)
        case .members: put(entry.membership(at: 0), members: members)
        case .cut:
            put(entry.storage.timestamp)
            put(entry.storage.epoch)
            for lane in 0..<width { put(entry.storage[lane]) }
        }
    }
    /// Most bytes of one entry of `members` lanes.
    public static func entryBytes(members: Int) -> Int { 1 + 8 + 4 + members * 24 }
    public static func bytes(of entry: @_addressable Entry, members: Int) -> Int {
        switch entry.kind {
        case .nothing: 1
        case .configuration: 4
        case .members: 1 + bytes(of: entry.membership(at: 0), members: members)
        case .cut: entryBytes(members: entry.width(atLeast: members))
        }
    }
}

/// Takes fields from a message body. A read past the end, or a value that does not exist, marks the reader as failed and
/// yields zeros; the caller asks once, at the end.
public struct WireReader: ~Copyable, ~Escapable {
    let bytes: RawSpan
    var offset = 0
    public private(set) var failed = false

    @_lifetime(borrow bytes)
    public init(_ bytes: borrowing UnsafeRawBufferPointer) { self.bytes = bytes.bytes }
    public var hasMore: Bool { !failed && offset < bytes.byteCount }
    /// Whether everything was there and nothing is left over.
    public var isComplete: Bool { !failed && offset == bytes.byteCount }
    public mutating func fail() { failed = true }

    @inline(__always) public mutating func take<T: FixedWidthInteger & BitwiseCopyable>(_ type: T.Type = T.self) -> T {
        guard !failed, offset + MemoryLayout<T>.size <= bytes.byteCount else {
            failed = true
            return 0
        }
        defer { offset += MemoryLayout<T>.size }
        return T(littleEndian: bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: T.self))
    }
    /// Whether so many bytes are left. Then ``next(_:)`` takes them without asking for each field, which is most of what reading costs.
    @inline(__always) mutating func has(_ count: Int) -> Bool {
        failed = failed || offset + count > bytes.byteCount
        return !failed
    }
    @inline(__always) mutating func next<T: FixedWidthInteger & BitwiseCopyable>(_ type: T.Type = T.self) -> T {
        defer { offset &+= MemoryLayout<T>.size }
        return T(littleEndian: bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: T.self))
    }
    public mutating func takeReplica() -> ReplicaID {
        let raw: UInt8 = take()
        if raw >= Limits.members { failed = true }
        return ReplicaID(failed ? 0 : raw)
    }
    /// Inlined, since a reader that is handed to any function no longer stays in registers.
    @inline(__always) public mutating func takeBallot() -> Ballot {
        guard has(Ballot.leastByteCount) else { return .none }
        let epoch: UInt32 = next()
        let round: UInt32 = next()
        let owner = ReplicaID(next(UInt8.self))
        let raw: UInt8 = next()
        guard owner.rawValue < Limits.members else {
            failed = true
            return .none
        }
        if raw == WireWriter.announcedKind {
            let announced = MemberSet(bits: take())
            if announced.isEmpty || !announced.isSubset(of: .first(Limits.members)) { failed = true }
            return failed ? .none : Ballot(epoch: epoch, round: round, owner: owner, announced: announced)
        }
        guard let kind = Ballot.Kind(rawValue: raw) else {
            failed = true
            return .none
        }
        return Ballot(epoch: epoch, round: round, owner: owner, kind: kind)
    }
    public mutating func takePosition() -> Position {
        guard has(MemoryLayout<Position>.size) else { return .empty }
        return nextPosition()
    }
    @inline(__always) mutating func nextPosition() -> Position {
        let generation = Generation(rawValue: next())
        let position = Position(generation, next(), digest: next())
        if position.isEmpty && position != .empty { failed = true }
        return position
    }
    /// The cut of a snapshot, which is written as an entry. Zeros, where there is no snapshot, give the empty cut.
    public mutating func takeCut(members: Int) -> Cut { takeEntry(members: members).storage }
    public mutating func takeEntry(members: Int) -> Entry {
        let first: UInt8 = take()
        let (kind, stated) = (Entry.Kind(rawValue: first & 15), Int(first >> 4))
        if stated > 0, kind != .cut || stated <= members { failed = true }
        switch kind {
        case .nothing: return .nothing
        case .cut:
            var cut = Cut()
            cut.timestamp = take()
            cut.epoch = take()
            for lane in 0..<max(members, stated) { cut[lane] = takePosition() }
            return Entry(cut)
        case .configuration: return Entry(takeVersions())
        case .members: return Entry(takeMembership(members: members))
        case nil:
            failed = true
            return .nothing
        }
    }
}
