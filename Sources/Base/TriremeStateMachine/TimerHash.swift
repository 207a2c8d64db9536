// Spreads the numbers of timers over tables and buckets.

/// All values of a process hash alike. Each has a copy of the key, since every read of a static one is a call of `swift_once`.
struct TimerHash: Sendable {
    /// Random, because clients may choose the numbers of timers, and must not be able to make them collide.
    private static let key: (UInt64, UInt64) = (.random(in: 0 ... .max), .random(in: 0 ... .max) | 1)
    private let key: (UInt64, UInt64) = Self.key

    /// Chooses a bucket of a table.
    @inline(__always) func low(_ id: UInt64) -> Int { Int(truncatingIfNeeded: hash(id)) }
    /// Chooses a table.
    @inline(__always) func high(_ id: UInt64) -> Int { Int(hash(id) >> 32) }

    @inline(__always) private func hash(_ id: UInt64) -> UInt64 {
        func fold(_ a: UInt64, _ b: UInt64) -> UInt64 {
            let product: (high: UInt64, low: UInt64) = a.multipliedFullWidth(by: b)
            return product.high ^ product.low
        }
        return fold(fold(id ^ key.0, key.1), 0x9E37_79B9_7F4A_7C15)
    }
}
