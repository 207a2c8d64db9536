// Random numbers that a seed replays.

/// A small deterministic generator (SplitMix64): the core's waits come from its seed alone.
public struct CoreRandom: Sendable {
    @usableFromInline var state: UInt64
    @inlinable public init(seed: UInt64) { state = seed }
    @inlinable public mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var z = state
        z = (z ^ (z >> 30)) &* 0xBF58_476D_1CE4_E5B9
        z = (z ^ (z >> 27)) &* 0x94D0_49BB_1331_11EB
        return z ^ (z >> 31)
    }
    /// Uniform in 0 ..< bound.
    @inlinable public mutating func below(_ bound: UInt64) -> UInt64 { bound == 0 ? 0 : next() % bound }
    /// Between 75 and 125 % of a wait. A request that is repeated at a fixed interval could coincide with periodic loss every time.
    @inlinable public mutating func about(_ wait: UInt64) -> UInt64 { wait - wait / 4 + below(wait / 2) }
}
