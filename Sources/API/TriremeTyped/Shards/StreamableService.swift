// What a service implements so that its ranges are copied while they still take commands.
import TriremeConfiguration
import TriremeWire

/// A service whose ranges move with a short freeze, however large they are. Trireme copies their *parts* a few at a time, copies again
/// those that have changed, and freezes the ranges only for the last ones.
///
/// A part is a small piece of the state that has a number, such as an account or an order. It belongs to one range for good, and no other
/// part in any shard has its number. All that the state has for a key must be in parts.
///
/// Call ``ServiceContext/noteChange(to:of:)`` whenever you add, change or remove a part. Trireme compares both copies in the freeze. If you have
/// forgotten a call, it copies the ranges again, and freezes them for all of that time.
///
/// A shard has parts some time before it owns them, and some time after. So a total over the whole state counts those twice for a while.
public protocol StreamableService: MovableService {
    /// The lowest numbers from `first` on among the parts of these ranges, in rising order. Return about `limit` at most, and none only
    /// if there is none.
    func parts(of ranges: KeyRanges, from first: UInt64, limit: Int) -> [UInt64]
    /// What the state has of these parts, for ``MovableService/insert(_:)``. Some may be gone, and the list may be empty.
    ///
    /// - Parameter version: the one in force.
    func contents(ofParts parts: [UInt64], version: Int) -> Contents
    /// Removes these parts. Some may be gone.
    mutating func remove(parts: [UInt64])

    /// The version that brought parts; ``MovableService/movesVersion`` unless you say otherwise. It never changes again.
    static var streamsVersion: Int { get }
}

extension ServiceContext where Service: StreamableService {
    /// Tells a running move that a part has been added, changed or removed. While none runs, it costs one comparison.
    ///
    /// - Parameter key: one in the part's range.
    @inlinable public mutating func noteChange(to part: UInt64, of key: @autoclosure () -> ShardKey) {
        let participant = runtime.takeUnretainedValue().participant
        if participant.isCopying { participant.noteChange(to: part, range: key().range) }
    }
}

// The pointers lead to a value of this type. Their callers know it only as a `TransactionalService`.
extension StreamableService {
    /// The service has had parts for as long as moves.
    public static var streamsVersion: Int { movesVersion }

    static func parts(of ranges: KeyRanges, from first: UInt64, limit: Int, in service: UnsafeRawPointer) -> [UInt64] {
        service.assumingMemoryBound(to: Self.self).pointee.parts(of: ranges, from: first, limit: limit)
    }
    static func export(parts: [UInt64], timers: [UInt64: UInt64], of service: UnsafeRawPointer, version: Int)
        -> [UInt8]?
    {
        let contents = service.assumingMemoryBound(to: Self.self).pointee.contents(ofParts: parts, version: version)
        return try? Wire<Cargo<Contents>>().encode(Cargo(contents: contents, timers: timers))
    }
    static func digest(ofParts parts: [UInt64], of service: UnsafeRawPointer, version: Int) -> (UInt64, isLarge: Bool) {
        let page = (
            parts, service.assumingMemoryBound(to: Self.self).pointee.contents(ofParts: parts, version: version)
        )
        guard let wire = try? Wire<([UInt64], Contents)>() else { return (0, false) }
        return (wire.digest(of: page), wire.isLonger(page, than: 1 << 20))
    }
    static func remove(parts: [UInt64], from service: UnsafeMutableRawPointer) {
        service.assumingMemoryBound(to: Self.self).pointee.remove(parts: parts)
    }
    /// Returns false, and changes nothing, for bytes that do not decode.
    static func replace(parts: [UInt64], by bytes: [UInt8], in service: UnsafeMutableRawPointer) -> Bool {
        guard let cargo = cargo(bytes) else { return false }
        remove(parts: parts, from: service)
        service.assumingMemoryBound(to: Self.self).pointee.insert(cargo.contents)
        return true
    }
}
