// How long each origin's batches take to reach the sender (PROTOCOL §7). Advice only: it binds nobody.

public struct Transits: Equatable, Sendable {
    /// By lane: microseconds from the sealing to the arrival, plus one. 0: not measured.
    public var microseconds: InlineArray<16, UInt32> = InlineArray(repeating: 0)

    public init() {}

    public func encode(into w: inout WireWriter) {
        let last = (0..<Limits.members).last { microseconds[$0] > 0 } ?? 0
        for lane in 0...last { w.put(microseconds[lane]) }
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> Transits? {
        var r = WireReader(bytes)
        var transits = Transits()
        for lane in 0..<Limits.members where lane == 0 || r.hasMore { transits.microseconds[lane] = r.take() }
        return r.isComplete ? transits : nil
    }

    public static func == (a: Self, b: Self) -> Bool {
        (0..<Limits.members).allSatisfy { a.microseconds[$0] == b.microseconds[$0] }
    }
}
