// A token bucket, in bytes: how much may go now, at a rate that changes. Pure: time is a value, in nanoseconds.

struct ShareBudget: Sendable {
    /// Below 0 after ``spend(_:)``: that much has gone too early.
    private var tokens: Int64
    /// The bucket holds so many bytes, or what the rate brings in so long if that is more.
    private let burstBytes: Int64
    private let burstNanoseconds: UInt64
    private var refilledAt: UInt64 = 0

    init(burstBytes: UInt64, burstNanoseconds: UInt64 = 0) {
        self.burstNanoseconds = burstNanoseconds
        self.burstBytes = Int64(burstBytes)
        tokens = self.burstBytes
    }
    mutating func refill(bytesPerSecond: UInt64, now: UInt64) {
        guard now > refilledAt else { return }
        // A second, and some gigabytes, at most: so the product fits a word.
        let elapsed = min(now - refilledAt, 1_000_000_000)
        let rate = min(bytesPerSecond, 1 << 33)
        let earned = elapsed * rate / 1_000_000_000
        let capacity = max(burstBytes, Int64(burstNanoseconds * rate / 1_000_000_000))
        tokens = min(capacity, tokens + Int64(earned))
        guard earned > 0 else { return }
        // The time of a byte that is not yet whole counts at the next call.
        refilledAt = now - (elapsed - earned * 1_000_000_000 / rate)
    }
    /// Takes so many bytes if they are there.
    mutating func take(_ bytes: Int) -> Bool {
        guard tokens >= Int64(bytes) else { return false }
        tokens -= Int64(bytes)
        return true
    }
    /// So many bytes have gone, whether they were there or not.
    mutating func spend(_ bytes: UInt64) { tokens -= Int64(clamping: bytes) }
    /// Whether nothing has gone too early.
    var isOpen: Bool { tokens >= 0 }
    /// How long until so many bytes may go, in nanoseconds.
    func wait(for bytes: Int, bytesPerSecond: UInt64) -> UInt64 {
        UInt64(max(0, Int64(bytes) - tokens)) * 1_000_000_000 / max(1, bytesPerSecond) + 1
    }
}
