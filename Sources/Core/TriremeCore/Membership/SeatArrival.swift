// How a seat got its machine. Only the checks of an operator's commands read it.

public struct SeatArrival: BitwiseCopyable, Hashable, Sendable {
    /// 0: it was founded or replaced, or added below ``Versions/learnerLevel``. 1: it was added under a new number. Above that: it was added
    /// under a used number, in this hour of a cycle of seven years.
    var rawValue: UInt16 = 0

    private static let hours: UInt64 = 65_534
    private static func hour(_ microseconds: UInt64) -> UInt64 { microseconds / 3_600_000_000 % hours }

    package static let added: Self = Self(rawValue: 1)
    package static func addedAgain(at microseconds: UInt64) -> Self { Self(rawValue: UInt16(2 + hour(microseconds))) }

    public var wasAdded: Bool { rawValue > 0 }
    /// Whether the number was given out again within about a day of this time, in microseconds since 1970.
    public func isReused(near microseconds: UInt64) -> Bool {
        // The clock that asks may be a little behind.
        rawValue > 1 && (Self.hour(microseconds) + 1 + Self.hours - UInt64(rawValue - 2)) % Self.hours <= 25
    }
}
