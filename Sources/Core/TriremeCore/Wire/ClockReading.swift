// A member's wall clock, as it tells the others (PROTOCOL §5, time).

public struct ClockReading: Equatable, Sendable {
    /// The sender's incarnation, and its monotonic clock. Together they order its readings.
    public var start: Generation
    public var takenAt: UInt64
    /// Microseconds since 1970.
    public var wallClock: UInt64
    /// Members whose clocks the sender does not know. They answer at once.
    public var lacking: MemberSet

    public init(start: Generation, takenAt: UInt64, wallClock: UInt64, lacking: MemberSet = MemberSet()) {
        self.start = start
        self.takenAt = takenAt
        self.wallClock = wallClock
        self.lacking = lacking
    }

    public func encode(into w: inout WireWriter) {
        w.put(start.rawValue)
        w.put(takenAt)
        w.put(wallClock)
        w.put(lacking.bits)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> ClockReading? {
        var r = WireReader(bytes)
        let reading = ClockReading(
            start: Generation(rawValue: r.take()), takenAt: r.take(), wallClock: r.take(),
            lacking: MemberSet(bits: r.take()))
        return r.isComplete ? reading : nil
    }
}
