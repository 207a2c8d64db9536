// A hash as the value of its record: its fields, one after another.

/// A view of a hash's value, which may lie at any address:
///
///     +0  u32  number of fields
///     of each: u32 bytes of the name, u32 bytes of the value, name, value
///
/// A field is found by going through those before it: fast for the dozens that most hashes have. From version 4 on, a hash beyond
/// ``isSmall(count:bytes:)`` becomes a ``KeyValueLargeHash``, and stays one.
struct KeyValueFields {
    static let headerBytes = 4
    static let fieldHeaderBytes = 8

    let bytes: UnsafeRawBufferPointer

    init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    /// Whether a hash stays in its record. The numbers are part of version 4, because they decide the order of the fields.
    static func isSmall(count: Int, bytes: Int) -> Bool { count <= 128 && bytes <= 16_384 }
    var isSmall: Bool { Self.isSmall(count: count, bytes: bytes.count) }

    struct Field {
        /// Where it stands, with its header.
        var place: Range<Int>
        var name: UnsafeRawBufferPointer
        var value: UnsafeRawBufferPointer

        /// Where its value stands.
        var valuePlace: Range<Int> { place.upperBound - value.count..<place.upperBound }
        /// Its part of the digest.
        func digest(_ hash: UInt64) -> UInt64 {
            KeyValueHash.hash(value, seed: KeyValueHash.hash(name, seed: hash &+ 1))
        }
    }

    private func word(_ offset: Int) -> Int {
        Int(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
    }
    var count: Int { word(0) }

    private func field(at offset: Int) -> Field {
        let name = offset + Self.fieldHeaderBytes
        let value = name + word(offset)
        let end = value + word(offset + 4)
        return Field(
            place: offset..<end, name: UnsafeRawBufferPointer(rebasing: bytes[name..<value]),
            value: UnsafeRawBufferPointer(rebasing: bytes[value..<end]))
    }
    func visitAll(_ body: (Field) -> Void) {
        var offset = Self.headerBytes
        while offset < bytes.count {
            let field = field(at: offset)
            body(field)
            offset = field.place.upperBound
        }
    }
    func find(_ name: UnsafeRawBufferPointer) -> Field? {
        var offset = Self.headerBytes
        while offset < bytes.count {
            let nameBytes = word(offset)
            if nameBytes == name.count {
                let field = field(at: offset)
                if bytesAreEqual(field.name, name) { return field }
            }
            offset += Self.fieldHeaderBytes + nameBytes + word(offset + 4)
        }
        return nil
    }

    /// The sum over the fields: their order is that in which they came.
    func digest(_ hash: UInt64) -> UInt64 {
        var sum: UInt64 = 0
        visitAll { sum &+= $0.digest(hash) }
        return sum
    }

    /// Whether what came from outside can be walked through.
    var isWhole: Bool {
        guard bytes.count > Self.headerBytes else { return false }
        var offset = Self.headerBytes
        var found = 0
        while offset < bytes.count {
            guard bytes.count - offset >= Self.fieldHeaderBytes else { return false }
            offset += Self.fieldHeaderBytes + word(offset) + word(offset + 4)
            found += 1
        }
        return offset == bytes.count && found == count
    }
}
