// The bounds of the key-value service. The state machine's own must be the same at every replica.

/// What a key-value service accepts. A command that exceeds a limit is answered with an error and changes nothing.
package struct KeyValueLimits: Sendable, Equatable {
    /// Most bytes of a key.
    package var keyBytes = 65_536
    /// Most bytes of a value, also of one that grew by APPEND, while version 1 of the state machine is in force.
    package var valueBytes = 48 * 1_024
    /// The same in versions 2 and 3, where all fields of a hash together are one value.
    package var grownValueBytes = 1 << 20
    /// The same from version 4 on, where it bounds each name and each value of a hash, and not their sum.
    package var largeValueBytes = 16 << 20
    /// Most bytes of memory for keys and values. Beyond it, commands that may need more are refused as Redis refuses them. ``KeyValueQuota`` sets it.
    package var memoryBytes = Int.max
    /// Most bytes of one reply. Values are bounded, but one MGET may ask for thousands of them.
    package var replyBytes = 16 << 20

    package init() {}

    /// Of the state machine (``KeyValueStore/newestVersion``).
    static let newestVersion = 9

    func valueBytes(version: Int) -> Int {
        version < 2 ? valueBytes : max(valueBytes, grownValueBytes, version < 4 ? 0 : largeValueBytes)
    }
}
