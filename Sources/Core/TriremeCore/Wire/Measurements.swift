// What a replica has measured of the others, for the sequencer's placement (PROTOCOL §4, placement). Advice only: it binds nobody.

public struct Measurements: Sendable {
    /// Members that the sender finds slow. It names itself when it is about to end.
    public var slow = MemberSet()
    /// The sender's round trip to each member, in microseconds; 0: not measured.
    public var roundTripMicroseconds = InlineArray<16, UInt32>(repeating: 0)

    public init() {}

    public func encode(into w: inout WireWriter, members: Int) {
        let width = (members..<Limits.members).last { roundTripMicroseconds[$0] > 0 }.map { $0 + 1 } ?? members
        w.put(slow.bits)
        for member in 0..<width { w.put(roundTripMicroseconds[member]) }
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer, members: Int) -> Measurements? {
        var r = WireReader(bytes)
        var measurements = Measurements()
        measurements.slow = MemberSet(bits: r.take()).intersection(.first(Limits.members))
        for member in 0..<Limits.members where member < members || r.hasMore {
            measurements.roundTripMicroseconds[member] = r.take()
        }
        return r.isComplete ? measurements : nil
    }
}
