// Each member's latest incarnation, as an answer tells it from level 5 on (PROTOCOL §9, incarnations).

/// Ends the answers to a start and to a readmission. The sender's own place has the incarnation that answers. All read as zero in a
/// message below ``Versions/incarnationLevel``.
public struct LatestStarts: Sendable {
    private var starts = InlineArray<16, Generation>(repeating: .zero)

    public init() {}
    public subscript(member: Int) -> Generation {
        get { starts[member] }
        set { starts[member] = newValue }
    }
    /// The highest seat with an incarnation, plus one; at least `least`.
    func width(atLeast least: Int) -> Int {
        (least..<Limits.members).last { starts[$0] > .zero }.map { $0 + 1 } ?? least
    }

    /// Writes those of the founders.
    func encode(into w: inout WireWriter, members: Int) {
        for member in 0..<members { w.put(starts[member].rawValue) }
    }
    static func decode(_ r: inout WireReader, members: Int) -> LatestStarts {
        var latest = LatestStarts()
        if r.hasMore { for member in 0..<members { latest[member] = Generation(rawValue: r.take()) } }
        return latest
    }
}
