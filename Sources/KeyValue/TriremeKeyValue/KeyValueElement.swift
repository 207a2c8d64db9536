// The bytes of one record or field in a snapshot (docs/internals/disk-format.md#the-key-value-store).

/// Hands out an element in parts, to a snapshot's writer or to the queue of old images.
enum KeyValueElement {
    /// In the place of a record's form: the element is a field of a large hash.
    static let fieldBit: UInt32 = 1 << 30
    /// A large hash's value in a snapshot: its number there, and its count of fields.
    static let largeValueBytes = 16

    /// A record that is not a large hash.
    @inline(__always)
    static func emit<E>(
        _ record: KeyValueRecord, without omitted: KeyValueForm = [], _ body: (UnsafeRawBufferPointer) throws(E) -> Void
    ) throws(E) {
        try emit(UInt64(record.keyBytes) | UInt64(record.valueWord & ~omitted.rawValue) << 32, body)
        // A deadline follows the value.
        guard record.form.contains(.inBlocks) else {
            return try body(UnsafeRawBufferPointer(start: record.keyStart, count: record.bytesInSnapshots))
        }
        try body(record.key)
        try body(UnsafeRawBufferPointer(start: record.valueStart, count: record.bytesInSnapshots - record.keyBytes))
    }
    /// The record of a large hash. Its fields come later.
    static func emit<E>(
        _ record: KeyValueRecord, number: UInt64, fields: Int, _ body: (UnsafeRawBufferPointer) throws(E) -> Void
    ) throws(E) {
        try emit(UInt64(record.keyBytes) | UInt64(UInt32(largeValueBytes) | record.form.rawValue) << 32, body)
        try body(record.key)
        try emit(number, body)
        try emit(UInt64(fields), body)
        if record.form.contains(.expires) { try emit(record.deadline, body) }
    }
    static func emit<E>(
        _ field: KeyValueField, number: UInt64, _ body: (UnsafeRawBufferPointer) throws(E) -> Void
    ) throws(E) {
        try emit(UInt64(field.name.count) | UInt64(UInt32(field.value.count) | fieldBit) << 32, body)
        try emit(number, body)
        try body(field.name)
        try body(field.value)
    }

    @inline(__always)
    private static func emit<E>(_ word: UInt64, _ body: (UnsafeRawBufferPointer) throws(E) -> Void) throws(E) {
        try withUnsafeBytes(of: word.littleEndian) { (bytes) throws(E) in try body(bytes) }
    }
}
