// When a batch is to be ordered in a fast round (PROTOCOL §7). It travels in the batch's frame, and enters neither the log nor a digest.

/// Times are microseconds of the ``AgreedClock``. It fits the padding of a ``BatchDescriptor``.
public struct BatchDue: BitwiseCopyable, Sendable {
    /// A due time that is further from the clock does not count.
    static var tolerance: UInt64 { 500_000 }
    /// A frame has only the low bits of the time.
    @inlinable public static var timeBits: UInt64 { 24 }
    private static var leadUnit: UInt64 { 8 }

    @usableFromInline var low: UInt16
    @usableFromInline var high: UInt16
    /// How long before the due time the batch was sealed. 0: it has no due time. `.max`: it was held up, so its arrival measures nothing.
    @usableFromInline var lead: UInt16

    @inlinable public init(timeField: UInt32 = 0, leadField: UInt16 = 0) {
        (low, high, lead) = (UInt16(truncatingIfNeeded: timeField), UInt16(timeField >> 16 & 0xFF), leadField)
    }
    public init(time: UInt64, sealedAt: UInt64) {
        let units = min((time - min(time, sealedAt)) / Self.leadUnit, UInt64(UInt16.max) - 2)
        self.init(timeField: UInt32(truncatingIfNeeded: time), leadField: UInt16(units) + 1)
    }

    @inlinable public var isSet: Bool { lead != 0 }
    @inlinable public var timeField: UInt32 { UInt32(high) << 16 | UInt32(low) }
    @inlinable public var leadField: UInt16 { lead }
    /// The batch is a repair, or has waited for one.
    @inlinable public mutating func noteHeldUp() { if isSet { lead = .max } }

    /// `nil` where it has none that counts.
    public func time(near now: UInt64) -> UInt64? {
        let spare = 64 - Self.timeBits
        let ahead = Int64(bitPattern: (UInt64(timeField) &- now) << spare) >> spare
        guard isSet, ahead.magnitude <= Self.tolerance, ahead >= 0 || ahead.magnitude <= now else { return nil }
        return now &+ UInt64(bitPattern: ahead)
    }
    /// The time since its sealing, which includes the error of both clocks.
    func transit(arrivingAt now: UInt64) -> UInt64? {
        guard lead != .max, let time = time(near: now) else { return nil }
        let late = now &+ UInt64(lead - 1) * Self.leadUnit
        return late - min(late, time)
    }
}
