// The time and the version that one batch sees. They are not part of the replicated state.

/// Reads change no store, and yet they need a time and report an expiry. So these values are outside of the store's own memory.
struct KeyValueMoment: ~Copyable {
    private struct Values {
        var now: UInt64 = 0
        var version = 1
        var valueBytesMaximum = 0
        var lastValid = UInt64.max
    }
    private let values: UnsafeMutablePointer<Values>

    init() {
        // A cache line of its own: each partition's thread writes one.
        values = UnsafeMutableRawPointer.allocate(byteCount: 128, alignment: 128).bindMemory(
            to: Values.self, capacity: 1)
        values.initialize(to: Values())
    }
    deinit { UnsafeMutableRawPointer(values).deallocate() }

    /// The agreed time in milliseconds, the version in force, and the longest value that it allows.
    var now: UInt64 { values.pointee.now }
    var version: Int { values.pointee.version }
    var valueBytesMaximum: Int { values.pointee.valueBytesMaximum }

    func begin(timestamp: UInt64, version: Int, limits: KeyValueLimits) {
        values.pointee = Values(
            now: timestamp / 1_000, version: version, valueBytesMaximum: limits.valueBytes(version: version))
    }

    /// An answer holds until the end of this millisecond, and may be another one after it.
    func holds(through millisecond: UInt64) { values.pointee.lastValid = min(values.pointee.lastValid, millisecond) }
    /// When the first answer since `begin` changes, in microseconds; `UInt64.max` for never.
    var expiresAt: UInt64 {
        values.pointee.lastValid < .max / 1_000 - 1 ? (values.pointee.lastValid + 1) * 1_000 : .max
    }
}
