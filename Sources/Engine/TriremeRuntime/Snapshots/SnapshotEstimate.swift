// How long the next snapshot will be (PROTOCOL §8). Pure; all values are bytes.

/// Learns how much of the log becomes state. A load that overwrites its keys adds nothing to the state, however much it appends.
public struct SnapshotEstimate: Sendable {
    /// The share of the appended bytes that is expected to become state: all of them, until a snapshot shows otherwise.
    private var share = 1.0

    /// Whether the log may have compressed batches. The state can then grow by more than was appended.
    public var isLogCompressed: Bool = false

    public init() {}

    /// The least that is expected after a snapshot of `former`: an eighth more.
    static func leastLength(former: UInt64) -> UInt64 { former + former / 8 }

    /// A snapshot of `length` has followed one of `former`, with `appended` in the log between them.
    public mutating func took(length: UInt64, former: UInt64, appended: UInt64) {
        guard appended > 0 else { return }
        // Twice the growth that was seen, so that a load that varies stays within the estimate.
        let seen = Double(length - min(length, former)) / Double(appended)
        // Bounded, since a first snapshot may hold state that no log has brought.
        share = min(isLogCompressed ? min(16, max(1, 1.125 * seen)) : 1, 2 * seen)
    }

    /// The length of the snapshot that follows one of `former`.
    ///
    /// - Parameter taken: what the state machine has given of it so far. Once that exceeds the estimate, the load has changed, and all that
    ///   was appended may have become state.
    public func length(former: UInt64, appended: UInt64, taken: UInt64) -> UInt64 {
        let likely = max(Self.leastLength(former: former), former + UInt64(Double(appended) * share))
        return taken <= likely ? likely : max(likely, former + appended)
    }
}
