// One field of a large hash, in memory of its own.

/// A view of a field:
///
///     +0   the next field of its bucket
///     +8   u48  rank: the upper bits of the name's hash
///          u16  mark: which snapshot it has gone into, or came after (``KeyValueLargeHash``)
///     +16  u64  the field's part of the state's digest
///     +24  u32  bytes of the name
///     +28  u32  bytes of the value
///     +32  the name, then the value
struct KeyValueField {
    /// Points to a field: a bucket, or the field before it.
    typealias Link = UnsafeMutablePointer<KeyValueField?>
    /// HSCAN's cursor is a rank, and some clients keep it in a double.
    static let rankBits = 48
    private static let headerBytes = 32

    private var base: UnsafeMutableRawPointer

    /// Allocates a field. Its value and its digest are still to be set.
    init(name: UnsafeRawBufferPointer, valueBytes: Int, rank: UInt64, in memory: KeyValueFieldMemory) {
        base = memory.allocate(bytes: Self.headerBytes + name.count + valueBytes)
        base.initializeMemory(as: KeyValueField?.self, to: nil)
        base.storeBytes(of: rank << 16, toByteOffset: 8, as: UInt64.self)
        base.storeBytes(of: UInt32(name.count), toByteOffset: 24, as: UInt32.self)
        base.storeBytes(of: UInt32(valueBytes), toByteOffset: 28, as: UInt32.self)
        UnsafeMutableRawBufferPointer(mutating: self.name).copyMemory(from: name)
    }
    func deallocate(in memory: KeyValueFieldMemory) { memory.deallocate(base, bytes: bytes) }
    mutating func move(in memory: KeyValueFieldMemory) { base = memory.move(base, bytes: bytes) }
    private var bytes: Int { Self.headerBytes + name.count + value.count }

    var next: Link { base.assumingMemoryBound(to: KeyValueField?.self) }
    var rank: UInt64 { base.load(fromByteOffset: 8, as: UInt64.self) >> 16 }
    var mark: UInt16 {
        get { UInt16(truncatingIfNeeded: base.load(fromByteOffset: 8, as: UInt64.self)) }
        nonmutating set { base.storeBytes(of: rank << 16 | UInt64(newValue), toByteOffset: 8, as: UInt64.self) }
    }
    var digest: UInt64 {
        get { base.load(fromByteOffset: 16, as: UInt64.self) }
        nonmutating set { base.storeBytes(of: newValue, toByteOffset: 16, as: UInt64.self) }
    }
    var name: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(
            start: base + Self.headerBytes, count: Int(base.load(fromByteOffset: 24, as: UInt32.self)))
    }
    var value: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(
            start: base + (Self.headerBytes + name.count), count: Int(base.load(fromByteOffset: 28, as: UInt32.self)))
    }

    /// Memory that is counted for a field: its own, the allocator's share, and its share of the buckets.
    static func cost(_ nameBytes: Int, _ valueBytes: Int) -> Int { headerBytes + nameBytes + valueBytes + 32 }
    var cost: Int { Self.cost(name.count, value.count) }
}
