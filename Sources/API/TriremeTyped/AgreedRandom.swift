// Random numbers that follow from the order. They are part of what a service computes, so they never change between releases.
import TriremeStateMachine

/// A generator that is seeded with a command's position and time. It has no state between commands.
///
/// A timer is seeded with its number and time, and so is the end of a session. So all partitions draw the same numbers for one session's end.
///
/// Anybody who knows the seed can compute its numbers: make no keys or passwords from them.
public struct AgreedRandom: RandomNumberGenerator, Sendable {
    @usableFromInline let seed: (UInt64, UInt64, UInt64)
    @usableFromInline var drawn: UInt64 = 0

    @inlinable init(time: UInt64, position: OrderPosition) { seed = (time, position.slot, UInt64(position.index)) }
    /// For a timer or a session's end. No command has such an index.
    init(time: UInt64, number: UInt64, isSession: Bool) { seed = (time, number, isSession ? 2 << 32 : 1 << 32) }

    /// The next 64 bits. The seed is mixed here, so a command that draws nothing pays nothing.
    @inlinable public mutating func next() -> UInt64 {
        drawn &+= 1
        return Self.mix(Self.mix(Self.mix(Self.mix(seed.0) &+ seed.1) &+ seed.2) &+ drawn)
    }

    /// One step of SplitMix64.
    @inlinable static func mix(_ value: UInt64) -> UInt64 {
        var word = value &+ 0x9E37_79B9_7F4A_7C15
        word = (word ^ word >> 30) &* 0xBF58_476D_1CE4_E5B9
        word = (word ^ word >> 27) &* 0x94D0_49BB_1331_11EB
        return word ^ word >> 31
    }
}
